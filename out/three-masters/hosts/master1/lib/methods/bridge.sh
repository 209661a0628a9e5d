# shellcheck shell=bash
# The method "bridge": reconnect.sh keeps the old addresses working while the members move.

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

  for address in $(former_addresses); do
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

# A Node stays Ready for a while after its kubelet is cut off, so the Leases are checked.
require_all_nodes_connected() {
  local deadline=$(($(uptime_seconds) + 45))

  until all_nodes_are_connected; do
    if is_confirmed || ! is_changing || (($(uptime_seconds) >= deadline)); then
      hint 'Run "bash reconnect.sh on" on those nodes, and on the load balancers.' \
        'To continue without them, run the same command with --confirm.'
      refuse_unless_confirmed
      return 0
    fi
    sleep 2
  done
  note 'ok: every Node renews its Lease'
}

all_nodes_are_connected() {
  local leases silent

  if ! leases=$(node_leases); then
    problem not-checked \
      "the Leases of the Nodes cannot be read from the API server on this host$(request_error)"
    return 1
  fi
  silent=$(older_than 20 <<<"$leases" | cut -d ' ' -f 1 | paste -sd ' ')
  if [[ -n $silent ]]; then
    problem nodes-not-connected "these Nodes do not renew their Lease: $silent"
    return 1
  fi
}

require_reconnect_off_elsewhere() {
  local leases

  if leases=$(node_leases) && [[ -z $(external_servers) ]] &&
    (($(wc -l <<<"$leases") <= ${#MEMBERS[@]})); then
    note 'ok: the cluster has no other node and no external load balancer'
    return 0
  fi
  problem other-machines 'reconnect.sh on workers and load balancers cannot be checked from here'
  hint 'Run "bash reconnect.sh off" wherever you have switched it on.' \
    'Then run the same command with --confirm.'
  refuse_unless_confirmed
}
