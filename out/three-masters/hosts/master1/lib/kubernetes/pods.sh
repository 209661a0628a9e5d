# shellcheck shell=bash
# Restarts the pods of DaemonSets, and waits for pods.

# The UIDs of the pods that this run has deleted.
deleted_pods=' '

# restart_own_pod LABEL [GRACE_SECONDS]
restart_own_pod() {
  restart_pod node_api "$(node_name)" "$@"
}

# wait_for_own_pod LABEL ready|running
wait_for_own_pod() {
  wait_for_new_pod node_api "$(node_name)" "$@"
}

# restart_pod API_FUNCTION NODE LABEL [GRACE_SECONDS]
# Deletes the node's pod of kube-proxy or of the network plugin. Its DaemonSet creates it again.
# Both use the host's network, so a workload with the same label is left alone.
restart_pod() {
  local api=$1 node=$2 label=$3 options=${4:+?gracePeriodSeconds=$4}
  local pods namespace name uid host_network

  if ! pods=$(pods_on_node "$api" "$node" "$label" metadata.{namespace,name,uid} \
    spec.hostNetwork); then
    api_has_failed "the pods of $node"
    refuse 5
    return 0
  fi
  heading "Restart the pod with the label $label on $node"
  while read -r namespace name uid host_network; do
    if [[ $host_network == true ]]; then
      run "$api" DELETE "/api/v1/namespaces/$namespace/pods/$name$options"
      deleted_pods+="$uid "
    fi
  done <<<"$pods"
}

# wait_for_new_pod API_FUNCTION NODE LABEL ready|running
wait_for_new_pod() {
  local node=$2 label=$3 state=$4

  wait_for 180 "the new pod with the label $label is $state on $node" has_new_pod "$@"
}

# has_new_pod API_FUNCTION NODE LABEL ready|running
has_new_pod() {
  local api=$1 node=$2 label=$3 state=$4
  local pods uid host_network phase ready

  if ! pods=$(pods_on_node "$api" "$node" "$label" metadata.uid spec.hostNetwork status.phase \
    status.conditions.Ready.status); then
    api_has_failed "the pods of $node"
    return 1
  fi
  while read -r uid host_network phase ready; do
    if [[ $host_network != true || $deleted_pods == *" $uid "* ]]; then
      continue
    elif [[ $ready == True || $state:$phase == running:Running ]]; then
      return 0
    fi
  done <<<"$pods"

  problem pod-not-ready "no new pod with the label $label is $state on $node"
  hint "See why: kubectl describe pod -A -l $label --field-selector spec.nodeName=$node"
  if [[ $node != "$(node_name)" ]]; then
    problem_hint+=". If that node is permanently lost, add: --without $node"
  fi
  return 1
}

note_ready_pods() {
  local pods

  if ! pods=$(with_retries own_pods '' metadata.uid status.conditions.Ready.status); then
    api_has_failed 'the pods of this node'
    refuse 3
  fi
  ready_pods=" $(awk '$2 == "True" { printf "%s ", $1 }' <<<"$pods")"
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

# wait_for_rollout NAMESPACE DAEMONSET
# A DaemonSet normally replaces one pod at a time.
wait_for_rollout() {
  wait_for $((120 + 60 * ${#NODES[@]})) "all pods of $2 are up to date" is_rolled_out "$@"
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
  # With OnDelete nothing is replaced now. Each node restarts its own pod in the phase switch.
  if [[ $strategy == OnDelete ]]; then
    return 0
  fi
  if [[ $observed == "$generation" && $desired$updated$available != *[^0-9]* ]] &&
    ((updated + lost >= desired && available + lost >= desired)); then
    return 0
  fi
  problem rollout-incomplete \
    "of $desired pods of $name, ${updated:-0} are up to date and ${available:-0} are available"
  hint "A pod that is not available stops a rollout. See: kubectl get pods -n $namespace -o wide"
  return 1
}
