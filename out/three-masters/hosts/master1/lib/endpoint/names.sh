# shellcheck shell=bash
# Load balancers whose backends are host names. They resolve those only when they load their files.

# moving_names_of KIND
# Prints "NAME ADDRESS" for each name in its files that leads to a moving host, before or after.
moving_names_of() {
  local kind=$1
  local file name address moving

  while IFS= read -r file; do
    moving=" $(address_pairs new | paste -sd ' ') "
    for name in $(query endpoint_hook "$kind" names "$file" | awk '!/[$]/ { print $2 }'); do
      # A name that cannot be resolved now may be one of them.
      for address in $(resolve "$name" || echo unknown); do
        if [[ $address == unknown || $moving == *" $address "* ]]; then
          printf '%s %s\n' "$name" "$address"
        fi
      done
    done
  done < <(config_files "$kind") | sort -u
}

# Prints the programs that must be reloaded after a change of /etc/hosts or DNS.
kinds_with_moving_names() {
  local kind

  for kind in "${RELOADING_KINDS[@]}"; do
    if [[ -n $(moving_names_of "$kind" | awk '$2 != "unknown"') ]]; then
      printf ' %s ' "$kind"
    fi
  done
}

# in_backend_names ADDRESS...
in_backend_names() {
  local kind name address

  for kind in "${RELOADING_KINDS[@]}"; do
    while read -r name address; do
      if [[ $address == unknown ]]; then
        blocking_reference "balancer:$name" "$kind uses the name $name, which cannot be resolved"
      elif contains_word "$address" "$@"; then
        blocking_reference "balancer:$name" "$kind uses the name $name, which leads to $address"
      fi
    done < <(moving_names_of "$kind")
  done
}

require_backend_names_reverted() {
  # shellcheck disable=SC2046 # One address per word.
  in_backend_names $(addresses_left old)
  refuse_blocking_references 'Point each name to its old address again.'
}

has_moving_names() {
  [[ -n $(kinds_with_moving_names) ]]
}

# refresh_hosts_file_of KIND PID
# A container got a copy of /etc/hosts at its start. A restart would end its connections.
refresh_hosts_file_of() {
  local kind=$1 pid=$2
  local copy=/proc/$pid/root/etc/hosts
  local name listed

  # Anything but a mount point could be a link, which would lead to a file of the host.
  if ! grep -qsE '^([^ ]+ ){4}/etc/hosts ' "/proc/$pid/mountinfo"; then
    return 0
  fi
  for name in $(moving_names_of "$kind" | cut -d ' ' -f 1 | uniq); do
    listed=$(addresses_in_hosts_file /etc/hosts "$name")
    if [[ -n $listed && $listed != "$(addresses_in_hosts_file "$copy" "$name")" ]]; then
      run_to_file "$STATE/container-hosts" with_entries_of /etc/hosts "$name" "$copy"
      run cp "$STATE/container-hosts" "$copy"
    fi
  done
}

# with_entries_of SOURCE NAME FILE
# Prints a hosts file with SOURCE's addresses for this name. Other names, such as hostAliases, stay.
with_entries_of() {
  local source=$1 name=$2 file=$3

  awk -v name="${name,,}" '
    { for (n = 2; n <= NF; n++) if (tolower($n) == name) $n = "" }
    split($0, words) > 1 { print }
  ' "$file" || return
  addresses_in_hosts_file "$source" "$name" | awk -v name="$name" '{ print $1, name }'
}
