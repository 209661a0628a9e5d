# shellcheck shell=bash
# Switches flannel on one node to its other address, and checks its tunnels.

readonly FLANNEL_DEVICES='^flannel'

register_hook published_annotation flannel_published_annotation
register_hook configured_annotations flannel_configured_annotations
register_hook announce flannel_announce
register_hook faults flannel_faults
register_hook testable_tunnels flannel_testable_tunnels
register_hook restart_advice flannel_restart_advice

flannel_published_annotation() {
  flannel_annotation public-ip
}

# flannel does not start if one of these names an address that the host lacks.
flannel_configured_annotations() {
  flannel_annotation node-public-ip
  flannel_annotation public-ip-overwrite
}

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

# flannel_check_node ADDRESS
flannel_check_node() {
  if ! this_node_stays; then
    require_admitted annotation_is_admitted "$(flannel_annotation node-public-ip)" "$1"
  fi
}

# flannel_switch FROM TO
# flannel would take the first address of the interface, so an annotation names the right one.
flannel_switch() {
  local from=$1 to=$2
  local values published pinned overwritten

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
    flannel_switch_devices "$from" "$to"
  fi
  restart_network_plugin
}

# flannel_switch_devices FROM TO
# If a VXLAN device has the right address and interface, flannel keeps it and no packet is lost.
flannel_switch_devices() {
  local from=$1 to=$2
  local interface device
  local -a settings=(local "$to")

  interface=$(interface_with "$to")
  if [[ -n $interface && $interface != "$(interface_with "$from")" ]]; then
    settings+=(dev "$interface")
  fi
  for device in $(vxlan_devices_on "$FLANNEL_DEVICES" "$from"); do
    run ip link set "$device" type vxlan "${settings[@]}"
  done
}

# In a dual-stack cluster, flannel ignores the update of another Node unless its annotations differ
# for both IP versions. So its tunnel would keep the former address. A space before the two JSON
# values is such a difference, and keeps their meaning. flannel removes it at its next start.
flannel_announce() {
  local ipv4_name ipv6_name values published ipv4 ipv6
  # Matches a value without that space: null, or {\"VNI\":1,\"VtepMAC\":\"5e:01:02:03:04:05\"}
  local backend_data='^(null|[{]([A-Za-z0-9:,+/=]|\\")*[}])$'

  if ! is_changing; then
    return 0
  fi
  ipv4_name=$(flannel_annotation backend-data)
  ipv6_name=$(flannel_annotation backend-v6-data)
  if ! values=$(with_retries own_node \
    metadata.annotations.{"$(flannel_annotation public-ip)","$ipv4_name","$ipv6_name"}); then
    api_has_failed "the Node $(node_name)"
    refuse 5
  fi
  read -r published ipv4 ipv6 <<<"$values"
  if [[ ! $ipv4 =~ $backend_data || ! $ipv6 =~ $backend_data ]] ||
    ! contains_word "$published" "$OLD" "$NEW"; then
    return 0
  fi

  # If only the members move, the operator is in charge of the network plugin.
  if [[ $MOVES_CLUSTER == no ]]; then
    problem flannel-dual-stack "flannel is dual-stack, so the other nodes do not notice $published"
    hint "Restart flannel's pod on every other node. Then run the same command with --confirm."
    refuse_unless_confirmed
    return 0
  fi
  heading "Make flannel on the other nodes notice $published"
  run node_api PATCH "$(node_status_path)" \
    "{\"metadata\":{\"annotations\":{\"$ipv4_name\":\" $ipv4\",\"$ipv6_name\":\" $ipv6\"}}}"
}

# flannel_finish FORMER_ADDRESS
# Removes the annotation of flannel_switch, unless the Node had one before this change. It also
# stays if flannel could otherwise take the former address or a VIP at its next start.
flannel_finish() {
  if may_hold_vip || has_address "$1"; then
    return 0
  fi
  if [[ $(remembered flannel-pinned unknown) == - && $(flannel_value node-public-ip) != - ]]; then
    annotate_node "$(flannel_annotation node-public-ip)" ''
  fi
}

# flannel_require_paths DIRECTION
# After an outage of the API, flannel can take a minute to learn the other nodes' addresses. Its
# tunnels would break if their former addresses were removed before that.
flannel_require_paths() {
  require_within 90 flannel_tunnels_have_switched "$1"
}

flannel_tunnels_have_switched() {
  destinations_have_switched "$1" "$(vxlan_tunnels "$FLANNEL_DEVICES" | cut -d ' ' -f 1)"
}

flannel_testable_tunnels() {
  vxlan_devices_on "$FLANNEL_DEVICES" "$OLD"
}

flannel_faults() {
  flannel_peers | for_each_line test_flannel_tunnel
}

# Prints the far end of flannel's tunnel to up to ten other nodes.
flannel_peers() {
  # Matches: 10.244.1.0/24 via 10.244.1.0 dev flannel.1 onlink
  query ip "-$FAMILY" -o route show |
    awk '$2 == "via" && $5 ~ /^flannel/ && ++count <= 10 { print $3 }'
}

test_flannel_tunnel() {
  if ! answers "$1" "$KUBELET_PORT"; then
    echo "tunnel:$1 the node with the pod network $1 does not answer through flannel"
  fi
}

flannel_restart_advice() {
  echo 'For flannel: kubectl delete pod -A -l app=flannel' \
    "--field-selector spec.nodeName=$(node_name)"
}
