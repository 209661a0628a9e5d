# shellcheck shell=bash
# Gives etcd its quorum back in a recovery, and registers the new addresses.
#
# Each member already listens on its new address, but connects to the others on the addresses that
# are registered in its data. Changing those needs quorum. So until then, NAT redirects these
# connections, and nothing else, to the new addresses.

# The name of the nftables table, or the comment on the iptables rules.
readonly PEER_REDIRECTS=etcd_renumber_peers

# Sets member_list to the view of this host's etcd, which answers even without quorum.
wait_for_own_member_list() {
  wait_for 180 "etcd answers on $NEW" read_own_member_list
}

read_own_member_list() {
  member_list=$(members_at "$NEW")
  if [[ -z $member_list ]]; then
    etcd_runs_on "$NEW" || return 1
    member_list=$(members_at "$NEW")
  fi
  [[ -n $member_list ]]
}

# address_in_member_list NAME
# Prints nothing unless the member's peer URL has an IP address.
address_in_member_list() {
  local url
  # Matches "https://192.0.2.1:2380" and "https://[fd00::1]:2380".
  local with_address='^https://\[?([0-9.]+|[0-9a-f]*:[0-9a-f:]+)\]?:[0-9]+$'

  url=$(awk -v name="$1" '$3 == name "" { print $2 }' <<<"$member_list")
  if [[ $url =~ $with_address ]]; then
    printf '%s\n' "${BASH_REMATCH[1]}"
  fi
}

