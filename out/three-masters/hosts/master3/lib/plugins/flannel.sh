# shellcheck shell=bash
# Switches flannel on one node to its other address, and checks its tunnels.

# flannel_value NAME
# Prints the value of one of flannel's annotations on this Node, or "-".
flannel_value() {
  own_node "metadata.annotations.$(flannel_annotation "$1")"
}

# require_admitted_flannel_annotation ADDRESS
require_admitted_flannel_annotation() {
  if ! this_node_stays; then
    require_admitted annotation_is_admitted "$(flannel_annotation node-public-ip)" "$1"
  fi
}

# switch_flannel FROM TO
# flannel would take the first address of the interface, so an annotation names the right one. If
# its VXLAN device already has that source address, flannel keeps the device and no packet is lost.
switch_flannel() {
  local from=$1 to=$2
  local values published pinned overwritten device

  if this_node_stays; then
    return 0
  fi
  if ! values=$(own_node "metadata.annotations.$(flannel_annotation public-ip)" \
    "metadata.annotations.$(flannel_annotation node-public-ip)" \
    "metadata.annotations.$(flannel_annotation public-ip-overwrite)"); then
    api_has_failed "the Node $(node_name)"
    refuse 5
    return 0
  fi
  read -r published pinned overwritten <<<"$values"

  # flannel may use another network, which this change does not touch.
  if contains_word "$published" "$from" "$to"; then
    heading "Make flannel use $to"
    if [[ $(remembered flannel-pinned unknown) == unknown ]]; then
      remember flannel-pinned "$pinned"
    fi
    annotate_node "$(flannel_annotation node-public-ip)" "$to"
    if [[ $overwritten == "$from" ]]; then
      annotate_node "$(flannel_annotation public-ip-overwrite)" "$to"
    fi
    for device in $(vxlan_devices_on "$from"); do
      run ip link set "$device" type vxlan local "$to"
    done
  fi
  restart_network_plugin
}

# vxlan_devices_on ADDRESS
# Prints flannel's devices that have this source address, such as flannel.1.
vxlan_devices_on() {
  query ip -d -o link show type vxlan |
    awk -F ': ' -v source=" local $1 " '$2 ~ /^flannel/ && index($0, source) { print $2 }'
}

# unpin_flannel_unless_needed FORMER_ADDRESS
# Removes the annotation of switch_flannel, unless the Node had one before this change. It also
# stays if flannel could otherwise take the former address or a VIP at its next start.
unpin_flannel_unless_needed() {
  if may_hold_vip || has_address "$1"; then
    return 0
  fi
  if [[ $(remembered flannel-pinned unknown) == - && $(flannel_value node-public-ip) != - ]]; then
    annotate_node "$(flannel_annotation node-public-ip)" ''
  fi
}

# require_tunnels_switched DIRECTION
# After an outage of the API, flannel can take a minute to learn the other nodes' addresses. Its
# tunnels would break if their former addresses were removed before that.
require_tunnels_switched() {
  require_within 90 tunnels_have_switched "$1"
}

tunnels_have_switched() {
  local direction=$1
  local name address
  local stale=''

  for address in $(flannel_destinations | grep -Fx -f <(addresses_left "$direction")); do
    name=$(node_with_address "$address")
    if ! is_left_out "$name"; then
      stale+=" $address"
    fi
  done
  if [[ -n $stale ]]; then
    problem tunnel-not-switched "flannel on this node still sends to:$stale"
    hint "Complete the earlier steps on those nodes. If they are done, delete flannel's pod here."
    return 1
  fi
}

# Prints the node address at the far end of each tunnel. The forwarding table can also have entries
# for devices that no longer exist, and no neighbour entry leads to those.
flannel_destinations() {
  {
    query ip neigh show
    query bridge fdb show
  } | awk '
    # Matches: 10.244.1.0 dev flannel.1 lladdr 5e:01:02:03:04:05 PERMANENT
    $3 ~ /^flannel/ && $4 == "lladdr" { in_use[$5] = 1 }
    # Matches: 5e:01:02:03:04:05 dev flannel.1 dst 192.0.2.1 self permanent
    $3 ~ /^flannel/ && $4 == "dst" && $1 in in_use { print $5 }
  '
}

# Prints the far end of flannel's tunnel to up to ten other nodes.
flannel_peers() {
  # Matches: 10.244.1.0/24 via 10.244.1.0 dev flannel.1 onlink
  query ip "-$FAMILY" -o route show |
    awk '$2 == "via" && $5 ~ /^flannel/ && ++count <= 10 { print $3 }'
}

test_tunnel() {
  if ! answers "$1" "$KUBELET_PORT"; then
    echo "tunnel:$1 the node with the pod network $1 does not answer through flannel"
  fi
}
