# shellcheck shell=bash
# Replaces the pods of a DaemonSet from a member, and waits for rollouts.

# Whether is_rolled_out has found the strategy OnDelete, and pods that are out of date.
rollout_needs_deletion=no

# replace_pods NAMESPACE LABEL
# One node at a time. "kubectl rollout restart" would never get past a node that is lost.
replace_pods() {
  local namespace=$1 label=$2
  local pods node name uid daemonset

  if ! pods=$(daemonset_pods "$namespace" "$label"); then
    api_has_failed "the pods with the label $label"
    refuse 5
    return 0
  fi
  while read -r node name uid daemonset; do
    if [[ -z $node ]] || is_left_out "$node"; then
      continue
    fi
    heading "Replace the pod with the label $label on $node"
    require 5 new_pod_is_admitted "$namespace" "$daemonset"
    run admin_api DELETE "/api/v1/namespaces/$namespace/pods/$name"
    wait_for 180 "the new pod is ready on $node" \
      has_new_pod "$node" "$label" "$uid" "$namespace" "$daemonset"
  done <<<"$pods"
}

# pods_are_replaceable NAMESPACE LABEL
# Tests the deletion and the creation of one pod.
pods_are_replaceable() {
  local namespace=$1 label=$2
  local pods name daemonset

  if ! pods=$(daemonset_pods "$namespace" "$label"); then
    api_has_failed "the pods with the label $label"
    return 1
  fi
  read -r _ name _ daemonset <<<"$pods"
  if [[ -n $name ]]; then
    new_pod_is_admitted "$namespace" "$daemonset" || return 1
    request_is_admitted admin_api DELETE "/api/v1/namespaces/$namespace/pods/$name"
  fi
}

# daemonset_pods NAMESPACE LABEL
# Prints "NODE POD UID DAEMONSET" for each host-network pod of a DaemonSet that has a node.
daemonset_pods() {
  local path="/api/v1/namespaces/$1/pods?labelSelector=${2/=/%3D}"

  api_table admin_api "$path" metadata.ownerReferences.kind spec.{hostNetwork,nodeName} \
    metadata.{name,uid,ownerReferences.name} |
    awk '$1 == "DaemonSet" && $2 == "true" && $3 != "-" { print $3, $4, $5, $6 }' | sort
}

# has_new_pod NODE LABEL DELETED_UID NAMESPACE DAEMONSET
has_new_pod() {
  local node=$1 label=$2 deleted_uid=$3 namespace=$4 daemonset=$5
  local pods uid host_network ready

  if ! pods=$(pods_on_node admin_api "$node" "$label" metadata.uid spec.hostNetwork \
    status.conditions.Ready.status); then
    api_has_failed "the pods of $node"
    return 1
  fi
  while read -r uid host_network ready; do
    if [[ $host_network == true && $uid != "$deleted_uid" && $ready == True ]]; then
      return 0
    fi
  done <<<"$pods"

  problem pod-not-ready "no new pod with the label $label is ready on $node"
  hint "See why: kubectl describe pod -A -l $label --field-selector spec.nodeName=$node"
  if [[ $node != "$(node_name)" ]]; then
    hint "If that node is permanently lost, add --without $node. $problem_hint"
  fi
  explain_with describe_latest_warning "$namespace" "$daemonset"
  return 1
}

# roll_out NAMESPACE DAEMONSET LABEL
# A DaemonSet normally replaces one pod at a time. With OnDelete, it replaces none by itself.
roll_out() {
  local namespace=$1 name=$2 label=$3

  wait_for $((120 + 60 * ${#NODES[@]})) "the DaemonSet $name is up to date" \
    is_rolled_out "$namespace" "$name"
  if [[ $rollout_needs_deletion == yes ]]; then
    replace_pods "$namespace" "$label"
  fi
}

# is_rolled_out NAMESPACE DAEMONSET
is_rolled_out() {
  local namespace=$1 name=$2
  local fields='{.spec.updateStrategy.type},{.metadata.generation},{.status.observedGeneration},'
  fields+='{.status.desiredNumberScheduled},{.status.updatedNumberScheduled},'
  fields+='{.status.numberAvailable}'
  local lost=${#left_out_hosts[@]}
  local values strategy generation observed desired updated available

  if ! values=$(kubectl_get "jsonpath=$fields" daemonset "$name" --namespace="$namespace"); then
    kubectl_has_failed daemonset "$name" --namespace="$namespace"
    return 1
  fi
  IFS=, read -r strategy generation observed desired updated available <<<"$values"
  rollout_needs_deletion=no
  if [[ $observed == "$generation" && $desired$updated$available != *[^0-9]* ]]; then
    if [[ $strategy == OnDelete ]]; then
      if ((updated + lost < desired)); then
        rollout_needs_deletion=yes
      fi
      return 0
    elif ((updated + lost >= desired && available + lost >= desired)); then
      return 0
    fi
  fi
  problem rollout-incomplete \
    "of $desired pods of $name, ${updated:-0} are up to date and ${available:-0} are available"
  hint "A pod that is not available stops a rollout. See: kubectl get pods -n $namespace -o wide"
  explain_with describe_latest_warning "$namespace" "$name"
  return 1
}
