# shellcheck shell=bash
# Makes a node's Node, kube-proxy and network plugin follow its address in a recovery.
#
# The API was down when the runbook was rendered, so the plugin is found by its pod's label.

wait_for_node_address() {
  wait_for 180 "the Node has this host's address" node_has_own_address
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
  [[ -n $(own_pods k8s-app=kube-proxy metadata.name) ]] && ! client_has_switched kube-proxy new
}

begin_addon_restart() {
  remember addons-restarted partly
}

end_addon_restart() {
  remember addons-restarted yes
}

# flannel does not start if an annotation names an address that the host lacks. Calico may keep the
# address in its annotation.
repair_tunnel_annotations() {
  local name values value new_value
  local -a names=(
    "$(flannel_annotation node-public-ip)" "$(flannel_annotation public-ip-overwrite)"
    "$(calico_address_annotation)"
  )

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

  remember addons-restarted no
  if [[ ! -e $STATE/annotations ]]; then
    return 0
  fi
  while read -r name value; do
    annotate_node "$name" "$value"
  done <"$STATE/annotations"
  run rm "$STATE/annotations"
}

# restart_daemonset_pods LABEL...
# Deletes each host-network pod of a DaemonSet on this node that has one of these labels.
#
# Calico's pod is not ready until it has a peer, and the other nodes may still be cut off. So only
# the final checks wait for readiness.
restart_daemonset_pods() {
  local pods label

  if ! pods=$(own_pods '' spec.hostNetwork metadata.ownerReferences.kind \
    metadata.labels.{k8s-app,app,component,name}); then
    api_has_failed 'the pods of this node'
    refuse 5
    return 0
  fi
  for label in $(first_matching_labels "$@" <<<"$pods"); do
    # A program that has only just started can miss SIGTERM, and would then get 30 s.
    delete_own_pods "$label" 2
    wait_for 180 "the new pod with the label $label is running" new_pod_is_running "$label"
  done
}

# first_matching_labels LABEL...
# Reads the table of restart_daemonset_pods. flannel's pod has two of the labels.
first_matching_labels() {
  awk -v wanted=" $* " '
    BEGIN { split("k8s-app app component name", key, " ") }
    $1 == "true" && $2 == "DaemonSet" {
      for (i = 1; i <= 4; i++) {
        label = key[i] "=" $(i + 2)
        if (index(wanted, " " label " ")) {
          if (!seen[label]++) print label
          next
        }
      }
    }
  '
}

# new_pod_is_running LABEL
new_pod_is_running() {
  local label=$1
  local pods

  if ! pods=$(own_pods "$label" metadata.uid status.phase); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  if lists_new_pod Running "$deleted_pods" <<<"$pods"; then
    return 0
  fi
  problem pod-not-ready "no new pod with the label $label is running on this node"
  hint "See why: kubectl describe pod -A -l $label --field-selector spec.nodeName=$(node_name)"
  return 1
}

# kube-proxy counts as ready without the API, and its stale rules may still work.
wait_for_own_kube_proxy() {
  if [[ -n $(own_pods k8s-app=kube-proxy metadata.name) ]]; then
    wait_for_kube_proxy
  fi
}

# A plugin's pod can be ready before it has published the node's address.
wait_for_tunnel_address() {
  wait_for 120 'the network plugin uses no former address' plugin_has_left_former_addresses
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
