# shellcheck shell=bash
# Checks that this node reaches the new addresses, before anything depends on them.

require_paths_to_new_addresses() {
  local name results blocked unchecked

  results=$(
    for name in "${NODES[@]}"; do
      if [[ $name != "$HOST" ]] && ! is_left_out "$name"; then
        printf '%s\n' "$name"
      fi
    done | for_each_line test_path_to
  )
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
    results=$(
      vxlan_tunnels "^$device\$" | of_active_nodes |
        awk -v device="$device" '{ print device, $1 }' | for_each_line test_tunnel_to | sort
    )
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

# test_tunnel_to DEVICE CURRENT_ADDRESS
test_tunnel_to() {
  local device=$1 current=$2
  local name

  name=$(node_with_address "$current" | tail -n 1)
  if [[ $current == "${NEW_ADDRESS[$name]}" ]]; then
    return 0
  elif vxlan_answers_at "$device" "${NEW_ADDRESS[$name]}"; then
    echo "open $name"
  elif vxlan_answers_at "$device" "$current"; then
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
