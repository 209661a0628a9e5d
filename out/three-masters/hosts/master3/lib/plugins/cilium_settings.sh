# shellcheck shell=bash
# Finds Cilium's objects, and replaces its pods after an edit of their settings.
#
# The programs of an agent stay in the kernel while its pod is replaced, so traffic continues.

# What read_cilium has found. All are empty in a cluster without Cilium.
cilium_namespace='' cilium_daemonsets=''

read_cilium() {
  local daemonsets

  if ! daemonsets=$(api_table admin_api /apis/apps/v1/daemonsets metadata.{namespace,name} \
    spec.template.{metadata.labels.k8s-app,spec.hostNetwork}); then
    api_has_failed 'the DaemonSets'
    return 1
  fi
  # The chart gives each DaemonSet its name as a label.
  daemonsets=$(awk '$2 ~ /^cilium(-envoy)?$/ && $2 == $3 && $4 == "true"' <<<"$daemonsets")
  cilium_namespace=$(awk '$2 == "cilium" { print $1 }' <<<"$daemonsets" | paste -sd ' ')
  cilium_daemonsets=$(awk -v own="$cilium_namespace" '$1 == own { print $2 }' <<<"$daemonsets")
  if [[ $cilium_namespace == *' '* ]]; then
    problem cilium-ambiguous "several namespaces have a DaemonSet cilium: $cilium_namespace"
    hint 'Delete the one that is not in use.'
    return 1
  fi
}

# cilium_get JSONPATH KIND NAME
cilium_get() {
  kubectl_get "jsonpath=$1" "$2" "$3" --namespace="$cilium_namespace" --ignore-not-found
}

cilium_is_unreadable() {
  kubectl_has_failed configmaps,daemonsets,deployments --namespace="$cilium_namespace"
}

# Prints "CONFIGMAP KEY" for the chart's k8sServiceHostRef, if that is set.
cilium_host_reference() {
  local variable='.spec.template.spec.containers[0].env[?(@.name=="KUBERNETES_SERVICE_HOST")]'
  local source=$variable.valueFrom.configMapKeyRef

  cilium_get "{$source.name} {$source.key}" daemonset cilium
}

# A rollout deletes each pod before it creates the new one.
cilium_pods_are_admitted() {
  local name

  for name in $cilium_daemonsets; do
    pods_are_replaceable "$cilium_namespace" "k8s-app=$name" || return 1
  done
}

# ------------------------------------------------------------------------------------------- edits

# What read_cilium_checksum has found.
cilium_checksum=''

# An edit of a ConfigMap replaces no pod. The checksum shows later whether there was one.
cilium_begin_edits() {
  require 3 read_cilium
  if [[ -z $cilium_namespace ]]; then
    return 0
  fi
  require_admitted cilium_pods_are_admitted
  if ! is_remembered cilium-loaded; then
    require 3 read_cilium_checksum
    remember cilium-loaded "$cilium_checksum"
  fi
}

cilium_end_edits() {
  local name

  if [[ -z $cilium_namespace ]]; then
    return 0
  fi
  load_cilium_configmaps
  for name in $cilium_daemonsets; do
    roll_out "$cilium_namespace" "$name" "k8s-app=$name"
  done
  wait_for 180 "Cilium's operator is up to date" cilium_operator_is_rolled_out
  forget cilium-loaded
}

read_cilium_checksum() {
  local reference name

  if ! cilium_checksum=$(
    reference=$(cilium_host_reference) || exit
    for name in cilium-config ${reference% *}; do
      cilium_get '{.data}' configmap "$name" || exit
    done | sha256sum
  ); then
    cilium_is_unreadable
    return 1
  fi
}

load_cilium_configmaps() {
  local loaded workload

  require 5 read_cilium_checksum
  loaded=$(remembered cilium-loaded '')
  if [[ -z $loaded || $loaded == "$cilium_checksum" ]]; then
    return 0
  fi
  heading "Replace Cilium's pods, which read their ConfigMaps only when they start"
  for workload in daemonset/cilium deployment/cilium-operator; do
    run kubectl "${ADMIN_OPTIONS[@]}" rollout restart "$workload" --namespace="$cilium_namespace"
  done
  remember cilium-loaded "$cilium_checksum"
}

# One available pod is enough. Each needs a node of its own, so too many replicas stop a rollout.
cilium_operator_is_rolled_out() {
  local fields='{.metadata.generation},{.status.observedGeneration},{.status.replicas},'
  fields+='{.status.updatedReplicas},{.status.availableReplicas}'
  local values generation observed pods updated available

  if ! values=$(cilium_get "$fields" deployment cilium-operator); then
    cilium_is_unreadable
    return 1
  fi
  IFS=, read -r generation observed pods updated available <<<"$values"
  if [[ $observed != "$generation" || $updated != "$pods" || (-n $pods && -z $available) ]]; then
    problem rollout-incomplete "of ${pods:-0} pods of cilium-operator, ${updated:-0} are up to" \
      "date and ${available:-0} are available"
    hint 'If it has more replicas than nodes, scale it down.' \
      "See: kubectl get pods -n $cilium_namespace -o wide"
    return 1
  fi
}
