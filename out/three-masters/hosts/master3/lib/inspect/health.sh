# shellcheck shell=bash
# Checks that a node, or the whole cluster, works as well as it did before the change.
#
# A fault is one line of "ID TEXT". preflight saves the faults that it finds, and later phases
# only warn about those.

# What read_faults has found.
current_faults=''

# The IDs of the faults that the operator has accepted, and that this run has reported.
accepted_faults=' '

# save_baseline node|cluster
# A later run of preflight must not excuse a fault that this change has caused.
save_baseline() {
  local scope=$1
  local first_ids lasting=''

  if ! is_changing || { has_baseline "$scope" && [[ $completed_before != ' preflight ' ]]; }; then
    return 0
  fi
  if [[ $scope == cluster ]]; then
    save_workloads
    show_unavailable_workloads
  fi
  require 3 read_faults "$scope"
  # A fault counts only if it shows twice.
  if [[ -n $current_faults ]]; then
    first_ids=$(cut -d ' ' -f 1 <<<"$current_faults")
    sleep 2
    require 3 read_faults "$scope"
    lasting=$(
      awk 'NR == FNR { seen[$1] = 1; next } $1 in seen' <(echo "$first_ids") - <<<"$current_faults"
    )
  fi
  write_state_file "$STATE/$scope-faults" "$lasting"$'\n'
  warn_about_old_faults "$scope"
}

# read_faults node|cluster
# Fails if the API cannot be read. Neither the baseline nor the operator can excuse that.
read_faults() {
  local scope=$1

  if ! current_faults=$(find_faults "$scope" | sort); then
    api_has_failed "the state of the $scope"
    return 1
  fi
}

# has_baseline node|cluster
has_baseline() {
  [[ -e $STATE/$1-faults ]]
}

find_faults() {
  case $1 in
    node) node_faults ;;
    cluster) cluster_faults ;;
  esac
}

warn_about_old_faults() {
  local id text

  while read -r id text; do
    if [[ -n $id ]]; then
      note "WARNING: not checked, because it failed before the change: $text [$id]"
    fi
  done < <(cat "$STATE/$1-faults" 2>/dev/null)
}

wait_for_working_node() {
  wait_for 120 'the Node is Ready, and reaches Services and other nodes' has_no_new_fault node
}

# The verdict at the end of a move or a rollback.
wait_for_working_cluster() {
  wait_for 180 "$(describe_verdict)" has_no_new_fault cluster
  warn_about_old_faults cluster
  warn_about_unavailable_workloads
}

# The verdict while all old addresses still work. One host is enough.
require_cluster_as_before() {
  local failed_before=$failed_checks

  if [[ $HOST != "$(first_control_plane_node)" ]]; then
    return 0
  fi
  heading 'Compare the cluster with its baseline, and allow it 60 s to recover'
  require_within 60 has_no_new_fault cluster
  if ((failed_checks == failed_before)); then
    note "ok: $(describe_verdict)"
  fi
}

describe_verdict() {
  local subjects='Nodes, kubelets, the pod network, ready pods, APIServices'

  if [[ -n $(due_application_checks) ]]; then
    subjects+=", the mapping's checks"
  fi
  echo "$subjects and Service endpoints show no new fault, apart from any warnings"
}

# has_no_new_fault node|cluster
has_no_new_fault() {
  local scope=$1
  local known id text
  local new='' override=''
  local -a ids=()

  if [[ $scope == cluster && $RECOVERS == no ]] && ! has_baseline cluster; then
    problem not-checked "$HOST has no baseline with which to compare the cluster"
    hint 'Run first: bash runbook.sh apply preflight'
    return 1
  fi
  read_faults "$scope" || return 1
  known=" $(cut -d ' ' -f 1 "$STATE/$scope-faults" 2>/dev/null | paste -sd ' ') " || true
  while read -r id text; do
    if [[ -z $id || $known$accepted_faults == *" $id "* ]]; then
      continue
    fi
    if can_be_accepted "$id"; then
      if is_allowed "$id"; then
        blocking_reference "$id" "$text"
        accepted_faults+="$id "
        continue
      fi
      text+=" (ID $id)"
      override=' To accept one fault, add --allow-reference ID to the command.'
    fi
    new+=${new:+; }$text
    ids+=("$id")
  done <<<"$current_faults"

  if [[ -n $new ]]; then
    problem "$scope-not-working" "$new"
    hint "$(advice_for_faults "${ids[@]}")$override"
    if [[ $VERB:$scope == undo:cluster ]]; then
      problem_hint+=' If you have changed an address manually, change it back.'
    fi
    return 1
  fi
}

