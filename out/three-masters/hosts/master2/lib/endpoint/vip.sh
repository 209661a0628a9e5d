# shellcheck shell=bash
# The API's VIP on a node that can hold it: its arrival, its clients and its departure.
#
# These functions do nothing on a node whose VIP manager has only other addresses.

# Whether a DaemonSet on the members announces the VIP that moves.
VIP_IS_IN_DAEMON_SET=no

vip_in_daemon_set() {
  VIP_IS_IN_DAEMON_SET=yes
}

manages_vip() {
  local file

  if [[ $VIP_IS_IN_DAEMON_SET == yes ]]; then
    return 0
  fi
  while IFS= read -r file; do
    if mentions "$(without_comments "$(original_of "$file")")" "$OLD_API_ADDRESS"; then
      return 0
    fi
  done < <(config_files "${VIP_KINDS[@]}")
  return 1
}

# require_vip ADDRESS
require_vip() {
  if manages_vip; then
    require_within 20 api_address_answers "$1"
  fi
}

# wait_for_vip ADDRESS
wait_for_vip() {
  if manages_vip; then
    wait_for_stable 120 "$1 answers" api_address_answers "$1"
  fi
}

# vip_connections ADDRESS
# Prints "PEER:PORT" for each connection to this address of this host.
vip_connections() {
  connections src "$(url_host "$1")" | awk '{ print $4 }' | sort -u
}

# reset_vip_connections ADDRESS
reset_vip_connections() {
  run ss -Kt state established src "$(url_host "$1")"
}

# unanswered_connections ADDRESS
# Like vip_connections, for those on which at least three retransmissions in a row have failed.
unanswered_connections() {
  # The details follow on an indented line. Example: cubic rto:3264 backoff:4 rtt:0.1/0.05
  connections -i src "$(url_host "$1")" |
    awk '/^[0-9]/ { peer = $4 } / backoff:([3-9]|[1-9][0-9])/ { print peer }' | sort -u
}

# lasting_peers_of ADDRESS
# Prints the clients that keep a live connection for two seconds. A health check does not.
lasting_peers_of() {
  local before after dead

  before=$(vip_connections "$1") || return 1
  if [[ -n $before ]]; then
    sleep 2
    dead=$(unanswered_connections "$1") || return 1
    after=$(vip_connections "$1") || return 1
    comm -12 <(printf '%s\n' "$before") <(printf '%s\n' "$after") |
      without_lines "$dead" | without_ports | sort -u
  fi
}

# require_no_node_on_vip ADDRESS
# Only the holder of the VIP sees its connections. A former holder keeps dead ones for minutes.
require_no_node_on_vip() {
  local vip=$1
  local peers peer name

  if ! manages_vip || ! has_address "$vip"; then
    return 0
  fi
  if ! peers=$(lasting_peers_of "$vip"); then
    ss_has_failed
    refuse 3
    return 0
  fi
  for peer in $peers; do
    name=$(node_with_address "$peer")
    if [[ -n $name ]]; then
      blocking_reference "vip-client:$name" "$name is still connected to $vip"
    fi
  done
  refuse_blocking_references "Find the program on that node: ss -tnp dst $(url_host "$vip")."
}

# prepare_removal_of_vip ADDRESS
# The kernel can send a reset only while it has the address. Without one, a client that is waiting
# for data would notice nothing.
prepare_removal_of_vip() {
  local vip=$1
  local address clients

  if ! manages_vip || ! has_address "$vip"; then
    return 0
  fi
  for address in "$OLD" "$NEW" "$OLD_API_ADDRESS" "$NEW_API_ADDRESS"; do
    if [[ $address != "$vip" ]]; then
      keep_secondary_address "$address"
    fi
  done
  clients=$(query vip_connections "$vip" | without_ports | sort -u | paste -sd ' ')
  if [[ -n $clients ]]; then
    note "WARNING: these clients still use $vip, and lose their connection: $clients [vip-clients]"
    reset_vip_connections "$vip"
  fi
}

# wait_for_removal_of_vip ADDRESS
wait_for_removal_of_vip() {
  local vip=$1

  if ! manages_vip; then
    return 0
  fi
  wait_for 120 "this host no longer has $vip" vip_is_gone "$vip"
  # A client may have connected again just before the address was removed.
  if [[ $VERB != plan && -n $(query vip_connections "$vip") ]]; then
    reset_vip_connections "$vip"
  fi
}

vip_is_gone() {
  if has_address "$1"; then
    problem address-still-present "$1 is still on this host"
    hint 'See the log of the VIP manager.'
    return 1
  fi
}

# A VIP manager can put a VIP on this host at any time.
may_hold_vip() {
  [[ -n $(processes_of "${VIP_KINDS[@]}") ]]
}
