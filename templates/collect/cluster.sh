# --- Facts from the API ---
# Each query prints "checked NAME" or "not-checked NAME REASON". kubectl's output may contain
# secrets, so a filter selects what is printed.

readonly ADMIN_KUBECONFIG=/etc/kubernetes/admin.conf

# kubectl keeps all pods in memory. In a larger cluster, that could harm a control plane node.
readonly MOST_NODES_FOR_ALL_PODS=500

# In all functions, TEMPORARY is a directory for kubectl's cache and error messages.

# print_cluster_facts TEMPORARY
print_cluster_facts() {
  local temporary=$1
  local version nodes daemon_sets

  if ! command -v kubectl >/dev/null; then
    not_checked api 'kubectl is not installed.'
    return 0
  elif [[ ! -f $ADMIN_KUBECONFIG ]]; then
    not_checked api "$ADMIN_KUBECONFIG does not exist."
    return 0
  fi
  # If the API is down, only this query has to time out.
  if ! version=$(kubectl_get "$temporary" 4 --raw /version) || [[ -z $version ]]; then
    not_checked api "$(kubectl_error "$temporary")"
    return 0
  fi

  nodes=$(print_nodes "$temporary")
  printf '%s\n' "$nodes"
  daemon_sets=$(print_daemon_sets "$temporary")
  printf '%s\n' "$daemon_sets"
  print_pod_ranges "$temporary" "$daemon_sets"
  print_kube_proxy "$temporary"
  print_endpoint "$temporary"
  print_cluster_info "$temporary"
  print_node_leases "$temporary"
  print_volumes "$temporary" | limit_lines volume-claim 2000
  print_pods "$temporary" "$nodes" |
    limit_lines pod-with-node-address 2000 | limit_lines claim-user 2000
}

# kubectl_get TEMPORARY SECONDS ARGUMENT...
kubectl_get() {
  local temporary=$1 seconds=$2
  local status=0

  timeout "$seconds" kubectl --kubeconfig "$ADMIN_KUBECONFIG" --cache-dir "$temporary/cache" \
    get "${@:3}" </dev/null 2>"$temporary/error" || status=$?
  if ((status == 124)); then
    printf 'Timed out after %s s waiting for the API.\n' "$seconds" >"$temporary/error"
  fi
  return "$status"
}

# kubectl_error TEMPORARY
kubectl_error() {
  local message
  # Only such lines are used, because kubectl can print whole objects after an error in a template.
  # Example: The connection to the server 192.0.2.1:6443 was refused
  local message_pattern='^(Timed out|The connection|Unable to connect|Error from server|error: You)'

  message=$(grep -m 1 -E "$message_pattern" "$1/error") || true
  printf '%s\n' "${message:-kubectl returned no result.}"
}

# query TEMPORARY NAME SECONDS AWK_FILTER ARGUMENT...
query() {
  local temporary=$1 name=$2 seconds=$3 filter=$4
  local output facts

  if ! output=$(kubectl_get "$temporary" "$seconds" "${@:5}"); then
    not_checked "$name" "$(kubectl_error "$temporary")"
  elif ! facts=$(awk -F '\t' -v OFS='\t' "$filter" <<<"$output"); then
    not_checked "$name" 'awk could not read the result.'
  else
    printf '%s\n' "$facts" | sed '/^$/d'
    print_fact checked "$name"
  fi
}

# columns JSONPATH...
# Prints kubectl's option for one line per object: NAMESPACE/NAME and these fields, between tabs.
# kubectl prints a list or a map as JSON, which has no tab and no line break.
columns() {
  local field

  printf -- '--output=jsonpath={range .items[*]}{.metadata.namespace}/{.metadata.name}'
  for field in "$@"; do
    printf '{"\\t"}%s' "{$field}"
  done
  printf '{"\\n"}{end}\n'
}

# print_nodes TEMPORARY
print_nodes() {
  local flannel='.metadata.annotations.flannel\.alpha\.coreos\.com'
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    NF >= 6 {
      role = $4 ~ /"node-role.kubernetes.io\/(control-plane|master)"/ ? "control-plane" : "worker"
      # Example: aws:///eu-west-1a/i-0123
      sub(/:.*/, "", $5)
      print "node", substr($1, 2), $2, $3, role, $5, $6
      # flannel publishes the address of a NAT if one is given, and that is not on the node.
      tunnels = ($9 == "" ? $7 : "") " " $8 " " $10
      if (($11 $12 $14) != "") tunnels = tunnels " " ($13 == "" ? $11 : "") " " $12 " " $14
      if (tunnels ~ /[^ ]/) print "tunnel", substr($1, 2), tunnels
    }'

  query "$1" nodes 30 "$filter" nodes "$(columns \
    '.status.addresses[?(@.type=="InternalIP")].address' \
    '.status.conditions[?(@.type=="Ready")].status' \
    .metadata.labels \
    .spec.providerID \
    .status.nodeInfo.operatingSystem \
    "$flannel"/{public-ip,node-public-ip,public-ip-overwrite} \
    '.metadata.annotations.projectcalico\.org/IPv4Address' \
    "$flannel"/{public-ipv6,node-public-ipv6,public-ipv6-overwrite} \
    '.metadata.annotations.projectcalico\.org/IPv6Address')"
}

