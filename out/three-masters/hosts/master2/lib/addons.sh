# shellcheck shell=bash
# What the phases for add-ons share. They run once, on a member, and use kubectl.

# kubectl_value JSONPATH KIND [NAME] [OPTION...]
# Prints nothing for a field that is not set. It fails if the object cannot be read.
kubectl_value() {
  kubectl "${ADMIN_OPTIONS[@]}" get "${@:2}" --output="jsonpath=$1" 2>/dev/null 9>&-
}

# cannot_read KIND [NAME] [OPTION...]
cannot_read() {
  problem kubectl-failed "kubectl cannot read: $*"
  hint "To see why, run: kubectl ${ADMIN_OPTIONS[*]} get $*"
}

# is_remembered NAME
is_remembered() {
  [[ -s $STATE/$1.note ]]
}

# forget NAME
forget() {
  if is_changing; then
    true >"$STATE/$1.note"
  fi
}

# require_all_nodes_switched DIRECTION
# The add-ons must accept both addresses for as long as any Node uses the other one.
require_all_nodes_switched() {
  require 3 all_nodes_have_switched "$1"
}

all_nodes_have_switched() {
  local direction=$1
  local nodes left name addresses

  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address); then
    api_has_failed 'the Nodes'
    return 1
  fi
  left=$(grep -wFf <(addresses_left "$direction") <<<"$nodes") || return 0
  while read -r name addresses; do
    if ! is_left_out "$name"; then
      problem node-not-switched "the Node $name still reports $addresses"
      hint 'First complete the phase switch on every node, or its undo in a rollback.'
      return 1
    fi
  done <<<"$left"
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