# can_be_accepted ID
# A Node or a network that does not work cannot be accepted. --without leaves out a lost node.
# A "path" may not have existed in the baseline, so a firewall may drop only its test.
can_be_accepted() {
  contains_word "${1%%:*}" deployment statefulset daemonset apiservice service kubelet check path
}

# advice_for_faults ID...
advice_for_faults() {
  local id

  for id in "$@"; do
    case ${id%%:*} in
      deployment | statefulset | daemonset | service)
        echo 'See why pods are not ready with kubectl describe and kubectl logs. An application' \
          'may have an address in a Secret or a volume, or its server may reject the node.'
        ;;
      apiservice)
        echo 'For an APIService, see: kubectl describe apiservice NAME.'
        ;;
      kubelet)
        echo "kubectl logs and exec need the path to kubelet. Check port $KUBELET_PORT in the" \
          "firewalls, kubelet's serving certificate, and no_proxy of kube-apiserver."
        ;;
      check)
        echo 'For a URL, check its DNS record, the firewalls, and where its server listens.'
        ;;
      *)
        echo 'Check kubelet, kube-proxy and the network plugin on the nodes concerned, and that' \
          "the firewalls allow the plugin's traffic between the new addresses."
        ;;
    esac
  done | awk '!seen[$0]++' | paste -sd ' '
}

# Up to Kubernetes 1.34, a restart of kubelet makes pods with a readiness probe NotReady for some
# seconds. On a new kubeadm cluster, both pods of CoreDNS are on the first node.
warn_about_services_on_one_node() {
  local services

  services=$(
    api_table admin_api /apis/discovery.k8s.io/v1/endpointslices \
      metadata.namespace metadata.labels.kubernetes.io/service-name endpoints.nodeName |
      awk '
        $3 != "-" {
          service = $1 "/" $2
          split($3, nodes, ",")
          for (i in nodes) if (!seen[service, nodes[i]]++) count[service]++
        }
        END { for (service in count) if (count[service] == 1) print service }
      ' | sort | awk 'NR <= 20 { print } NR == 21 { print "and more" }' | paste -sd ' '
  ) || note 'WARNING: the Services with all their pods on one node are unknown. [not-checked]'
  if [[ -n $services ]]; then
    note 'WARNING: these Services have all their pods on one node, and may pause for some seconds' \
      "when its kubelet restarts: $services [service-on-one-node]"
  fi
}

# ---------------------------------------------------------------------------------------- one node

node_faults() {
  local ready

  ready=$(own_node status.conditions.Ready.status) || return
  if [[ $ready != True ]]; then
    echo "node-not-ready the Node $(node_name) is not Ready"
  fi
  if [[ -z $(query api_connections_of kubelet) ]]; then
    echo 'kubelet-not-connected kubelet has no connection to the API'
  fi
  if [[ -n $SERVICE_ADDRESS ]]; then
    test_service default/kubernetes "$SERVICE_ADDRESS" 443
  fi
  run_hooks faults
  endpoint_chain_faults
}

# test_service NAME ADDRESS PORT
test_service() {
  if [[ $(port_state "$2" "$3") != open ]]; then
    echo "cluster-ip:$1 the Service $1 does not answer on $2"
  fi
}

# ------------------------------------------------------------------------------- the whole cluster

cluster_faults() {
  node_object_faults || return
  kubelet_faults || return
  pod_network_faults || return
  run_hooks object_faults
  service_faults || return
  # In a cut-over, the applications' objects are rewritten only after this phase.
  if [[ $PHASE != restore-webhooks ]]; then
    application_faults || return
  fi
  if [[ $RECOVERS == yes || $PHASE == restore-webhooks ]]; then
    node_agent_faults
  elif [[ $VERB:$PHASE != apply:preflight ]]; then
    # Workloads are counted in the baseline, so that one missing pod does not excuse all others.
    workload_faults
  fi
}

