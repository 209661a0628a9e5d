# shellcheck shell=bash
# Calico's routes and tunnels from this node to the others: keeps them open, and checks them.

readonly CALICO_DEVICES='^vxlan(-v6)?[.]calico$'

register_hook faults calico_faults

# calico_keep_paths ADDRESS
# When a node's address changes, BIRD withdraws its routes until the new BGP sessions are up. With
# CrossSubnet, Felix deletes a route before it adds the one through the tunnel. Felix also recreates
# a VXLAN device that has another source address, but not one that has none. tunl0 never has one.
calico_keep_paths() {
  local address=$1
  local no_address=0.0.0.0
  local device

  heading "Copy Calico's routes to the other nodes"
  add_fallback_routes "$(calico_routes)"

  device=$(vxlan_devices_on "$CALICO_DEVICES" "$address")
  if this_node_stays || [[ -z $device ]]; then
    return 0
  fi
  if ! calico_accepts_default_source; then
    note "WARNING: this host reaches other nodes from neither $OLD nor $NEW. Its pods will be cut" \
      "off for about a second when Calico recreates $device. [calico-device-recreated]"
    return 0
  fi
  if [[ $FAMILY == 6 ]]; then
    no_address=::
  fi
  heading "Make Felix keep $device"
  remember calico-device "$device"
  # An old kernel cannot change the device. Felix then recreates it.
  run_and_ignore_failure ip link set "$device" type vxlan local "$no_address"
}

# Without a source address on the device, the kernel chooses one. Felix on the other nodes drops the
# packets unless that is the old or the new address of this node.
calico_accepts_default_source() {
  local name address route

  for name in "${NODES[@]}"; do
    for address in "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"; do
      route="$(ip -o route get "$address") " || return 1
      if [[ $route != *" src $OLD "* && $route != *" src $NEW "* ]]; then
        return 1
      fi
    done
  done
}

# calico_release_paths ADDRESS
calico_release_paths() {
  local address=$1
  local device

  heading 'Leave the paths to the other nodes to Calico'
  for device in $(vxlan_devices_without_source "$CALICO_DEVICES"); do
    if [[ $device == "$(remembered calico-device '')" ]]; then
      run ip link set "$device" type vxlan local "$address"
    fi
  done
  remove_fallback_routes
}

# calico_require_paths DIRECTION
calico_require_paths() {
  require_within 90 calico_paths_have_switched "$1"
}

calico_paths_have_switched() {
  local direction=$1
  local destinations missing

  destinations=$(
    calico_routes | cut -d ' ' -f 3
    vxlan_tunnels "$CALICO_DEVICES" | cut -d ' ' -f 1
  )
  destinations_have_switched "$direction" "$destinations" || return 1

  missing=$(gateways_only_in_fallback | of_active_nodes | sort | paste -sd ' ')
  if [[ -n $missing ]]; then
    problem calico-route-missing "Calico has no route to the pods that were behind: $missing"
    hint 'See the log of calico-node here and on those nodes. With BGP, the firewalls must allow' \
      "179/tcp between the $direction addresses."
    return 1
  fi
}

# Prints "DESTINATION via GATEWAY dev DEVICE" for each route to another node's pods. A route that
# BIRD has learnt from a router is not one of them.
calico_routes() {
  {
    printf 'node %s\n' "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"
    query ip "-$FAMILY" -o route show
  } | awk -v devices="$CALICO_DEVICES" '
    $1 == "node" { is_node[$2] = 1 }
    # BIRD has the protocol 12, and Felix has 80. Matches:
    #   10.244.1.0/26 via 10.244.1.0 dev vxlan.calico onlink
    #   10.244.1.0/26 via 192.0.2.1 dev tunl0 proto bird onlink
    $2 == "via" && ($5 ~ devices || ($3 in is_node && / proto (bird|12|80)( |$)/)) {
      print $1, $2, $3, $4, $5
    }
  '
}

# Tests up to ten of the VXLAN tunnels that a route uses.
calico_faults() {
  local gateways

  gateways=$(calico_routes | awk -v devices="$CALICO_DEVICES" '$5 ~ devices { print $3 }')
  if [[ -n $gateways ]]; then
    vxlan_tunnels "$CALICO_DEVICES" | of_active_nodes | sort |
      awk 'NR == FNR { in_use[$1] = 1; next } $2 in in_use && ++count <= 10' <(echo "$gateways") - |
      for_each_line test_calico_tunnel
  fi
}

# test_calico_tunnel NODE_ADDRESS INNER_ADDRESS
test_calico_tunnel() {
  local name

  if ! answers "$2" "$KUBELET_PORT"; then
    name=$(node_with_address "$1" | tail -n 1)
    echo "path:$name $name does not answer on $2, port $KUBELET_PORT, through Calico's tunnel"
  fi
}
