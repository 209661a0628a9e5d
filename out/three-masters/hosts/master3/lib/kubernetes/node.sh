# shellcheck shell=bash
# The addresses that the Nodes and their host-network pods report.

# The internal addresses of this host's Node, as read_node_addresses has found them, or "-".
node_addresses=''

# refresh_node_address FORMER_ADDRESS...
# A host-network pod keeps the address that the Node had when kubelet first saw the pod, and so do
# its Services. So kubelet is restarted once more after the Node has its new address.
refresh_node_address() {
  if this_node_stays; then
    return 0
  fi
  wait_until_node_is_off "$@"
  if ! no_pod_reports "$@"; then
    restart_kubelet 'to update host-network pods' 90 "no pod reports $*" pods_are_refreshed "$@"
  fi
}

# wait_until_node_is_off ADDRESS...
wait_until_node_is_off() {
  wait_for 90 "the Node no longer reports $*" node_is_off "$@"
}

# pods_are_refreshed FORMER_ADDRESS...
pods_are_refreshed() {
  kubelet_is_listening && no_pod_reports "$@"
}

read_node_addresses() {
  if ! node_addresses=$(own_node status.addresses.InternalIP.address | tr , ' '); then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
}

# node_is_off ADDRESS...
# The Node need not report the new address: kubelet may use an address of another network.
node_is_off() {
  local address

  read_node_addresses || return 1
  if address=$(first_mentioned "$node_addresses" "$@"); then
    problem node-address "the Node $(node_name) still reports $address"
    hint "Check kubelet's --node-ip. Without that flag, check whether the host name still" \
      'resolves to this address. See also: journalctl -u kubelet.'
    return 1
  fi
}

# no_pod_reports ADDRESS...
no_pod_reports() {
  local pods

  if ! pods=$(pods_that_report "$@"); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  if [[ -n $pods ]]; then
    problem pod-address "these pods still report a former address: ${pods//$'\n'/, }"
    hint 'Delete them with kubectl, so that they are created again.'
    return 1
  fi
}

# pods_that_report ADDRESS...
# Prints lines of "NAMESPACE/NAME ADDRESS".
pods_that_report() {
  own_pods '' metadata.namespace metadata.name status.phase status.podIPs.ip | tr , ' ' |
    awk -v addresses=" ${*//$'\n'/ } " '
      $3 == "Running" {
        for (n = 4; n <= NF; n++) if (index(addresses, " " $n " ")) print $1 "/" $2, $n
      }
    '
}

# --------------------------------------------------------------------------------------- all Nodes

# require_all_nodes_switched DIRECTION
# The add-ons must accept both addresses for as long as any Node uses the other one.
require_all_nodes_switched() {
  require 3 all_nodes_have_switched "$1"
}

# all_nodes_have_switched DIRECTION
all_nodes_have_switched() {
  local direction=$1
  local nodes left stale

  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address); then
    api_has_failed 'the Nodes'
    return 1
  fi
  left=$(addresses_left "$direction")
  # shellcheck disable=SC2016 # This is awk.
  stale=$(
    query awk_with_addresses "$left" 'moves($2) { print $1 }' - <<<"$nodes" |
      without_lines ${left_out_hosts[@]+"${left_out_hosts[@]}"}
  )
  if [[ -n $stale ]]; then
    problem node-not-switched "these Nodes still report their other address: ${stale//$'\n'/ }"
    hint 'First complete the phase switch on every node, or its undo in a rollback.'
    return 1
  fi
}

# The last step has a published code of its own for the same fault.
no_node_reports_an_old_address() {
  if all_nodes_have_switched new; then
    return 0
  fi
  problem_code=${problem_code/node-not-switched/node-address}
  return 1
}
