# shellcheck shell=bash
# The name servers that this host uses, and those that the mapping replaces.

# Lines of "OLD NEW".
NAME_SERVER_PAIRS=''

# name_server OLD NEW
# A declaration of runbook.sh.
name_server() {
  NAME_SERVER_PAIRS+=${NAME_SERVER_PAIRS:+$'\n'}"$1 $2"
}

# replacement_for_name_server ADDRESS
# Prints nothing if the mapping has none.
replacement_for_name_server() {
  local old new

  while read -r old new; do
    if [[ -n $old ]] && mentions "$1" "$old"; then
      printf '%s\n' "$new"
    fi
  done <<<"$NAME_SERVER_PAIRS"
}

# Prints the name servers of the running host, and those that kubelet gives to new pods.
active_name_servers() {
  local -a files

  mapfile -t files < <(active_resolv_confs)
  name_servers_in "${files[@]}" | awk '!/^(127[.]|::1$)/'
}

active_resolv_confs() {
  printf '%s\n' /etc/resolv.conf /run/systemd/resolve/resolv.conf "$(kubelet_resolv_conf)"
  # NetworkManager's dnsmasq listens on one of these addresses.
  if mentions "$(name_servers_in /etc/resolv.conf)" 127.0.0.1 127.0.1.1; then
    echo /run/NetworkManager/no-stub-resolv.conf
  fi
}

kubelet_resolv_conf() {
  kubelet_path resolv-conf resolvConf /etc/resolv.conf
}

# name_servers_in FILE...
# Prints each address once. A pod can write anything to its file, so only addresses are printed.
name_servers_in() {
  local file

  for file in "$@"; do
    if [[ -f $file ]]; then
      head -c 65536 "$file"
      echo
    fi
  done | awk '$1 == "nameserver" && $2 ~ /^[0-9A-Fa-f.:]+$/ && !seen[$2]++ { print $2 }'
}

# ------------------------------------------------------------------------------------------ checks

# Warns about each name server that this host may lose.
check_name_servers() {
  local server new

  for server in $(active_name_servers); do
    new=$(replacement_for_name_server "$server")
    if [[ -n $new ]] && is_name_server_kept "$server"; then
      note "WARNING: this host keeps the name server $server, and does not use $new." \
        'Make sure that it stays reachable. [old-name-server]'
    elif [[ -z $new ]] && is_left_behind "$server"; then
      note "WARNING: the name server $server is in the old subnet. Make sure that it stays" \
        'reachable, or add it to "name_servers" in the mapping. [old-name-server]'
    fi
  done
}

# is_name_server_kept ADDRESS
# Succeeds if its replacement did not answer, or if this host's network does not change.
is_name_server_kept() {
  this_node_stays || mentions "$(remembered kept-name-servers '')" "$1"
}

# is_left_behind ADDRESS
is_left_behind() {
  # Matches an address of the cluster's IP version, such as 192.0.2.1 or fd00::1.
  local -a usable=([4]='^[0-9.]+$' [6]=':')

  if [[ ! $1 =~ ${usable[FAMILY]} ]] || ! has_own_phase release; then
    return 1
  fi
  [[ $1 == "$OLD" ]] || leaves_link "$1"
}

# find_old_name_servers USER ADDRESS...
# Records a blocking reference for each of these name servers that should have been replaced.
find_old_name_servers() {
  local user=$1
  local server new

  for server in "${@:2}"; do
    new=$(replacement_for_name_server "$server")
    if [[ -n $new ]] && ! is_name_server_kept "$server"; then
      blocking_reference "name-server:$server" "$user uses the name server $server instead of $new"
    fi
  done
}

# Warns about each name server that does not answer. Succeeds if at least one does.
any_name_server_answers() {
  local server
  local status=1

  for server in $(active_name_servers); do
    if name_server_answers "$server"; then
      status=0
    else
      show_warning
    fi
  done
  return "$status"
}
