# shellcheck shell=bash
# Makes a node's Node, kube-proxy and network plugin follow its address in a recovery.
#
# The API was down when the runbook was rendered, so the plugin is found by its pod's label.

wait_for_node_address() {
  wait_for 180 "the Node has this host's address" node_has_own_address
}

# The Node may report an address that no file has any more, so node_is_off would not be enough.
node_has_own_address() {
  local address

  kubelet_is_listening && client_has_switched kubelet new && read_node_addresses || return 1
  for address in $node_addresses; do
    # An address of the other IP version has another number of dots.
    if [[ $address != - && ${address//[^.]/} != "${NEW//[^.]/}" ]]; then
      continue
    elif [[ $address == - ]] || ! has_address "$address"; then
      problem node-address "the Node $(node_name) reports $address, which is not on this host"
      hint "Check kubelet's --node-ip, and its log: journalctl -u kubelet."
      return 1
    fi
  done
}

refresh_former_node_addresses() {
  # shellcheck disable=SC2046 # One address per word.
  refresh_node_address $(former_addresses "$HOST")
}

# On a node that was never cut off, a restart would only disturb its pods.
addons_must_restart() {
  case $(remembered addons-restarted no) in
    yes) return 1 ;;
    partly) return 0 ;;
  esac
  if [[ $(remembered restarted no) != no ]] || ! plugin_has_left_former_addresses; then
    return 0
  fi
  ! own_kube_proxy_works
}

# recover_addons PLUGIN_LABEL...
# They start together, as after a reboot. The plugin retries until kube-proxy leads it to the API.
recover_addons() {
  local -a labels=("$KUBE_PROXY_LABEL" "$@")
  local -a former

  remember addons-restarted partly
  repair_tunnel_annotations
  if this_node_stays; then
    recover_pods "${labels[@]}"
  else
    mapfile -t former < <(former_addresses "$HOST")
    wait_until_node_is_off "${former[@]}"
    recover_pods "${labels[@]}" "${SPEAKER_LABELS[@]}"
    if [[ -n $daemonset_labels ]]; then
      wait_for 90 "no pod reports ${former[*]}" no_pod_reports "${former[@]}"
    fi
    remember speaker-restarted yes
  fi
  wait_for_own_kube_proxy
  close_early_service_connections
  remember addons-restarted yes
}

# A connection that began before kube-proxy had written its rules is never redirected. Its client
# would try again only after 30 s. This only saves time, so a failed query is no error.
close_early_service_connections() {
  local path='/api/v1/namespaces/default/services?fieldSelector=metadata.name%3Dkubernetes'
  local address

  if ! is_changing || ! address=$(api_table node_api "$path" spec.clusterIP); then
    return 0
  fi
  address=$(url_host "$address")
  if [[ -n $address && -n $(ss -Htn state syn-sent dst "$address") ]]; then
    run_and_ignore_failure ss -Kt state syn-sent dst "$address"
  fi
}

# A plugin may keep the address in its annotation, or may not start with it.
repair_tunnel_annotations() {
  local name values value new_value
  local -a names

  mapfile -t names < <(run_hooks configured_annotations)
  if ! values=$(own_node "${names[@]/#/metadata.annotations.}"); then
    api_has_failed "the Node $(node_name)"
    refuse 5
    return 0
  fi
  for name in "${names[@]}"; do
    read -r value values <<<"$values"
    # shellcheck disable=SC2046 # One address per word.
    if ! contains_word "${value%/*}" $(former_addresses "$HOST"); then
      continue
    fi
    new_value=$NEW
    if [[ $value == */* ]]; then
      new_value=$NEW_CIDR
    fi
    append_to_state_file "$STATE/annotations" "$name $value"
    annotate_node "$name" "$new_value"
  done
}

restore_tunnel_annotations() {
  local name value

  # The other nodes then notice the address of the next boot. An undo must work without the API.
  if [[ $(remembered addons-restarted no) != no ]] && own_node metadata.name >/dev/null; then
    run_hooks announce
  fi
  remember addons-restarted no
  forget speaker-restarted
  if [[ ! -e $STATE/annotations ]]; then
    return 0
  fi
  while read -r name value; do
    annotate_node "$name" "$value"
  done <"$STATE/annotations"
  run rm "$STATE/annotations"
}

# recover_pods LABEL...
# kubelet is stopped meanwhile. When it starts, it ends the back-off of containers, updates their
# ConfigMap volumes, and gives host-network pods the Node's present address.
recover_pods() {
  local label

  find_daemonset_labels "$@"
  if [[ -z $daemonset_labels ]]; then
    return 0
  fi
  # shellcheck disable=SC2086 # One label per word.
  find_addon_pods $daemonset_labels

  # Nothing needs the API until kubelet runs again.
  remember kubelet-stopped yes
  stop_kubelet
  if contains_word "$KUBE_PROXY_LABEL" "$@"; then
    delete_unused_endpoint_chains
  fi
  stop_found_pods "$daemonset_labels"
  start_stopped_kubelet

  # Calico's pod is not ready until it has a peer, and the other nodes may still be cut off. So only
  # the final checks wait for readiness.
  for label in $daemonset_labels; do
    wait_for_own_pod "$label" running
  done
}

start_stopped_kubelet() {
  start_kubelet
  forget kubelet-stopped
}

start_kubelet_after_interruption() {
  if is_remembered kubelet-stopped; then
    start_stopped_kubelet
  fi
}

# A stale speaker looks healthy, so it also restarts on a node whose other add-ons work.
recover_speaker() {
  if ! this_node_stays && ! is_remembered speaker-restarted; then
    recover_pods "${SPEAKER_LABELS[@]}"
    remember speaker-restarted yes
  fi
}

# kube-proxy counts as ready without the API, and its stale rules may still work.
wait_for_own_kube_proxy() {
  wait_for 60 'kube-proxy, if this node has it, is connected to the API' own_kube_proxy_works
}

own_kube_proxy_works() {
  local pods

  if ! pods=$(own_pods "$KUBE_PROXY_LABEL" metadata.name); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  [[ -z $pods ]] || client_has_switched kube-proxy new
}

# A plugin's pod can be ready before it has published the node's address.
wait_for_tunnel_address() {
  wait_for 120 'the network plugin uses no former address' plugin_has_left_former_addresses
  run_hooks announce
}

plugin_has_left_former_addresses() {
  local address

  for address in $(former_addresses "$HOST"); do
    if ! network_plugin_is_off "$address"; then
      hint "See the log of the plugin's pod on this node. If that pod has not restarted, delete it."
      return 1
    fi
  done
}
