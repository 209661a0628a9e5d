# shellcheck shell=bash
# Restarts this node's pods of add-ons, and waits for its pods.
#
# A node never deletes a pod, because kubelet's credential cannot test whether a new one would be
# admitted. It stops the containers, and kubelet starts them again, which needs no admission.

# The keys of the labels by which add-ons are recognised.
readonly -a ADDON_LABEL_KEYS=(k8s-app app component name app.kubernetes.io/component)

# What find_daemonset_labels has found.
daemonset_labels=''

# What find_addon_pods has found.
addon_pod_uids=''

# restart_own_pod LABEL
# The new containers get the address that the pod reports, so call refresh_node_address first.
restart_own_pod() {
  find_addon_pods "$1"
  stop_found_pods "$1"
}

# find_addon_pods LABEL...
find_addon_pods() {
  local label uids

  addon_pod_uids=''
  for label in "$@"; do
    if ! uids=$(own_addon_pods "$label" metadata.uid); then
      api_has_failed 'the pods of this node'
      refuse 5
    fi
    addon_pod_uids+=" $uids"
  done
}

# stop_found_pods LABELS
stop_found_pods() {
  local labels=$1
  local uid

  heading "Restart the containers of each pod with the label ${labels//$'\n'/ or }"
  for uid in $addon_pod_uids; do
    stop_containers "$uid"
  done
}

# own_addon_pods LABEL FIELD...
# An add-on is a DaemonSet on the host's network, so a workload with the same label is left alone.
own_addon_pods() {
  own_pods "$1" metadata.ownerReferences.kind spec.hostNetwork "${@:2}" |
    sed -n 's/^DaemonSet true //p'
}

# wait_for_own_pod LABEL ready|running
wait_for_own_pod() {
  wait_for 180 "the pod with the label $1 is $2" own_pod_is "$@"
}

# own_pod_is LABEL ready|running
# Just after a restart, the pod's status still describes containers that have exited.
own_pod_is() {
  local label=$1 state=$2
  local pods uid containers ready

  if ! pods=$(own_addon_pods "$label" metadata.uid status.containerStatuses.containerID \
    status.conditions.Ready.status); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  while read -r uid containers ready; do
    if [[ $ready == True || $state == running ]] && has_running_container "$uid" "$containers"; then
      return 0
    fi
  done <<<"$pods"

  problem pod-not-ready "no pod with the label $label is $state on $(node_name)"
  hint "See why: kubectl describe pod -A -l $label --field-selector spec.nodeName=$(node_name)"
  explain_with describe_own_addon_pod "$label"
  return 1
}

# find_daemonset_labels LABEL...
# Sets daemonset_labels to those that an add-on's pod has on this node.
find_daemonset_labels() {
  local pods

  if ! pods=$(own_addon_pods '' "${ADDON_LABEL_KEYS[@]/#/metadata.labels.}"); then
    api_has_failed 'the pods of this node'
    refuse 5
  fi
  daemonset_labels=$(first_matching_labels "$@" <<<"$pods")
}

# first_matching_labels LABEL...
# Reads a line for each pod, with the values of ADDON_LABEL_KEYS. flannel's pod has two labels.
first_matching_labels() {
  awk -v wanted=" $* " -v keys="${ADDON_LABEL_KEYS[*]}" '
    BEGIN { count = split(keys, key, " ") }
    {
      for (i = 1; i <= count; i++) {
        label = key[i] "=" $i
        if (index(wanted, " " label " ")) {
          if (!seen[label]++) print label
          next
        }
      }
    }
  '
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
  local unready='' unready_uid=''

  if ! pods=$(own_pods '' metadata.uid metadata.namespace metadata.name status.phase \
    metadata.deletionTimestamp status.conditions.Ready.status); then
    api_has_failed 'the pods of this node'
    return 1
  fi
  while read -r uid namespace name phase deleted ready; do
    if [[ $ready_pods == *" $uid "* && $phase == Running && $deleted == - && $ready != True ]]; then
      unready+=" $namespace/$name"
      unready_uid=$uid
    fi
  done <<<"$pods"
  if [[ -n $unready ]]; then
    problem pod-not-ready "these pods were ready before kubelet restarted:$unready"
    hint 'See why with kubectl describe pod. To continue without them, run this step again.'
    explain_with describe_own_pod "$unready_uid"
    return 1
  fi
}

# describe_own_addon_pod LABEL
# Prints why the pod does not run, if that is known.
describe_own_addon_pod() {
  local label=$1
  local selector=reason%3DFailedCreate,involvedObject.kind%3DDaemonSet
  local uids event

  uids=$(own_addon_pods "$label" metadata.uid) || return
  if [[ -n $uids ]]; then
    describe_own_pod "${uids%%$'\n'*}"
    return
  fi
  # kubelet's credential may not read events.
  if runs_api_server; then
    event=$(describe_latest_event "/api/v1/events?fieldSelector=$selector")
  fi
  printf '%s\n' "This node has no such pod${event:+. $event}"
}

# describe_own_pod UID
describe_own_pod() {
  local uid=$1
  local kind row name reason exit_code message
  local -a keys=(state.waiting.reason lastState.terminated.exitCode state.waiting.message)

  # While an init container fails, the others report only PodInitializing.
  for kind in initContainer container; do
    row=$(own_pods '' metadata.{uid,name} "${keys[@]/#/status.${kind}Statuses.}" |
      grep "^$uid ") || return
    read -r _ name reason exit_code message <<<"$row"
    if [[ $reason == - ]]; then
      continue
    fi
    if [[ $exit_code != - ]]; then
      reason+=" after exit status $exit_code"
    fi
    if [[ $message != - ]]; then
      reason+=": ${message//\\\"/\"}"
    fi
    printf '%s\n' "The pod $name reports $reason"
    return 0
  done
}
