# shellcheck shell=bash
# Tests with a dry run whether admission webhooks and policies accept a write. Nothing is stored.

readonly DAEMONSET_CONTROLLER=system:serviceaccount:kube-system:daemon-set-controller

# The API server waits up to 30 s for a webhook, and names it only after that.
readonly ADMISSION_SECONDS=35

# The name of the webhook, if the latest problem is webhook-down.
failed_webhook=''

# require_admitted CHECK...
# Unlike "require", it tries once, because each attempt can take a webhook's whole timeout.
require_admitted() {
  "$@" || refuse 3
}

# request_is_admitted API_FUNCTION METHOD PATH [JSON]
# An object that does not exist needs no write.
request_is_admitted() {
  local api=$1 method=$2 path=$3
  local status=0

  "$api" "$method" "$path?dryRun=All" "${@:4}" 2>/dev/null || status=$?
  if ((status != 0 && status != NOT_FOUND)); then
    dry_run_has_failed "$method $path" "$(request_error)"
    return 1
  fi
}

# kubectl_is_admitted SECONDS DESCRIPTION ARGUMENT...
kubectl_is_admitted() {
  local seconds=$1 description=$2
  local error

  if ! error=$(kubectl "${ADMIN_OPTIONS[@]}" "${@:3}" --dry-run=server \
    --request-timeout="${seconds}s" 2>&1 >/dev/null 9>&-); then
    dry_run_has_failed "$description" "$error"
    return 1
  fi
}

# annotation_is_admitted NAME VALUE
annotation_is_admitted() {
  request_is_admitted node_api PATCH "$(node_status_path)" "$(annotation_patch "$@")"
}

# A kubelet that has started reports nothing until it has tried to create its Node. If the Node
# exists, the API still calls the webhooks first. Any answer will do, even a conflict.
registration_is_answered() {
  request_is_admitted node_api POST /api/v1/nodes "{\"metadata\":{\"name\":\"$(node_name)\"}}" ||
    [[ $problem_code != webhook-down ]]
}

# new_pod_is_admitted NAMESPACE DAEMONSET
# Submits the pod as the DaemonSet's controller would. A kubelet's credential cannot do that.
new_pod_is_admitted() {
  local namespace=$1 name=$2
  local fields='{.metadata.uid}{"\n"}{.spec.template.metadata}{"\n"}{.spec.template.spec}'
  local format='{"apiVersion":"v1","kind":"Pod","metadata":%s,"generateName":"%s-",'
  format+='"ownerReferences":[{"apiVersion":"apps/v1","kind":"DaemonSet","controller":true,'
  format+='"name":"%s","uid":"%s"}]},"spec":%s}'
  local values uid metadata spec pod

  if ! values=$(kubectl_get "jsonpath=$fields" daemonset "$name" --namespace="$namespace"); then
    kubectl_has_failed daemonset "$name" --namespace="$namespace"
    return 1
  fi
  # The template can contain secrets, and bash may write a here-string to a file.
  IFS=$'\n' read -rd '' uid metadata spec < <(printf '%s\0' "$values")
  # shellcheck disable=SC2059 # The format is the constant above.
  printf -v pod "$format" "${metadata%\}}" "$name" "$name" "$uid" "$spec"
  kubectl_is_admitted "$ADMISSION_SECONDS" "a new pod of the DaemonSet $namespace/$name" \
    create --validate=false --filename=- --namespace="$namespace" --as="$DAEMONSET_CONTROLLER" \
    < <(printf '%s\n' "$pod")
}

# dry_run_has_failed DESCRIPTION ERROR
# Only the API's message names the webhook. The rest of it can quote the object, and is not printed.
dry_run_has_failed() {
  local description=$1 error=${2//[\\\"\']/}
  # Matches: failed calling webhook check.example.com: failed to call webhook
  local down='failed calling webhook ([a-z0-9.-]+)'
  # Matches "admission webhook check.example.com denied", "violates PodSecurity baseline:latest".
  local denied='(admission webhook|[A-Za-z]+AdmissionPolicy|PodSecurity|quota:) [a-z0-9.-]+'
  # Matches "HTTP/1.0 403 Forbidden" and "Error from server (Conflict)".
  local reason='HTTP/1.. [0-9]+[A-Za-z ]*|Error from server [(][A-Za-z]+[)]|is invalid|refused'
  reason+='|timed out|deadline exceeded|Unable to connect'

  if [[ $error =~ $denied ]]; then
    problem admission-denied "${BASH_REMATCH[0]} rejects $description"
    hint 'Give this object an exception for the time of the change. Then run the command again.'
  elif [[ $error =~ $down ]]; then
    failed_webhook=${BASH_REMATCH[1]}
    problem webhook-down "the admission webhook $failed_webhook is down and blocks $description"
    hint 'Repair it, then run the same command again. To find its Service, run:' \
      'kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o yaml'
  else
    problem not-checked "the dry run of $description has failed"
    if [[ $error =~ $reason ]]; then
      problem_text+=" (${BASH_REMATCH[0]})"
    fi
    hint "See kube-apiserver's log. Then run the same command again."
  fi
}
