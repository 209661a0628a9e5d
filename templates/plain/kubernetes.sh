# ============================================================ Kubernetes
other_apis_are_ready() {
  local at
  [[ -n $(pids_of etcd) ]] || others_are_majority || return 0 # they wait for the etcd of this host
  why="not ready, as seen from here, on port $API_PORT: $(for at in $answering; do [[ $(api "$at" /readyz) == ok ]] || printf '%s ' "$at"; done)"
  [[ $why == *': ' ]]
}
#: endpoint
old_endpoint_answers() { why="no API answers on ${ENDPOINT% *}, port $API_PORT, which kubelet would call" && [[ $(api "${ENDPOINT% *}" /readyz) == ok ]]; }
calls_no_other_member() { # whoever calls another member's old address is cut off when that goes.
  local olds && olds=$(printf '%s\n' "${MEMBERS[@]}" | awk -v host="$HOST" '$1 != host && $2 != $3 { print "https://" ($2 ~ /:/ ? "[" $2 "]" : $2) ":" }')
  #: endpoint
  olds=$(grep -vF "https://$(in_brackets "${ENDPOINT% *}"):" <<<"$olds" || true)
  why="another member's old address is called: $([[ -z $olds ]] || grep -F "$olds" "$KUBERNETES"/*.conf)"
  [[ $why == *': ' ]]
}

renewed='' NODE=$HOST # the Leases as they were at the first look
#: unit
NODE=$(openssl x509 -noout -subject -in /var/lib/kubelet/pki/kubelet-client-current.pem | sed 's/.*system:node://')
renewals() { # ADDRESS: NAME TIME of each Lease that somebody on this host, or the leader, renews every 2 to 10 s.
  local lease
  for lease in kube-system/leases/kube-controller-manager kube-system/leases/kube-scheduler "kube-node-lease/leases/$NODE"; do
    api "$1" "/apis/coordination.k8s.io/v1/namespaces/$lease" | sed -nE "s#.*\"renewTime\":\"([^\"]*)\".*#$lease \1#p"
  done
}
older_than() { # SECONDS: of such lines, by the clock of this host: where it differs from another one, that Lease needs a second look.
  local lease at
  while read -r lease at && [[ -n $at ]]; do (($(date +%s) - $(date -d "$at" +%s) < $1)) || printf '%s %s\n' "$lease" "$at"; done
}
all_is_well() { members_are_well all && kubernetes_works_on "$@"; }
# kubernetes_works_on ADDRESS FORMER -- health on 127.0.0.1 stays green where controller-manager and scheduler are cut off: so the Leases
# and the connections are asked. A load balancer keeps its connections to FORMER until it is told.
kubernetes_works_on() {
  local now stale calls
  why="kube-apiserver is not ready on $1, port $API_PORT: crictl ps -a; crictl logs ID"
  [[ $(api "$1" /readyz) == ok ]] || return 1
  why="the Service kubernetes does not lead to $1, or still to $2"
  now=$(api "$1" /api/v1/namespaces/default/endpoints/kubernetes)
  [[ $now == *"\"$1\""* && $now != *"\"$2\""* ]] || return 1
  now=$(renewals "$1") renewed=${renewed:-$(older_than 15 <<<"$now")}
  stale=$(grep -Fx "$renewed" <<<"$now" || true)
  why="not renewed since: ${stale:-the Lease of Node $NODE, which is missing}. Does the load balancer lead to the new addresses?"
  [[ -z $stale && $now == *kube-node-lease* ]] || return 1
  calls=$(ss -Htnp state established "( dport = :$API_PORT and dst $(in_brackets "$2") ) or ( src $(in_brackets "$2") and ( sport = :$PEER_PORT or dport = :$PEER_PORT ) )") || return 1
  why="still connected with $2: $calls"
  [[ ! $calls =~ \"(kubelet|kube-controller|kube-scheduler|etcd)\" ]] || return 1
  calls=$(ss -Htnp state established)
  why='kube-controller-manager or kube-scheduler of this host has no connection with an API: crictl ps -a; crictl logs ID'
  [[ $calls != *'"kubelet"'* || ($calls == *'"kube-controller"'* && $calls == *'"kube-scheduler"'*) ]]
}
# pods_report ADDRESS -- or the API does not say what they report.
pods_report() { [[ $(api "$NEW" "/api/v1/pods?fieldSelector=spec.nodeName%3D$NODE") =~ ^$|\"podIP\":\"$1\" ]]; }
node_left() { # ADDRESS: it need not have the new one: kubelet may report an address of another network.
  local node
  node=$(api "$NEW" "/api/v1/nodes/$NODE")
  why="Node $NODE still reports $1, or cannot be read: does the host name resolve to it, in /etc/hosts or DNS?"
  [[ -n $node && $node != *"\"address\":\"$1\""* ]]
}
