# shellcheck shell=bash
# Switches the network plugin of one node to its other address. Calico has a file of its own.

# flannel_annotation NAME
# Prints the full name of an annotation for the cluster's IP version.
flannel_annotation() {
  local name=$1

  if [[ $FAMILY == 6 ]]; then
    name=${name/public-ip/public-ipv6}
  fi
  printf 'flannel.alpha.coreos.com/%s\n' "$name"
}

# flannel_value NAME
# Prints the value of one of flannel's annotations on this Node, or "-".
flannel_value() {
  own_node "metadata.annotations.$(flannel_annotation "$1")"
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
  ip -d -o link show type vxlan |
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

restart_network_plugin() {
  if ! this_node_stays; then
    delete_own_pods "$PLUGIN_SELECTOR"
  fi
}

# restart_network_plugin_if_on ADDRESS
# For a plugin that cannot be told its address. It finds the new one only if the old one is gone.
restart_network_plugin_if_on() {
  local address=$1

  if ! this_node_stays && ! network_plugin_is_off "$address"; then
    restart_network_plugin
    wait_for_own_pods "$PLUGIN_SELECTOR"
  fi
  wait_for_network_plugin "$address"
}

# wait_for_network_plugin FORMER_ADDRESS
wait_for_network_plugin() {
  if ! this_node_stays; then
    wait_for 120 "the network plugin no longer uses $1" network_plugin_is_off "$1"
  fi
}

# network_plugin_is_off ADDRESS
# flannel and Calico publish their address on the Node. Others are judged by their tunnel devices.
network_plugin_is_off() {
  local address=$1
  local published

  if ! published=$(own_node "metadata.annotations.$(flannel_annotation public-ip)" \
    "metadata.annotations.projectcalico.org/IPv${FAMILY}Address"); then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
  if mentions "$published $(tunnel_sources)" "$address"; then
    problem plugin-not-restarted "the network plugin still uses $address"
    hint "See the log of its pod on this node. The pod has the label $PLUGIN_SELECTOR."
    return 1
  fi
}
