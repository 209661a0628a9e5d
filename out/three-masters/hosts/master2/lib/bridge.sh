# shellcheck shell=bash
# What the phases need to know about reconnect.sh, which makes old addresses work over new ones.

# Succeeds if reconnect.sh is on: it has routes of protocol 148, or NAT rules with its name.
is_reconnected() {
  # Matches the name of the nftables table, which is also the comment on the iptables rules.
  local mark='etcd_renumber([^_]|$)'
  local rules

  if [[ -n $(ip "-$FAMILY" route show proto 148) ]]; then
    return 0
  fi
  # A host may have only one of the two programs.
  rules=$(nft list tables 2>/dev/null) || true
  rules+=$'\n'$("ip${FAMILY#4}tables" -w -t nat -S 2>/dev/null) || true
  [[ $rules =~ $mark ]]
}

# Prints the old address on lo if reconnect.sh has added it, which it records with a marker route.
# Any other address on lo is the host's own, as is usual with BGP.
reconnect_address_on_lo() {
  if [[ -n $(ip "-$FAMILY" route show "$OLD" dev lo table all proto 148) ]]; then
    ip -o address show dev lo to "$OLD"
  fi
}

remove_reconnect_address() {
  if [[ -n $(reconnect_address_on_lo) ]]; then
    run ip address del "$OLD" dev lo
  fi
}

switch_reconnect_off() {
  if is_reconnected; then
    run bash "$HERE/reconnect.sh" off
  fi
}

switch_reconnect_on_unless_healthy() {
  forget_old_neighbours
  if is_running etcd && cluster_is_back; then
    return 0
  fi
  heading 'Make the old addresses work. etcd recovers when a majority of the hosts has done this.'
  run_to_file "$STATE/reconnect.txt" bash "$HERE/reconnect.sh" on
  if is_changing; then
    cat "$STATE/reconnect.txt" || true
  fi
}

# Through its ARP cache, a host that has not moved can still reach the old addresses of the
# others. The cluster would look healthy from here.
forget_old_neighbours() {
  local address

  for address in $(moving_old_addresses); do
    ip neigh flush to "$address" || true
  done
}

# etcdctl is in etcd's container, which may not have been running when this run began.
cluster_is_back() {
  find_etcdctl
  members_are_healthy all
}

wait_for_reconnected_cluster() {
  wait_for_stable 90 'all members are healthy' cluster_is_back
}

# require_no_traffic_from ADDRESS
# After `undo prepare`, the members would reject connections that start from the new address.
# reconnect.sh translates the source address, so the address can stay while it is on.
require_no_traffic_from() {
  if ! is_reconnected; then
    require_address_removed "$1"
  fi
}

require_reconnect_off() {
  if is_reconnected; then
    problem reconnect-is-on 'reconnect.sh is still on, so the old addresses still work'
    hint 'Run: bash reconnect.sh off'
    refuse 3
  fi
}
