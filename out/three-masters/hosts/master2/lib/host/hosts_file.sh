# shellcheck shell=bash
# /etc/hosts.

# stage_host_entries DIRECTION
stage_host_entries() {
  local direction=$1
  local original=$STATE/config/etc/hosts

  if [[ $direction == new ]]; then
    save_original /etc/hosts
    stage_output /etc/hosts replace_addresses new /etc/hosts
  elif [[ ! -f $original ]] || cmp -s /etc/hosts "$original"; then
    return 0
  elif cmp -s /etc/hosts <(replace_addresses new "$original"); then
    stage_output /etc/hosts cat "$original"
  else
    # Somebody has edited the file in the meantime, and that edit must stay.
    stage_output /etc/hosts replace_addresses old /etc/hosts
  fi
}

# stage_hosts_file FROM TO
stage_hosts_file() {
  local from=$1 to=$2
  # Matches the address only at the start of a line: "192.0.2.1 master1".
  local own_entry="^([[:space:]]*)${from//./\\.}([[:space:]])"

  stage_output /etc/hosts sed -E "s#$own_entry#\\1$to\\2#I" /etc/hosts
}

# repaired_hosts_file FILE
# A line with the name of a node gets the address of that node.
repaired_hosts_file() {
  local file=$1
  local name address rows

  rows=$(
    for name in "${NODES[@]}"; do
      for address in $(former_addresses "$name") "${NEW_ADDRESS[$name]}"; do
        printf '%s %s %s ' "${name,,}" "$address" "${NEW_ADDRESS[$name]}"
      done
    done
  )
  # shellcheck disable=SC2016 # This is awk.
  awk -v pairs="$(unnamed_pairs | paste -sd ' ')" -v rows="$rows" "$AWK_RENUMBER"'
    BEGIN {
      count = split(rows, row, " ")
      for (i = 1; i < count; i += 3) new_for_node[row[i], row[i + 1]] = row[i + 2]
    }
    {
      for (i = 2; i <= NF && $i !~ /^#/; i++) {
        if ((tolower($i), $1) in new_for_node) {
          sub(/[^ \t]+/, new_for_node[tolower($i), $1])
          print
          next
        }
      }
      print renumber($0)
    }
  ' "$file"
}

# With entries for both addresses, the host name could resolve to either after the change.
require_one_hosts_entry() {
  if has_hosts_entry "$OLD" && has_hosts_entry "$NEW"; then
    problem duplicate-hosts-entry "/etc/hosts has entries for both $OLD and $NEW"
    hint 'Remove one of them.'
    refuse 4
  fi
}

has_hosts_entry() {
  awk -v address="$1" '$1 == address { found = 1 } END { exit !found }' /etc/hosts
}

# addresses_in_hosts_file FILE NAME
addresses_in_hosts_file() {
  local file=$1 name=$2

  if [[ -r $file ]]; then
    without_comments "$file" |
      awk -v name="$name" '{ for (i = 2; i <= NF; i++) if ($i == name) print $1 }'
  fi
}

hosts_file_is_rewritten_for() {
  [[ $UPDATES_HOSTS_FILE == yes ]] && grep -qwF -- "$1" <(without_comments /etc/hosts)
}