# print_node_leases TEMPORARY
# Prints when each kubelet has last renewed its Lease, and this host's time for comparison.
print_node_leases() {
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='NF == 2 && sub(/.*\//, "", $1) { print "lease", $1, substr($2, 1, 19) "Z" }'

  print_fact leases-read "$(optional date -u +%FT%TZ)"
  query "$1" leases 10 "$filter" leases -n kube-node-lease "$(columns .spec.renewTime)"
}

# print_daemon_sets TEMPORARY
# Prints those of network plugins, kube-proxy and kube-vip.
print_daemon_sets() {
  local pod=.spec.template.spec
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    BEGIN {
      known = "'$PLUGIN_LABELS'"
      label_count = split(known " k8s-app=kube-proxy", labels, " ")
      # Only these flags and variables are printed with their values. Example: --iface=eth0
      flags = "^--?(iface[a-z-]*|public-ip(v6)?|proxy-mode|nodeport-addresses)(=|$)"
      variables = "^('$PLUGIN_VARIABLES'|KUBERNETES_SERVICE_HOST|(vip_)?address)$"
    }

    function known_label(n, json) {
      for (n = 1; n <= label_count; n++) {
        json = "\"" labels[n] "\""
        sub(/=/, "\":\"", json)
        if (index($4, json)) return labels[n]
      }
      return $5 ~ /kube-vip/ ? "kube-vip" : ""
    }

    function print_arguments(count, words, n) {
      count = split($6 " " $7, words, /[[]"|","|"[]]| /)
      for (n = 1; n <= count; n++) {
        if (words[n] ~ flags) {
          print "argument", $1, words[n]
        } else if (match(words[n], /^--[a-z][a-z0-9-]*/)) {
          print "argument", $1, substr(words[n], 1, RLENGTH)
        }
      }
    }

    # Examples: {"name":"IP","value":"autodetect"} and {"name":"IP","valueFrom":...}
    function print_variables(count, items, n, parts) {
      count = split($8, items, /(^| )[{]"name":"/)
      for (n = 2; n <= count; n++) {
        split(items[n], parts, "\"")
        if (parts[1] ~ variables) {
          print "variable", $1, parts[1], parts[3] == "valueFrom" ? "..." : parts[5]
        }
      }
    }

    NF == 8 && $2 > 0 && $3 == "true" && known_label() != "" {
      print "daemonset", $1, known_label()
      count = split($5, images, " ")
      for (i = 1; i <= count; i++) print "image", $1, images[i]
      print_arguments()
      print_variables()
    }'

  query "$1" daemonsets 15 "$filter" daemonsets --all-namespaces "$(columns \
    .status.desiredNumberScheduled \
    "$pod.hostNetwork" \
    .spec.template.metadata.labels \
    "$pod.containers[*].image" \
    "$pod.containers[*].command" \
    "$pod.containers[*].args" \
    "$pod.containers[*].env[*]")"
}

# print_pod_ranges TEMPORARY DAEMON_SET_FACTS
# Prints the pools and the allocated blocks of a network plugin that has its own.
print_pod_ranges() {
  local temporary=$1 daemon_set_facts=$2
  local label kind resource selector paths
  local -a json_paths
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    {
      # Examples: 10.0.0.0/8 and ["10.0.1.0/24","fd00::/120"]
      count = split($0, words, /[][", \t]+/)
      for (n = 2; n <= count; n++) if (words[n] ~ /^[0-9A-Fa-f.:]+\/[0-9]+$/) print fact, words[n]
    }'

  while read -r label kind resource selector paths; do
    if [[ $daemon_set_facts == *$'\t'"$label"$'\n'* ]]; then
      read -ra json_paths <<<"$paths"
      query "$temporary" "pod-${kind}s" 30 "BEGIN { fact = \"pod-$kind\" } $filter" \
        "$resource" --all-namespaces "$selector" "$(columns "${json_paths[@]}")"
    fi
  done <<<"$PLUGIN_RANGE_QUERIES"
}

# print_kube_proxy TEMPORARY
print_kube_proxy() {
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    { gsub(/["\047]/, "") }
    /^[A-Za-z]/ { in_list = sub(/^nodePortAddresses:/, "") }
    # Examples: "- 192.0.2.0/24" and "[primary]"
    in_list {
      sub(/#.*/, "")
      count = split($0, words, /[][, ]+/)
      for (n = 1; n <= count; n++) {
        if (words[n] ~ /^(primary|[0-9A-Fa-f.:]+\/[0-9]+)$/) print "node-port-address", words[n]
      }
    }
    /^mode: *[a-z]/ { split($0, words, /[: ]+/); print "kube-proxy-mode", words[2] }
    # Example: server: https://user:password@192.0.2.1:6443/path
    sub(/^ *server: *https:\/\/([^\/@]*@)?/, "") {
      sub(/[\/ ].*/, "")
      print "kube-proxy-server", "https://" $0
    }'

  query "$1" kube-proxy 10 "$filter" configmap kube-proxy -n kube-system --ignore-not-found \
    '--output=jsonpath={.data.config\.conf}{"\n"}{.data.kubeconfig\.conf}'
}

# print_endpoint TEMPORARY
print_endpoint() {
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='sub(/^controlPlaneEndpoint: */, "") { gsub(/["\047]/, ""); print "endpoint", $0 }'

  query "$1" kubeadm-config 10 "$filter" configmap kubeadm-config -n kube-system \
    --ignore-not-found '--output=jsonpath={.data.ClusterConfiguration}'
}

# print_cluster_info TEMPORARY
print_cluster_info() {
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    sub(/^ *server: *["\047]?https:\/\/([^\/@]*@)?/, "") {
      sub(/[\/ "\047].*/, "")
      print "cluster-info-server", "https://" $0
    }'

  query "$1" cluster-info 10 "$filter" configmap cluster-info -n kube-public --ignore-not-found \
    '--output=jsonpath={.data.kubeconfig}'
}

# print_pods TEMPORARY NODE_FACTS
# Prints the pods that cannot follow a change of their node's address, and the users of each claim.
print_pods() {
  local temporary=$1 node_facts=$2
  local node_count
  local name=pods
  local fields='env[*].valueFrom.fieldRef.fieldPath'
  local -a options=(-A '--field-selector=status.phase!=Succeeded,status.phase!=Failed')
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='
    NF < 6 || $2 == "" { next }
    {
      on_host = $3 == "true"
      split($1, pod, "/")
      user = split($7, kinds, " ") && split($11, owners, " ") ? kinds[1] "/" owners[1] : ""
      # The name of a ReplicaSet changes with each rollout, and would change the digest.
      if ($12 != "" && sub(/^ReplicaSet/, "Deployment", user)) sub(/-[^-]*$/, "", user)
      # The claim of an ephemeral volume is named POD-VOLUME.
      for (n = split($13, volumes, " "); n > 0; n--) $10 = $10 " " pod[2] "-" volumes[n]
      for (n = split($10, claims, " "); n > 0; n--) {
        fact = "claim-user" OFS pod[1] "/" claims[n] OFS (user == "" ? "Pod/" pod[2] : user)
        if (!seen[fact]++) print fact
      }
    }
    # The change restarts the speakers of MetalLB itself.
    on_host && $7 == "DaemonSet" && ($8 == "speaker" || $9 == "speaker") { next }
    ($5 $6) ~ /status.hostIP/ || (on_host && ($5 $6) ~ /status.podIP/) {
      print "pod-with-node-address", $1, $2
    }
    on_host && $4 ~ /^rook-ceph-(mon|osd)$/ { print "rook-on-host-network", $1, $2 }
    $4 == "ovn-central" { print "ovn-central", $1, $2 }'

  # If the Nodes could not be read, the count is 0 and the cluster may have any size.
  node_count=$(awk '$1 == "node" { count++ } END { print count + 0 }' <<<"$node_facts")
  if ((node_count == 0 || node_count > MOST_NODES_FOR_ALL_PODS)); then
    not_checked pods "The number of Nodes is unknown, or more than $MOST_NODES_FOR_ALL_PODS."
    name='labelled-pods'
    options+=('--selector=app in (rook-ceph-mon,rook-ceph-osd,ovn-central)')
  fi
  query "$temporary" "$name" 30 "$filter" pods "${options[@]}" "$(columns \
    .spec.nodeName \
    .spec.hostNetwork \
    .metadata.labels.app \
    ".spec.containers[*].$fields" \
    ".spec.initContainers[?(@.restartPolicy==\"Always\")].$fields" \
    '.metadata.ownerReferences[*].kind' \
    .metadata.labels.component \
    '.metadata.labels.app\.kubernetes\.io/component' \
    '.spec.volumes[*].persistentVolumeClaim.claimName' \
    '.metadata.ownerReferences[*].name' \
    .metadata.labels.pod-template-hash \
    '.spec.volumes[?(@.ephemeral)].name')"
}

# print_volumes TEMPORARY
print_volumes() {
  # shellcheck disable=SC2016 # These are awk variables.
  local filter='$3 != "" { print "volume-claim", substr($1, 2), $2 "/" $3 }'

  query "$1" volumes 10 "$filter" persistentvolumes \
    "$(columns .spec.claimRef.namespace .spec.claimRef.name)"
}
