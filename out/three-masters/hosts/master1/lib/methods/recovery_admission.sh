# shellcheck shell=bash
# Gets a recovery past admission webhooks, which are usually down until the pod network is back.

# How long a webhook gets to come back once all nodes have switched.
readonly WEBHOOK_RETURN_SECONDS=120

# relax_unavoidable_webhooks PLUGIN_LABEL...
relax_unavoidable_webhooks() {
  relax_webhooks_that_block registration_is_answered
  relax_webhooks_that_block status_writes_are_admitted
  relax_webhooks_that_block configmaps_are_admitted "$(api_pairs new)" kube-system/kube-proxy
  relax_webhooks_that_block missing_pods_are_admitted "$KUBE_PROXY_LABEL" "$@"
}

# Without these writes of Kubernetes itself, no Node and no Service can follow a new address.
# The objects of this node stand for those of all nodes.
status_writes_are_admitted() {
  local pods path
  local -a paths=("$(node_status_path)" "$LEASES/kube-node-lease/leases/$(node_name)")

  if ! pods=$(own_pods '' spec.hostNetwork metadata.{namespace,name}); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  mapfile -t -O 2 paths < <(
    awk '$1 == "true" && !seen[$2]++ { print "/api/v1/namespaces/" $2 "/pods/" $3 "/status" }' \
      <<<"$pods"
  )
  for path in "${paths[@]}"; do
    request_is_admitted node_api PATCH "$path" '{}' || return 1
  done
  for path in "$LEASES/kube-system/leases/kube-controller-manager" \
    "$KUBERNETES_ENDPOINTS/kubernetes"; do
    request_is_admitted admin_api PATCH "$path" '{}' || return 1
  done
}

# missing_pods_are_admitted LABEL...
# A recovery deletes no pod, but an earlier attempt at a repair may have.
missing_pods_are_admitted() {
  local daemonsets namespace name desired current labels

  if ! daemonsets=$(api_table admin_api /apis/apps/v1/daemonsets metadata.{namespace,name} \
    status.{desired,current}NumberScheduled \
    "${ADDON_LABEL_KEYS[@]/#/spec.template.metadata.labels.}"); then
    api_has_failed 'the DaemonSets'
    return 1
  fi
  while read -r namespace name desired current labels; do
    if [[ $current != "$desired" && -n $(first_matching_labels "$@" <<<"$labels") ]]; then
      new_pod_is_admitted "$namespace" "$name" || return 1
    fi
  done <<<"$daemonsets"
}

# repair_or_defer_configmaps NAMESPACE/NAME...
# Only kubeadm reads these, so the outage must not wait for a webhook's timeout.
repair_or_defer_configmaps() {
  local name

  require_readable_configmaps "$@"
  for name in "$@"; do
    if renumbering_is_admitted 3 "$(api_pairs new)" "$name"; then
      repair_configmaps "$name"
    else
      note "The step restore-webhooks will update $name, because $problem_text."
    fi
  done
}

# repair_deferred_configmaps NAMESPACE/NAME...
repair_deferred_configmaps() {
  local -a check=(configmaps_are_admitted "$(api_pairs new)" "$@")

  if is_confirmed || ! passes_within "$WEBHOOK_RETURN_SECONDS" "${check[@]}"; then
    relax_webhooks_that_block "${check[@]}"
  fi
  # A webhook that denies the write must not keep another one relaxed.
  if ! with_retries "${check[@]}"; then
    restore_relaxed_webhooks
    require 5 "${check[@]}"
  fi
  repair_configmaps "$@"
}

# A webhook that is restored too early can block its own return. It is restored in any case.
give_relaxed_webhooks_time() {
  if has_relaxed_webhooks; then
    note 'Waiting for the pod network before the webhooks are restored.'
    passes_within "$WEBHOOK_RETURN_SECONDS" has_no_new_fault cluster || show_warning
  fi
}

wait_for_unblocked_kubernetes() {
  wait_for "$WEBHOOK_RETURN_SECONDS" 'no webhook blocks Kubernetes' kubernetes_is_unblocked
}

kubernetes_is_unblocked() {
  status_writes_are_admitted || [[ $problem_code == admission-denied ]]
}
