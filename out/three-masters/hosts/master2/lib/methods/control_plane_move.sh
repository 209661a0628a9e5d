# shellcheck shell=bash
# The move of a control plane node that has no member, in a move of the whole cluster.
#
# Its API server restarts once, and then has only the new addresses of etcd. So one member moves
# before it, and the others after it. A rollback has the opposite order.

# ------------------------------------------------------------------------- on a control plane node

# any_member_is_reachable DIRECTION
# After its restart, the API server needs a member that already answers on that side.
any_member_is_reachable() {
  local direction=$1
  local name

  for name in "${active_members[@]}"; do
    if member_is_reachable "$name" "$direction"; then
      return 0
    fi
  done
  problem member-unreachable \
    "no etcd member answers this host on its $direction address$(request_error)"
  if [[ $direction == new ]]; then
    hint "First run on ${active_members[0]}: bash runbook.sh apply move."
  else
    hint 'First run on the member that has moved last: bash runbook.sh undo move.'
  fi
  problem_hint+=" If that is done, check port $CLIENT_PORT in the firewalls."
  return 1
}

# route_etcd_traffic_from FROM TO DIRECTION
# Makes TO the source address, and refuses the phase if no member accepts it.
route_etcd_traffic_from() {
  local from=$1 to=$2 direction=$3

  heading "Use $to as the source address for connections to etcd"
  # The address may be missing in plan and verify.
  if has_address "$to"; then
    add_routes_from "$to"
  fi
  if with_retries any_member_is_reachable "$direction"; then
    return 0
  fi
  if is_changing; then
    remove_routes_from "$to"
    if [[ $direction == old ]] && has_address "$from"; then
      add_routes_from "$from"
    fi
  fi
  problem_text="with $to as the source address: $problem_text"
  refuse 3
}

# If this API server is down, its restart takes nothing away, and may be what brings the API back.
require_api_without_this_host() {
  if ready_api_address >/dev/null; then
    require_other_api_servers_ready
  fi
}

# A run that was killed may have installed all files, and not yet started kubelet.
api_server_restart_is_needed() {
  [[ $VERB != verify ]] && { has_staged_files || ! kubelet_is_active; }
}

# ------------------------------------------------------------------------------------- on a member

# require_no_api_server_left_behind DIRECTION
# The last member on one side must not leave it while an API server is still connected there.
require_no_api_server_left_behind() {
  local direction=$1
  local own clients name

  # A run that was killed while etcd was down must be able to continue.
  if ! is_running etcd; then
    return 0
  fi
  own=$(address_before "$direction" "$HOST")
  require 3 read_member_list
  for name in "${active_members[@]}"; do
    if [[ $name != "$HOST" ]] &&
      is_registered "$name" "$(address_before "$direction" "$name")"; then
      return 0
    fi
  done
  clients=$(query etcd_clients_on "$own")
  for name in $(active_control_plane); do
    if ! contains_word "$name" "${MEMBERS[@]}" &&
      first_mentioned "$clients" "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}" >/dev/null; then
      blocking_reference "etcd-client:$name" "$name is connected to $own, and would lose etcd"
    fi
  done
  refuse_blocking_references 'First run the phase move on that host, or its undo in a rollback.'
}

# address_before DIRECTION NAME
# Prints the address that the host leaves in this direction.
address_before() {
  if [[ $1 == new ]]; then
    printf '%s\n' "${OLD_ADDRESS[$2]}"
  else
    printf '%s\n' "${NEW_ADDRESS[$2]}"
  fi
}
