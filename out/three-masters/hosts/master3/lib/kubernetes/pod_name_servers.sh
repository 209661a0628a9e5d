# shellcheck shell=bash
# The pods of this node that copied its resolv.conf when they were created.
#
# Only the node can read a pod's copy, and only a member can replace a pod safely. So the node marks
# each stale pod of the cluster's DNS with an annotation, and cluster_dns.sh replaces it.

readonly STALE_DNS_MARK=etcd-renumber/stale-resolv-conf

# It also removes the mark from a pod whose copy is right again, as after an undo.
mark_stale_dns_pods() {
  local pods role namespace name mark state patch

  if ! pods=$(with_retries pods_with_resolv_conf); then
    api_has_failed 'the pods of this node'
    refuse 5
  fi
  while read -r role namespace name mark state _; do
    case $role:$state:$mark in
      dns:stale:-) mark='"true"' ;;
      dns:current:true) mark=null ;;
      *) continue ;;
    esac
    # kubelet may annotate its pods only through their status.
    patch="{\"metadata\":{\"annotations\":{\"$STALE_DNS_MARK\":$mark}}}"
    run node_api PATCH "/api/v1/namespaces/$namespace/pods/$name/status" "$patch"
  done <<<"$pods"
}

# Only the operator knows whether such a pod resolves names, and when it may restart.
show_other_stale_pods() {
  local pods role namespace name state servers

  if ! pods=$(with_retries pods_with_resolv_conf); then
    api_has_failed 'the pods of this node'
    show_warning
  fi
  while read -r role namespace name _ state servers; do
    if [[ $role:$state == other:stale ]]; then
      note "The pod $namespace/$name keeps the name servers $servers until it is created again." \
        '[pod-keeps-name-server]'
    fi
  done <<<"$pods"
}

# Refuses if this host, or a DNS pod on it, uses a name server that the mapping replaces.
require_new_name_servers() {
  local pods role name servers

  if ! pods=$(with_retries pods_with_resolv_conf); then
    api_has_failed 'the pods of this node'
    refuse 3
  fi
  while read -r role _ name _ _ servers; do
    if [[ $role == dns ]]; then
      # shellcheck disable=SC2086 # One address per word.
      find_old_name_servers "the pod $name" $servers
    fi
  done <<<"$pods"
  require_new_name_servers_on_host
}

# This is all that applies to a host that is not a Kubernetes node.
require_new_name_servers_on_host() {
  # shellcheck disable=SC2046 # One address per word.
  find_old_name_servers 'this host' $(active_name_servers)
  refuse_blocking_references 'Replace it as "Name servers" in RUNBOOK.md describes.'
}

# Prints "dns|other NAMESPACE NAME MARK stale|current SERVER..." for each such pod that is running.
pods_with_resolv_conf() {
  local pods of_node namespace name uid deleted app mark static_uid policy on_host added
  local role state servers

  pods=$(own_pods '' metadata.{namespace,name,uid,deletionTimestamp,labels.k8s-app} \
    metadata.annotations.{"$STALE_DNS_MARK",kubernetes.io/config.hash} \
    spec.{dnsPolicy,hostNetwork,dnsConfig.nameservers}) || return
  of_node=$(name_servers_in "$(kubelet_resolv_conf)")

  while read -r namespace name uid deleted app mark static_uid policy on_host added; do
    if [[ $deleted != - || ($policy != Default && $policy:$on_host != ClusterFirst:true) ]]; then
      continue
    fi
    if [[ $static_uid != - ]]; then
      uid=$static_uid
    fi
    servers=$(name_servers_of_pod "$uid")
    role=other
    if [[ $namespace == kube-system && $app == kube-dns ]]; then
      role=dns
    fi
    state=current
    if [[ -n $of_node && $servers != "$(name_servers_for_new_pod "$of_node" "$added")" ]]; then
      state=stale
    fi
    if [[ -n $servers ]]; then
      printf '%s\n' "$role $namespace $name $mark $state $servers"
    fi
  done <<<"$pods"
}

# name_servers_for_new_pod NODE_SERVERS DNS_CONFIG_SERVERS
# kubelet keeps the first three.
name_servers_for_new_pod() {
  printf '%s\n' "$1" "${2//,/$'\n'}" |
    awk '$1 != "-" && !seen[$1]++ && ++count <= 3' |
    sort | paste -sd ' '
}

# name_servers_of_pod UID
# Reads the file through one of the pod's processes, which works with any container runtime.
name_servers_of_pod() {
  local uid=$1
  local pid servers

  for pid in $(processes_of_pod "$uid" | cut -d ' ' -f 1); do
    servers=$(name_servers_in "/proc/$pid/root/etc/resolv.conf" | sort | paste -sd ' ')
    if [[ -n $servers ]]; then
      printf '%s\n' "$servers"
      return 0
    fi
  done
}