# A member that is not in the plan stays down, so the others must be a majority without it.
require_planned_majority() {
  local name size

  if [[ -z $member_list ]]; then
    return 0
  fi
  for name in "${active_members[@]}"; do
    if [[ -z $(address_in_member_list "$name") ]]; then
      problem unplanned-address "etcd on this host has no member $name with an IP address"
      hint "If $name was removed from etcd, add: --without $name"
      refuse 5
    fi
  done
  size=$(wc -l <<<"$member_list")
  if ((2 * ${#active_members[@]} <= size)); then
    problem no-majority "this recovery has ${#active_members[@]} of etcd's $size members:" \
      "$(cut -d ' ' -f 3 <<<"$member_list" | paste -sd ' ')"
    hint 'Run etcd-renumber recover again, with --host for each member.'
    refuse 5
  fi
}

# --------------------------------------------------------------------------------------- redirects

# The other members verify that this host's certificate has the address to which they connect.
# "kubeadm init" over the old data leaves only the new one in it.
certify_registered_address() {
  local address

  address=$(address_in_member_list "$HOST")
  if [[ -n $address ]]; then
    stage_certificate_with_ip "${PEER_TLS[0]}" "$address"
    install_staged_certificates
  fi
}

redirect_to_new_peer_addresses() {
  local name registered

  for name in "${active_members[@]}"; do
    registered=$(address_in_member_list "$name")
    if [[ $name != "$HOST" && -n $registered && $registered != "${NEW_ADDRESS[$name]}" ]]; then
      remember "redirect-$name" "$registered"
      redirect_peer "$registered" "${NEW_ADDRESS[$name]}"
    fi
  done
}

# An undo registers the former addresses again, and needs quorum until the last of them.
restore_peer_redirects() {
  local name

  for name in "${active_members[@]}"; do
    if is_remembered "redirect-$name"; then
      redirect_peer "$(remembered "redirect-$name" '')" "${NEW_ADDRESS[$name]}"
    fi
  done
}

# redirect_peer FROM TO
redirect_peer() {
  local from=$1 to=$2
  local -a next_hop

  heading "Redirect connections to $from, port $PEER_PORT, to $to"
  # The kernel chooses a route and a source address before it applies NAT.
  if ! uses_source "$from" "$NEW" && read -ra next_hop < <(path_to "$to" "$NEW"); then
    put_route "$from" "${next_hop[@]}" src "$NEW"
  fi
  add_port_redirect "$PEER_REDIRECTS" "$PEER_PORT" "$from" "$to"
}

remove_peer_redirects() {
  local name from

  require_nat
  delete_nat_rules "$PEER_REDIRECTS"
  remove_routes_from "$NEW"
  # These connections would go on through NAT, and hang if the kernel forgot them.
  for name in "${MEMBERS[@]}"; do
    from=$(remembered "redirect-$name" '')
    if [[ -n $from && -n $(query connections dst "$(url_host "$from"):$PEER_PORT") ]]; then
      run ss -Kt state established dst "$(url_host "$from"):$PEER_PORT"
    fi
  done
}

# ------------------------------------------------------------------------------------ registration

wait_for_quorum() {
  wait_for 120 'etcd has a leader' own_etcd_has_quorum
}

# etcdctl is in etcd's container, which may not have been running when this run began.
own_etcd_has_quorum() {
  find_etcdctl
  if [[ -z $ETCDCTL ]]; then
    problem etcdctl-missing "this host has no etcdctl that can run$(unusable_tools etcdctl)"
    hint "If etcd is running, install etcdctl as $(tool_directory)/etcdctl, and allow it to run."
    return 1
  fi
  healthy_endpoints=$(local_endpoint)
  if ! has_quorum_and_no_alarm; then
    hint 'Check that the other members are up, and that the firewalls allow port' \
      "$PEER_PORT between the new addresses. After a reboot, repeat the earlier steps."
    return 1
  fi
  read_own_member_list
}

register_new_addresses() {
  local name registered

  for name in "${active_members[@]}"; do
    registered=$(address_in_member_list "$name")
    if [[ -z $registered || $registered == "${NEW_ADDRESS[$name]}" ]]; then
      continue
    fi
    # This etcd was not stopped if somebody had already edited its manifest.
    if [[ ! -d $STATE/etcd-data ]]; then
      save_snapshot_on_first_of "$HOST"
    fi
    remember "registered-$name" "$registered"
    register_member "$name" "${NEW_ADDRESS[$name]}"
  done
}

register_former_addresses() {
  local name

  for name in "${active_members[@]}"; do
    if is_remembered "registered-$name"; then
      wait_for_quorum
      register_member "$name" "$(remembered "registered-$name" '')"
      forget "registered-$name"
    fi
  done
}

# register_member NAME ADDRESS
# An update can time out while members are still electing a leader, so it is repeated.
register_member() {
  local name=$1 address=$2

  heading "Register $address as the peer address of $name"
  if ! is_changing; then
    update_peer_url "$name" "$address" || true
    return 0
  fi
  wait_for 60 "$name is registered on $address" update_peer_url "$name" "$address"
}

# update_peer_url NAME ADDRESS
update_peer_url() {
  local name=$1 address=$2

  problem not-registered "etcd has not registered $address for $name"
  if [[ -n $(member_id "$name") ]] && ! is_registered "$name" "$address"; then
    try_etcdctl 10 "$(local_endpoint)" \
      member update "$(printf %x "$(member_id "$name")")" --peer-urls="$(peer_url "$address")"
  fi
  read_own_member_list && is_registered "$name" "$address"
}

delete_former_api_server_leases() {
  # shellcheck disable=SC2046 # One address per word.
  delete_api_server_leases $(former_addresses "${SERVERS[@]}")
}

# The restarted controllers would wait 15 s for the Leases of their predecessors to expire. This is
# safe only with one control plane node, because no other candidate can be the leader.
delete_leader_leases() {
  local key

  if [[ $(remembered restarted no) == no ]] || is_remembered leader-leases-deleted; then
    return 0
  fi
  for key in /registry/leases/kube-system/kube-{controller-manager,scheduler}; do
    if [[ -n $(revision_of_key "$key") ]]; then
      try_etcdctl 5 "$(local_endpoint)" del "$key"
    fi
  done
  remember leader-leases-deleted yes
}

wait_for_registered_members() {
  wait_for 60 'every member is registered on its new address, and answers there' members_are_back
}

members_are_back() {
  local name

  own_etcd_has_quorum || return 1
  for name in "${active_members[@]}"; do
    if ! is_registered "$name" "${NEW_ADDRESS[$name]}"; then
      problem members-not-moved "$name is not registered on ${NEW_ADDRESS[$name]}"
      hint "Complete the phase register on ${active_members[0]} first."
      return 1
    fi
    member_is_healthy "$name" || return 1
  done
}
