# shellcheck shell=bash
# Replaces the pods of the cluster's DNS that pod_name_servers.sh has marked as stale.
#
# A pod is first detached from its ReplicaSet, by renaming its label pod-template-hash. It stays in
# the Service while the ReplicaSet creates another pod, and is deleted only after that. So a single
# replica is enough, a webhook that rejects pods does no harm, and the Deployment does not change.

readonly DNS_PODS=/api/v1/namespaces/kube-system/pods
readonly DETACHED_LABEL=etcd-renumber/pod-template-hash
DNS_POD_SECONDS=120

replace_stale_dns_pods() {
  local pods name mark hash detached_hash

  if ! pods=$(with_retries dns_pods "metadata.annotations.$STALE_DNS_MARK" \
    metadata.labels.{pod-template-hash,"$DETACHED_LABEL"}); then
    api_has_failed 'the DNS pods'
    refuse 3
  fi
  # A run that was killed may have left a detached pod. It comes first.
  while read -r name _ _ detached_hash; do
    if [[ ${detached_hash:--} != - ]]; then
      delete_dns_pod_once_replaced "$name" "$detached_hash"
    fi
  done <<<"$pods"

  while read -r name mark hash detached_hash; do
    if [[ $mark != true || $detached_hash != - ]]; then
      continue
    elif [[ $hash == - ]]; then
      note "WARNING: the DNS pod $name has other name servers than its node, and belongs to no" \
        'Deployment. Create it again yourself. [pod-keeps-name-server]'
    else
      heading "Replace the DNS pod $name"
      detach_dns_pod "$name" "$hash"
      delete_dns_pod_once_replaced "$name" "$hash"
    fi
  done <<<"$pods"
}

# A running pod needs up to two minutes to load an edited ConfigMap. The address may be gone sooner.
load_corefile() {
  local pods name

  if is_remembered corefile-edited; then
    if ! pods=$(with_retries dns_pods); then
      api_has_failed 'the DNS pods'
      refuse 5
    fi
    for name in $pods; do
      run admin_api PATCH "$DNS_PODS/$name/status" \
        "{\"metadata\":{\"annotations\":{\"$STALE_DNS_MARK\":\"true\"}}}"
    done
    forget corefile-edited
  fi
  replace_stale_dns_pods
}

# Gives a pod that a killed run has detached back to its ReplicaSet, which deletes any surplus pod.
attach_dns_pods() {
  local pods name hash

  if ! pods=$(with_retries dns_pods "metadata.labels.$DETACHED_LABEL"); then
    api_has_failed 'the DNS pods'
    refuse 3
  fi
  while read -r name hash; do
    if [[ ${hash:--} != - ]]; then
      rename_dns_pod_label "$name" "$DETACHED_LABEL" pod-template-hash "$hash"
    fi
  done <<<"$pods"
}

# dns_pods FIELD...
# Prints the name and these fields of each DNS pod that is not terminating.
dns_pods() {
  api_table admin_api "$DNS_PODS?labelSelector=k8s-app%3Dkube-dns" \
    metadata.{deletionTimestamp,name} "$@" | sed -n 's/^- //p'
}

# detach_dns_pod NAME HASH
detach_dns_pod() {
  local pods

  if ! pods=$(with_retries dns_pods metadata.uid); then
    api_has_failed 'the DNS pods'
    refuse 5
  fi
  remember earlier-dns-pods "$pods"
  rename_dns_pod_label "$1" pod-template-hash "$DETACHED_LABEL" "$2"
}

# rename_dns_pod_label NAME FROM TO VALUE
rename_dns_pod_label() {
  run admin_api PATCH "$DNS_PODS/$1" "{\"metadata\":{\"labels\":{\"$2\":null,\"$3\":\"$4\"}}}"
}

# delete_dns_pod_once_replaced NAME HASH
delete_dns_pod_once_replaced() {
  local name=$1 hash=$2

  if is_changing && ! passes_within "$DNS_POD_SECONDS" dns_pod_can_go "$name"; then
    rename_dns_pod_label "$name" "$DETACHED_LABEL" pod-template-hash "$hash"
    problem_text="the DNS pod $name was kept: after $DNS_POD_SECONDS s, $problem_text"
    fail 5
  fi
  delete_dns_pod "$name"
  wait_for "$DNS_POD_SECONDS" "the replacement of $name is ready" new_dns_pod_is_ready
}

# delete_dns_pod NAME
# kube-proxy keeps the conntrack entries of a terminating pod until kubelet reports its end. A query
# that reuses a source port follows such an entry and is lost. So the pod leaves the Service while
# it still answers, during CoreDNS's "lameduck" time.
delete_dns_pod() {
  local name=$1

  # That time is short, so kube-proxy must have finished adding the replacement.
  if is_changing; then
    sleep 5
  fi
  run admin_api DELETE "$DNS_PODS/$name"
  # NetworkPolicies select the same label, so new queries must have gone elsewhere first.
  if is_changing; then
    sleep 1
  fi
  # Without "lameduck", the pod may be gone already.
  run_and_ignore_failure admin_api PATCH "$DNS_PODS/$name" \
    '{"metadata":{"labels":{"k8s-app":null}}}'
}

# dns_pod_can_go NAME
# Anti-affinity or a full node can keep the replacement from starting beside the old pod. It has
# been admitted then, so the old pod can make room if another one serves meanwhile.
dns_pod_can_go() {
  local name=$1
  local others

  if new_dns_pod_is_ready; then
    return 0
  fi
  [[ $(new_dns_pods status.conditions.PodScheduled.reason) == Unschedulable ]] || return 1
  others=$(dns_pods status.conditions.Ready.status | without_lines "$name True") || return 1
  [[ $others == *' True'* ]]
}

new_dns_pod_is_ready() {
  local ready

  if ! ready=$(new_dns_pods status.conditions.Ready.status); then
    api_has_failed 'the DNS pods'
    return 1
  elif [[ $ready == *True* ]]; then
    return 0
  elif [[ -z $ready ]]; then
    problem pod-not-created 'no new DNS pod exists. An admission webhook or a quota may reject it'
    hint 'See why: kubectl get events -n kube-system --field-selector reason=FailedCreate'
  else
    problem pod-not-ready 'the new DNS pod is not ready'
    hint 'See why: kubectl describe pod -n kube-system -l k8s-app=kube-dns'
  fi
  explain_with describe_latest_warning kube-system coredns
  return 1
}

# new_dns_pods FIELD
# Prints the field of each pod that was created after the latest one was detached.
new_dns_pods() {
  local earlier pods uid detached_hash value

  earlier=$(remembered earlier-dns-pods '')
  pods=$(dns_pods metadata.uid "metadata.labels.$DETACHED_LABEL" "$1") || return
  while read -r _ uid detached_hash value; do
    if [[ $earlier != *"$uid"* && $detached_hash == - ]]; then
      printf '%s\n' "$value"
    fi
  done <<<"$pods"
}
