# shellcheck shell=bash
# The addresses that the Nodes and their host-network pods report.

# wait_for_node_off ADDRESS
wait_for_node_off() {
  wait_for 90 "the Node no longer reports $1" node_is_off "$1"
}

# node_is_off ADDRESS
node_is_off() {
  local address=$1
  local reported

  if ! reported=$(own_node status.addresses.InternalIP.address) || [[ -z $reported ]]; then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
  if [[ ,$reported, == *",$address,"* ]]; then
    problem node-address "the Node $(node_name) still reports $address"
    hint "Check kubelet's --node-ip, and its log: journalctl -u kubelet."
    return 1
  fi
}

# The Node may use an address of another network, which has not changed.
node_has_own_address() {
  local reported address

  kubelet_is_listening && client_has_switched kubelet new || return 1
  if ! reported=$(own_node status.addresses.InternalIP.address) || [[ -z $reported ]]; then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
  for address in ${reported//,/ }; do
    if [[ $address == - || ${address//[^.]/} == "${NEW//[^.]/}" ]] && ! has_address "$address"; then
      problem node-address "the Node $(node_name) reports $address, which is not on this host"
      hint "Check kubelet's --node-ip, and its log: journalctl -u kubelet."
      return 1
    fi
  done 2>/dev/null
}

# refresh_node_address FORMER_ADDRESS
# A host-network pod keeps the address that the Node had when kubelet first saw the pod. So
# kubelet is restarted once more after the Node has its new address.
refresh_node_address() {
  local former=$1

  wait_for 60 "the Node no longer reports $former" node_has_left "$former"
  if pods_may_report "$former"; then
    heading "Restart kubelet, so that host-network pods stop reporting $former"
    run systemctl restart kubelet
    note_node_lease "$NEW"
    wait_for_stable 30 'kubelet is running' kubelet_is_listening
  fi
}

# node_has_left ADDRESS
# The Node need not report the new address: kubelet may use an address of another network.
node_has_left() {
  local address=$1
  local node

  if ! node=$(api_get "$NEW" "/api/v1/nodes/$(node_name)"); then
    problem not-checked \
      "the Node $(node_name) cannot be read from the API server on $NEW$(request_error)"
    return 1
  fi
  if [[ $node == *"\"address\":\"$address\""* ]]; then
    problem node-address "the Node $(node_name) still reports $address"
    hint 'Check whether the host name still resolves to it, in /etc/hosts or in DNS.'
    return 1
  fi
}

# pods_may_report ADDRESS
# Also succeeds if the pods cannot be read.
pods_may_report() {
  local address=$1
  local pods

  pods=$(api_get "$NEW" "/api/v1/pods?fieldSelector=spec.nodeName%3D$(node_name)") || return 0
  [[ $pods == *"\"podIP\":\"$address\""* ]]
}

# refresh_host_network_pods FROM
# Such a pod keeps the address that the Node had when kubelet first saw it, and so do its Services.
refresh_host_network_pods() {
  local from=$1

  if this_node_stays || { is_changing && no_pod_reports "$from"; }; then
    return 0
  fi
  heading "Restart kubelet again, if host-network pods still report $from"
  run systemctl restart kubelet
  wait_for 90 "no pod reports $from" no_pod_reports "$from"
}

no_pod_reports() {
  local address=$1
  local pods

  if ! pods=$(pods_that_report "$address"); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  if [[ -n $pods ]]; then
    problem pod-address "these pods still report $address: ${pods//$'\n'/ }"
    hint 'Delete them with kubectl, so that they are created again.'
    return 1
  fi
}

# pods_that_report ADDRESS
pods_that_report() {
  own_pods '' metadata.namespace metadata.name status.phase status.podIP |
    awk -v address="$1" '$3 == "Running" && $4 == address { print $1 "/" $2 }'
}

# require_all_nodes_switched DIRECTION
# The add-ons must accept both addresses for as long as any Node uses the other one.
require_all_nodes_switched() {
  require 3 all_nodes_have_switched "$1"
}

all_nodes_have_switched() {
  local direction=$1
  local nodes left name addresses

  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address); then
    api_has_failed 'the Nodes'
    return 1
  fi
  left=$(grep -wFf <(addresses_left "$direction") <<<"$nodes") || return 0
  while read -r name addresses; do
    if ! is_left_out "$name"; then
      problem node-not-switched "the Node $name still reports $addresses"
      hint 'First complete the phase switch on every node, or its undo in a rollback.'
      return 1
    fi
  done <<<"$left"
}

no_node_reports_an_old_address() {
  local nodes stale

  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address); then
    api_has_failed 'the Nodes'
    return 1
  fi
  stale=$(grep -wF -f <(addresses_left new) <<<"$nodes" | cut -d ' ' -f 1 |
    grep -vxF -f <(printf '%s\n' ${left_out_hosts[@]+"${left_out_hosts[@]}"})) || true
  if [[ -n $stale ]]; then
    problem node-address "these Nodes still report their old address: ${stale//$'\n'/ }"
    hint 'Complete their steps first.'
    return 1
  fi
}
