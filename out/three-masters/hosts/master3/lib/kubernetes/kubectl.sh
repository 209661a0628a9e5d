# shellcheck shell=bash
# Queries with kubectl, for the phases that run once per cluster.

readonly -a ADMIN_OPTIONS=(--kubeconfig=/etc/kubernetes/admin.conf --request-timeout=20s)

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

# kubectl_get KIND NAMESPACE/NAME OPTION
kubectl_get() {
  local kind=$1 name=$2 option=$3

  kubectl "${ADMIN_OPTIONS[@]}" get "$kind" "${name#*/}" --namespace="${name%/*}" \
    --ignore-not-found "$option" 2>/dev/null 9>&-
}

# kubectl_has_failed KIND NAMESPACE/NAME
kubectl_has_failed() {
  local kind=$1 name=$2

  problem kubectl-failed "kubectl cannot read the $kind $name"
  hint "To see why, run: kubectl ${ADMIN_OPTIONS[*]} get $kind ${name#*/} --namespace=${name%/*}"
}
