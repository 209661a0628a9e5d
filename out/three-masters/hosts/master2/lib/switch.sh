# shellcheck shell=bash
# Switches the clients on one node to the other addresses: kubelet, kube-proxy and the controllers.
# All of this happens while both addresses work.

readonly KUBEADM_FLAGS=/var/lib/kubelet/kubeadm-flags.env

# The UIDs of the pods that this run has deleted.
deleted_pods=' '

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

# stage_servers DIRECTION FILE...
# Replaces the server of each kubeconfig, if it is a member's or the API's own address.
stage_servers() {
  local direction=$1
  local file server switched

  for file in "${@:2}"; do
    for server in $(kubeconfig_hosts "$file"); do
      switched=$(switched_address "$direction" "$server")
      if [[ $switched != "$server" ]]; then
        stage_kubeconfigs "$server" "$switched" "$file"
      fi
    done
  done
}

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
  ! this_node_stays && ! kubelet_has_node_ip && ! node_is_off "$1"
}

# require_place_for_node_ip_flag ADDRESS
require_place_for_node_ip_flag() {
  if needs_node_ip_flag "$1" && ! grep -qs '^KUBELET_KUBEADM_ARGS="' "$KUBEADM_FLAGS"; then
    problem node-ip-missing "kubelet has no --node-ip, and it cannot be added to $KUBEADM_FLAGS"
    hint "Add --node-ip=$1 to kubelet's service and restart it. This change then updates it."
    refuse 3
  fi
}

# kube-proxy is about to restart, and reads its server from the ConfigMap then.
require_kube_proxy_configmap_updated() {
  local json

  # Some installers give kube-proxy a file instead. check-references finds a stale one.
  if ! json=$(node_api GET /api/v1/namespaces/kube-system/configmaps/kube-proxy 2>/dev/null); then
    return 0
  fi
  # shellcheck disable=SC2046 # One address per word.
  if has_server_setting_with "$json" $(addresses_left new); then
    problem configmap-not-updated 'the ConfigMap kube-system/kube-proxy still has the old server'
    hint "Complete the earlier step on ${active_members[0]} that updates kubeadm's ConfigMaps."
    refuse 3
  fi
}

# ----------------------------------------------------------------------------------------- kubelet

# restart_kubelet FROM DIRECTION
# Waits until the Node has left the address FROM, and kubelet uses the right server.
restart_kubelet() {
  note_ready_pods
  heading 'Restart kubelet. Pods keep running.'
  reload_changed_services kubelet
  run systemctl restart kubelet
  wait_for 90 'kubelet has switched' kubelet_has_switched "$@"
}

# kubelet_has_switched FROM DIRECTION
kubelet_has_switched() {
  local from=$1 direction=$2

  kubelet_is_listening && client_has_switched kubelet "$direction" || return 1
  this_node_stays || node_is_off "$from"
}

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

# The API may be unreachable until kubelet has switched. Then there is nothing to compare with.
note_ready_pods() {
  ready_pods=" $(
    own_pods '' metadata.uid status.conditions.Ready.status |
      awk '$2 == "True" { printf "%s ", $1 }'
  )" || true
}

# Up to Kubernetes 1.34, a restart of kubelet makes pods with a readiness probe NotReady for some
# seconds. The next node must wait for them, or a Service with two pods could lose both at once.
wait_for_ready_pods() {
  wait_for_stable 120 'the pods of this node are ready again' pods_are_ready_again
}

pods_are_ready_again() {
  local pods uid namespace name phase deleted ready
  local unready=''

  if ! pods=$(own_pods '' metadata.uid metadata.namespace metadata.name status.phase \
    metadata.deletionTimestamp status.conditions.Ready.status); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  while read -r uid namespace name phase deleted ready; do
    if [[ $ready_pods == *" $uid "* && $phase == Running && $deleted == - && $ready != True ]]; then
      unready+=" $namespace/$name"
    fi
  done <<<"$pods"
  if [[ -n $unready ]]; then
    problem pod-not-ready "these pods were ready before kubelet restarted:$unready"
    hint 'See why with kubectl describe pod. To continue without them, run this step again.'
    return 1
  fi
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

# ----------------------------------------------------------------------------------- other clients

# api_connections_of PROCESS
# Prints the address of each API server or load balancer to which the process is connected.
api_connections_of() {
  local process=$1
  local ports

  ports=$(kubeconfig_servers "$KUBERNETES"/*.conf | sed -nE 's#.*:([0-9]+)/?$#\1#p' | paste -sd '|')
  connections_with_processes |
    awk -v process="\"$process\"" -v port=":($API_PORT|443|${ports:-443})\$" '
      index($0, process) && sub(port, "", $4) { gsub(/[][]/, "", $4); print $4 }
    ' | sort -u
}

# client_has_switched PROCESS DIRECTION
client_has_switched() {
  local process=$1 direction=$2
  local servers stale

  if ! servers=$(api_connections_of "$process"); then
    ss_has_failed
    return 1
  fi
  if [[ -z $servers ]]; then
    problem client-not-connected "$process has no connection to the API"
    hint 'See its log.'
    return 1
  fi
  if stale=$(grep -Fx -f <(addresses_left "$direction") <<<"$servers"); then
    problem old-connection "$process is still connected to ${stale//$'\n'/ }"
    return 1
  fi
}

# restart_stale_controllers DIRECTION
# They read their kubeconfig only when they start. kubelet starts them again.
restart_stale_controllers() {
  local direction=$1
  local process

  for process in kube-controller kube-scheduler; do
    if is_running "$process" && ! with_retries client_has_switched "$process" "$direction"; then
      heading "Restart $process"
      stop_processes 5 "$process"
      wait_for 120 "$process has switched" client_has_switched "$process" "$direction"
    fi
  done
}

# delete_own_pods LABEL_SELECTOR [GRACE_SECONDS]
# Their DaemonSet creates them again.
delete_own_pods() {
  local selector=$1 query=${2:+?gracePeriodSeconds=$2}
  local pods namespace name uid

  if ! pods=$(own_pods "$selector" metadata.namespace metadata.name metadata.uid); then
    api_has_failed 'the pods of this node'
    refuse 5
    return 0
  fi
  heading "Restart this node's pod with the label $selector"
  while read -r namespace name uid; do
    if [[ -n $name ]]; then
      run node_api DELETE "/api/v1/namespaces/$namespace/pods/$name$query"
      deleted_pods+="$uid "
    fi
  done <<<"$pods"
}

# wait_for_own_pods LABEL_SELECTOR
wait_for_own_pods() {
  local selector=$1

  wait_for 180 "the new pod with the label $selector is ready" own_pod_is_ready "$selector"
}

own_pod_is_ready() {
  local selector=$1
  local pods

  if ! pods=$(own_pods "$selector" metadata.uid status.conditions.Ready.status); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  if lists_new_pod True "$deleted_pods" <<<"$pods"; then
    return 0
  fi
  problem pod-not-ready "no new pod with the label $selector is ready on this node"
  hint "See why: kubectl describe pod -A -l $selector --field-selector spec.nodeName=$(node_name)"
  return 1
}

# lists_new_pod STATE FORMER_UIDS
# Reads lines of "UID STATE". Succeeds if a pod other than the former ones has this state.
lists_new_pod() {
  local wanted=$1 former=$2
  local uid state

  while read -r uid state; do
    if [[ $state == "$wanted" && " $former " != *" $uid "* ]]; then
      return 0
    fi
  done
  return 1
}

wait_for_kube_proxy() {
  wait_for 60 'kube-proxy is connected to the API' client_has_switched kube-proxy new
}
