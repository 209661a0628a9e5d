# shellcheck shell=bash
# /etc/hosts. It is edited in its current version, because people and programs write to it too.

# stage_hosts_file DIRECTION [NODE]
# With a node, only the address of that node is replaced. It then follows the node in both
# directions, whatever the file had before the change.
stage_hosts_file() {
  local direction=$1 node=${2-}
  local original=$STATE/config/etc/hosts

  if [[ -n $node ]]; then
    stage_output /etc/hosts renumbered_hosts_file /etc/hosts "$direction" "$node"
  elif [[ $direction == new ]]; then
    save_original /etc/hosts
    stage_output /etc/hosts renumbered_hosts_file /etc/hosts "$direction"
  elif [[ ! -f $original ]] || cmp -s /etc/hosts "$original"; then
    return 0
  elif cmp -s /etc/hosts <(renumbered_hosts_file "$original" new); then
    stage_output /etc/hosts cat "$original"
  else
    # Somebody has edited the file in the meantime, and that edit must stay.
    stage_output /etc/hosts renumbered_hosts_file /etc/hosts "$direction"
  fi
}

# renumbered_hosts_file FILE DIRECTION [NODE]
# Prints the file with the address of each entry replaced. An entry that has a node's name and one
# of its addresses follows that node, even if another node has had the address too.
renumbered_hosts_file() {
  local file=$1 direction=$2 node=${3-}
  local pairs

  if [[ -n $node ]]; then
    pairs=$(address_pairs "$direction" "$node")
  else
    pairs=$(unnamed_pairs "$direction")
  fi
  # shellcheck disable=SC2016 # This is awk.
  awk_with_addresses "$pairs" -v line_ends="$(wc -l <"$file")" \
    -v rows=<(hosts_file_rows "${@:2}") '
    BEGIN {
      while ((getline < rows) > 0) address_for[tolower($1), canonical($2)] = $3
    }
    function new_address(  i, key) {
      for (i = 2; i <= NF && $i !~ /^#/; i++) {
        key = tolower($i) SUBSEP canonical($1)
        if (key in address_for) return address_for[key]
      }
      return renumber($1)
    }
    NF > 1 && $1 ~ /^[0-9A-Fa-f.:]+$/ { sub(/[^ \t]+/, new_address()) }
    { printf "%s%s", $0, (NR <= line_ends ? "\n" : "") }
  ' "$file"
}

# hosts_file_rows DIRECTION [NODE]
# Prints the table of moves, after rows that keep each entry which already has its new address.
hosts_file_rows() {
  local name

  for name in "${NODES[@]}"; do
    printf '%s %s %s\n' "$name" "${NEW_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
  done
  list_moves "$@"
}

# With entries for both addresses, the host name could resolve to either after the change.
require_one_hosts_entry() {
  local listed

  listed=$(addresses_in_hosts_file /etc/hosts)
  if mentions "$listed" "$OLD" && mentions "$listed" "$NEW"; then
    problem duplicate-hosts-entry "/etc/hosts has entries for both $OLD and $NEW"
    hint 'Remove one of them.'
    refuse 4
  fi
}

# addresses_in_hosts_file FILE [NAME]
# Prints the address of each entry, or of those with this name.
addresses_in_hosts_file() {
  local file=$1 name=${2-}

  if [[ -r $file ]]; then
    without_comments "$file" | tr -d '\r' | awk -v name="${name,,}" '
      { for (i = 2; i <= NF; i++) if (name == "" || tolower($i) == name) { print $1; next } }
    '
  fi
}

# hosts_file_is_rewritten_for NAME
hosts_file_is_rewritten_for() {
  [[ $UPDATES_HOSTS_FILE == yes && -n $(addresses_in_hosts_file /etc/hosts "$1") ]]
}
