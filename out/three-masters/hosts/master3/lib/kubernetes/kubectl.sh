# shellcheck shell=bash
# Queries with kubectl, for the phases that also change objects with it.

readonly -a ADMIN_OPTIONS=(--kubeconfig=/etc/kubernetes/admin.conf --request-timeout=20s)

# kubectl_get OUTPUT_FORMAT KIND [NAME] [OPTION...]
# It fails if the object cannot be read. A JSONPath prints nothing for a field that is not set.
kubectl_get() {
  kubectl "${ADMIN_OPTIONS[@]}" get "${@:2}" --output="$1" 2>"$request_log" 9>&-
}

# kubectl_has_failed KIND [NAME] [OPTION...]
kubectl_has_failed() {
  problem kubectl-failed "kubectl cannot read: $*$(request_error)"
  hint "To see why, run: kubectl ${ADMIN_OPTIONS[*]} get $*"
}
