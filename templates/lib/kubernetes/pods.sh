# shellcheck shell=bash
# Restarts the pods of DaemonSets, and waits for pods.

# The UIDs of the pods that this run has deleted.
deleted_pods=' '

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

  if ! values=$(kubectl_value "$fields" daemonset "$name" --namespace="$namespace"); then
    cannot_read daemonset "$name" --namespace="$namespace"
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