node_object_faults() {
  local nodes leases name ready

  nodes=$(api_table admin_api /api/v1/nodes metadata.name status.conditions.Ready.status) || return
  leases=$(api_table admin_api "$LEASES/kube-node-lease/leases" metadata.name spec.renewTime) ||
    return
  # A Node stays Ready for a while after its kubelet is cut off, but its Lease ages.
  leases=" $(older_than 20 <<<"$leases" | cut -d ' ' -f 1 | paste -sd ' ') "

  while read -r name ready; do
    if ! is_left_out "$name" && [[ $ready != True || $leases == *" $name "* ]]; then
      echo "node:$name the Node $name is not Ready, or does not renew its Lease"
    fi
  done <<<"$nodes"
}

# kubectl logs and exec use this path. It is tested from this host's API server.
kubelet_faults() {
  local address

  address=$(ready_api_address) || return
  api_table admin_api /api/v1/nodes metadata.name |
    awk -v address="$address" '{ print address, $1 }' | for_each_line test_kubelet
}

# test_kubelet API_ADDRESS NODE
test_kubelet() {
  local address=$1 node=$2

  if is_left_out "$node"; then
    return 0
  fi
  open_request_log
  if ! api_get "$address" "/api/v1/nodes/$node/proxy/healthz" >/dev/null; then
    echo "kubelet:$node the API server on $HOST does not reach kubelet on $node$(request_error)"
  fi
}

# A recovery requires only the DaemonSets on the host's network, such as kube-proxy and the network
# plugin. A lost node takes one pod from each.
node_agent_faults() {
  api_table admin_api /apis/apps/v1/daemonsets \
    metadata.namespace metadata.name status.numberUnavailable spec.template.spec.hostNetwork |
    awk -v lost="${#left_out_hosts[@]}" '
      $4 == "true" && $3 + 0 > lost {
        print "daemonset:" $1 "/" $2, $3, "pods of", $1 "/" $2, "are not available"
      }
    '
}

# Tries up to three pods of each node. A NetworkPolicy can block all of them: then the fault is in
# the baseline, and that node is reported as not checked.
pod_network_faults() {
  api_table admin_api '/api/v1/pods?fieldSelector=status.phase%3DRunning' \
    spec.nodeName spec.hostNetwork metadata.deletionTimestamp status.podIP |
    awk '
      $2 == "-" && $3 == "-" && $4 != "-" && ++count[$1] <= 3 { pods[$1] = pods[$1] " " $4 }
      END { for (node in pods) print node pods[node] }
    ' | for_each_line test_pods_of
}

# test_pods_of NODE ADDRESS...
# Nothing listens on port 1, so the pod's kernel refuses the connection and no program sees it.
test_pods_of() {
  local node=$1
  local address

  for address in "${@:2}"; do
    if is_left_out "$node" || answers "$address" 1; then
      return 0
    fi
  done
  echo "pods:$node no pod on $node answers $HOST"
}

# Other Services are left alone: a database may count a connection without a login as an attack.
service_faults() {
  api_table admin_api '/api/v1/namespaces/kube-system/services?labelSelector=k8s-app%3Dkube-dns' \
    metadata.name spec.clusterIP |
    awk '$2 != "None" { print "kube-system/" $1, $2, 53 }' | for_each_line test_service
}

# A node that the mapping does not list would keep using the old addresses, and be cut off.
require_all_nodes_in_change() {
  local nodes name addresses address
  local unlisted=''

  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address); then
    api_has_failed 'the Nodes'
    refuse 3
    return 0
  fi
  while read -r name addresses; do
    # A member's name can differ from that of its Node.
    for address in ${addresses//,/ }; do
      if contains_word "$address" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
        continue 2
      fi
    done
    if ! contains_word "$name" "${NODES[@]}"; then
      unlisted+=" $name"
    fi
  done <<<"$nodes"

  for name in $unlisted; do
    blocking_reference "node:$name" "the Node $name is not in the mapping, so nothing switches it"
  done
  refuse_blocking_references 'Add these Nodes to the mapping, then collect and render again.'
}
