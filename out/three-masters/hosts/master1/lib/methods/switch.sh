# shellcheck shell=bash
# Switches the clients on one node to the other addresses: kubelet, kube-proxy and the controllers.
# All of this happens while both addresses work.

readonly KUBEADM_FLAGS=/var/lib/kubelet/kubeadm-flags.env

# The UIDs of this node's pods that were ready before this run restarted kubelet.
ready_pods=' '

# switch_is_needed DIRECTION
# A run that was killed may have installed the files and not yet restarted what reads them.
switch_is_needed() {
  has_staged_files || [[ $(remembered switched old) != "$1" ]]
}

begin_switch() {
  remember switched partly
}

# end_switch DIRECTION
end_switch() {
  remember switched "$1"
}

# ------------------------------------------------------------------------------------------- files

# stage_node_ip_flag FROM TO
# Without --node-ip, kubelet takes the first address of the interface. That is the old one for now,
# and can be a VIP later.
stage_node_ip_flag() {
  local from=$1 to=$2
  # Matches: KUBELET_KUBEADM_ARGS="--pod-infra-container-image=pause:3.10"
  local arguments='^(KUBELET_KUBEADM_ARGS="[^"]*)"'

  if grep -qsF -e "--node-ip=$to" "$KUBEADM_FLAGS" || ! needs_node_ip_flag "$from"; then
    return 0
  fi
  remember added-node-ip yes
  stage_output "$KUBEADM_FLAGS" sed -E "s#$arguments#\\1 --node-ip=$to\"#" "$KUBEADM_FLAGS"
}

# remove_added_node_ip_flag ADDRESS
# Ends a rollback. The flag stays if kubelet could otherwise take the new address or a VIP.
remove_added_node_ip_flag() {
  local address=$1

  if [[ $(remembered added-node-ip no) == yes ]] && ! may_hold_vip && ! has_address "$NEW"; then
    stage_output "$KUBEADM_FLAGS" sed -E "s# --node-ip=${address//./\\.}\"#\"#" "$KUBEADM_FLAGS"
    install_staged_files
  fi
}

# needs_node_ip_flag ADDRESS
# The Node may use an address of another network, which this change does not touch.
needs_node_ip_flag() {
  if this_node_stays || kubelet_has_node_ip; then
    return 1
  fi
  require 3 read_node_addresses
  mentions "$node_addresses" "$1"
}

# require_place_for_node_ip_flag ADDRESS
require_place_for_node_ip_flag() {
  if needs_node_ip_flag "$1" && ! grep -qs '^KUBELET_KUBEADM_ARGS="' "$KUBEADM_FLAGS"; then
    problem node-ip-missing "kubelet has no --node-ip, and it cannot be added to $KUBEADM_FLAGS"
    hint "Add --node-ip=$1 to kubelet's service and restart it. This change then updates it."
    refuse 3
  fi
}

# ----------------------------------------------------------------------------------------- kubelet

# switch_kubelet FROM DIRECTION
# Waits until the Node has left the address FROM, and kubelet uses the right server.
switch_kubelet() {
  reload_changed_services kubelet
  restart_kubelet 'to load its files' 90 'kubelet has switched' kubelet_has_switched "$@"
}

# kubelet_has_switched FROM DIRECTION
kubelet_has_switched() {
  local from=$1 direction=$2

  kubelet_is_listening && client_has_switched kubelet "$direction" || return 1
  this_node_stays || node_is_off "$from"
}
