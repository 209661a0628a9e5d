# shellcheck shell=bash
# Checks that this node reaches the new addresses, before anything depends on them.

# A test of every pair of workers would grow with the square of their number.
readonly TESTED_WORKERS=32

# Prints the nodes to which this one tests its paths. A server tests all of them.
nodes_to_test() {
  if [[ $ROLE == worker ]]; then
    printf '%s\n' "${SERVERS[@]}"
    sample_of_workers
  else
    printf '%s\n' "${NODES[@]}"
  fi | without_lines "$HOST" ${left_out_hosts[@]+"${left_out_hosts[@]}"}
}

# Prints workers at even distances from this one in the mapping, so that each is tested equally
# often. The first worker behind each gateway is added, because a router can have a firewall.
sample_of_workers() {
  local name

  # shellcheck disable=SC2016 # This is awk.
  for name in "${WORKERS[@]}"; do
    if ! is_left_out "$name"; then
      printf '%s\n' "$name ${NETWORK_OF[$name]}"
    fi
  done | query awk -v host="$HOST" -v size="$TESTED_WORKERS" '
    { names[NR - 1] = $1 }
    $1 == host "" { own = NR - 1 }
    !gateways[$6, $7]++ { chosen[$1] = 1 }
    END {
      for (i = 1; i <= size; i++) chosen[names[(own + int(i * NR / (size + 1))) % NR]] = 1
      for (name in chosen) print name
    }
  '
}

require_paths_to_new_addresses() {
  local results blocked unchecked

  results=$(nodes_to_test | for_each_line test_path_to)
  blocked=$(sed -n 's/^blocked //p' <<<"$results" | sort | paste -sd ' ')
  unchecked=$(sed -n 's/^unchecked //p' <<<"$results" | sort | paste -sd ' ')

  if [[ -n $unchecked ]]; then
    note "WARNING: not checked, because the old address does not answer either: $unchecked" \
      '[not-checked]'
  fi
  if [[ -n $blocked ]]; then
    problem new-address-unreachable "no answer on port $KUBELET_PORT from: $blocked"
    hint 'Check that these nodes have their new address, and the routes and firewalls to it.'
    refuse 3
  else
    note 'ok: the other nodes answer on their new addresses'
  fi
}

# test_path_to NODE
# A firewall may have blocked this port before the change. That says nothing about the new address.
test_path_to() {
  local name=$1
  local new=${NEW_ADDRESS[$name]}

  if with_retries answers "$new" "$KUBELET_PORT"; then
    return 0
  elif answers "${OLD_ADDRESS[$name]}" "$KUBELET_PORT"; then
    printf 'blocked %s (%s)\n' "$name" "$new"
  elif ! is_neighbour "$new"; then
    printf 'unchecked %s\n' "$name"
  fi
}

# A firewall may allow the tunnel's UDP port only for the old subnet.
require_tunnels_to_new_addresses() {
  local device results name unchecked

  if [[ $FAMILY == 6 ]]; then
    return 0
  fi
  for device in $(run_hooks testable_tunnels); do
    results=$(tunnels_to_test "$device" | for_each_line test_tunnel_to | sort)
    unchecked=$(sed -n 's/^unchecked //p' <<<"$results" | paste -sd ' ')
    if [[ -n $unchecked ]]; then
      note "WARNING: the UDP port of $device was not checked, because the old address does not" \
        "answer the test either: $unchecked [not-checked]"
    elif [[ -n $results && $results != *'blocked '* ]]; then
      note "ok: the UDP port of $device is open on the new addresses"
    fi
    while read -r name; do
      blocking_reference "tunnel:$name" "$name accepts $device's packets only on its old address"
    done < <(sed -n 's/^blocked //p' <<<"$results")
    refuse_blocking_references \
      "Allow its UDP port between all old and new addresses. 'ip -d link' shows it as dstport."
  done
}

# tunnels_to_test DEVICE
# Prints "DEVICE NODE" for each node whose tunnel has yet to switch.
tunnels_to_test() {
  local device=$1
  local far_ends name old

  far_ends=$'\n'$(vxlan_tunnels "^$device\$")
  for name in $(nodes_to_test); do
    old=${OLD_ADDRESS[$name]}
    if [[ $old != "${NEW_ADDRESS[$name]}" && $far_ends == *$'\n'"$old "* ]]; then
      printf '%s %s\n' "$device" "$name"
    fi
  done
}

# test_tunnel_to DEVICE NODE
test_tunnel_to() {
  local device=$1 name=$2

  if vxlan_answers_at "$device" "${NEW_ADDRESS[$name]}"; then
    echo "open $name"
  elif vxlan_answers_at "$device" "${OLD_ADDRESS[$name]}"; then
    echo "blocked $name"
  else
    echo "unchecked $name"
  fi
}

# Pods reach the API servers directly, through the Service "kubernetes".
require_api_servers_on_new_addresses() {
  local name address

  for name in $(active_control_plane); do
    address=${NEW_ADDRESS[$name]}
    require_within 20 api_answers_at "$address" "$address" "$API_PORT"
  done
}
