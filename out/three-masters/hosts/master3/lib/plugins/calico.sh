# shellcheck shell=bash
# Calico in a move of the whole cluster, installed from a manifest or by the Tigera operator.
#
# By default Calico takes the first address of an interface, which is the old one until that is
# gone. So it is set to take the Node's address, and keeps that method after the change.
# Felix drops tunnel packets unless they come from a node's registered address. So both addresses
# of each node are in its externalNodesList during the change.

readonly CALICO_NODE_METHOD=kubernetes-internal-ip
readonly CALICO_LABEL=k8s-app=calico-node

register_hook published_annotation calico_address_annotation
register_hook configured_annotations calico_address_annotation

# What read_calico has found. The group is that of Calico's resources in the API.
calico_namespace='' calico_group='' calico_version=''
# The values of calico-node's variables IP and IP_AUTODETECTION_METHOD, or those for IPv6.
calico_ip='' calico_method='' calico_method_source=''

# calico_widen manifest|operator
calico_widen() {
  require_switchable_calico
  set_calico_tunnel_sources both
  make_calico_follow_nodes "$1"
}

# calico_undo_widen manifest|operator
calico_undo_widen() {
  restore_calico_method "$1"
  set_calico_tunnel_sources registered
}

calico_narrow() {
  set_calico_tunnel_sources registered
}

calico_undo_narrow() {
  set_calico_tunnel_sources both
}

calico_require_settings() {
  require 3 read_calico
}

# calico_check_cluster manifest|operator
calico_check_cluster() {
  local installer=$1

  calico_require_settings
  require_admitted calico_update_is_admitted "felixconfigurations.$calico_group" default
  if [[ $calico_ip != autodetect || $calico_method == "$CALICO_NODE_METHOD" ]]; then
    return 0
  fi
  if [[ $installer == operator ]]; then
    require_admitted calico_update_is_admitted installations.operator.tigera.io default
  else
    require_admitted calico_update_is_admitted daemonset calico-node
  fi
  require_admitted pods_are_replaceable "$calico_namespace" "$CALICO_LABEL"
}

# calico_update_is_admitted KIND NAME
calico_update_is_admitted() {
  kubectl_is_admitted "$ADMISSION_SECONDS" "an update of $1/$2" \
    patch "$@" --namespace="$calico_namespace" --type=merge '--patch={}'
}

read_calico() {
  local -a daemonsets=(daemonsets --all-namespaces --field-selector=metadata.name=calico-node)

  if ! calico_namespace=$(kubectl_get 'jsonpath={.items[*].metadata.namespace}' \
    "${daemonsets[@]}"); then
    kubectl_has_failed "${daemonsets[@]}"
    return 1
  elif [[ -z $calico_namespace || $calico_namespace == *' '* ]]; then
    problem calico-not-found "expected one DaemonSet calico-node, found: ${calico_namespace:-none}"
    hint 'If the network plugin has changed, collect and render again.'
    return 1
  fi
  read_calico_variables || return 1
  # The first group works even while Calico's own API server is down.
  for calico_group in crd.projectcalico.org projectcalico.org; do
    if calico_version=$(kubectl_get 'jsonpath={.spec.calicoVersion}' \
      "clusterinformations.$calico_group" default); then
      return 0
    fi
  done
  kubectl_has_failed clusterinformations.crd.projectcalico.org default
  problem_hint+='. Calico with its data in etcd is not supported.'
  return 1
}

read_calico_variables() {
  local variables='.spec.template.spec.containers[?(@.name=="calico-node")].env'
  local ip method values

  ip="${variables}[?(@.name==\"$(calico_ip_variable)\")]"
  method="${variables}[?(@.name==\"$(calico_ip_variable)_AUTODETECTION_METHOD\")]"
  if ! values=$(kubectl_get "jsonpath={$ip.value};{$method.valueFrom};{$method.value}" \
    daemonset calico-node --namespace="$calico_namespace"); then
    kubectl_has_failed daemonset calico-node --namespace="$calico_namespace"
    return 1
  fi
  IFS=';' read -r calico_ip calico_method_source calico_method <<<"$values"
}

calico_address_annotation() {
  printf 'projectcalico.org/IPv%sAddress\n' "$FAMILY"
}

calico_ip_variable() {
  if [[ $FAMILY == 6 ]]; then
    echo IP6
  else
    echo IP
  fi
}

# ---------------------------------------------------------------------------- the detection method

# Set by require_switchable_calico.
calico_needs_node_method=no

# Without autodetection, Calico keeps the address that calico_switch writes or takes its pod's.
require_switchable_calico() {
  local nodes

  calico_require_settings
  if [[ $calico_ip != autodetect || $calico_method == "$CALICO_NODE_METHOD" ]]; then
    return 0
  fi
  if ! nodes=$(api_table admin_api /api/v1/nodes metadata.name \
    status.addresses.InternalIP.address "metadata.annotations.$(calico_address_annotation)"); then
    api_has_failed 'the Nodes'
    refuse 3
  # Calico may use another network, which this change does not touch.
  elif mentions "$(cut -d ' ' -f 3 <<<"$nodes")" "$(addresses_left new)"; then
    calico_needs_node_method=yes
    require_calico_on_node_addresses "$nodes"
    require_changeable_calico_method
    require 3 is_rolled_out "$calico_namespace" calico-node
  fi
}

# require_calico_on_node_addresses LINES
# Each line is "NODE INTERNAL_ADDRESSES CALICO_CIDR". The new method must not move any node yet.
require_calico_on_node_addresses() {
  local name addresses calico

  while read -r name addresses calico; do
    if [[ $calico != - && ,$addresses, != *",${calico%/*},"* ]]; then
      problem calico-address-differs "Calico uses $calico on $name, but the Node has $addresses"
      hint "Calico can only follow the Node's address. Give both the same address first."
      refuse 3
    fi
  done <<<"$1"
}

require_changeable_calico_method() {
  # Matches v3.21.6, v3.22.3 and v3.23.1. They lack the method, or take the subnet's own address.
  local too_old='^v3[.](1?[0-9][.]|2[01][.]|22[.][0-3]([^0-9]|$)|23[.][01]([^0-9]|$))'

  if [[ $calico_version =~ $too_old ]]; then
    problem calico-too-old "Calico $calico_version cannot follow the Node's address"
    hint 'Upgrade Calico to 3.23.2 or later.'
    refuse 3
  elif [[ -n $calico_method_source ]]; then
    problem calico-method-indirect "calico-node takes its detection method from another object"
    hint "Set it to $CALICO_NODE_METHOD there, and restart calico-node."
    refuse 3
  fi
}

# make_calico_follow_nodes manifest|operator
make_calico_follow_nodes() {
  local installer=$1

  if [[ $calico_needs_node_method == yes ]]; then
    heading "Make Calico use each Node's address. Its pods restart one by one."
    note "This setting stays. Also make it in the files from which you install Calico."
    save_calico_method "$installer"
    set_calico_method "$installer" "$CALICO_NODE_METHOD" '{"kubernetes":"NodeInternalIP"}'
  fi
  if is_remembered calico-method; then
    wait_for_calico_method "$CALICO_NODE_METHOD"
  fi
}

# restore_calico_method manifest|operator
restore_calico_method() {
  local installer=$1
  local method

  if ! is_remembered calico-method; then
    return 0
  fi
  method=$(remembered calico-method '')
  if [[ $calico_method != "$method" || $installer == operator ]]; then
    heading "Restore Calico's detection method. Its pods restart one by one."
    set_calico_method "$installer" "$method" "$(remembered calico-installation '')"
  fi
  wait_for_calico_method "$method"
  forget calico-method
}

# save_calico_method manifest|operator
# A run that was killed may have changed the Installation already, so the first note stays.
save_calico_method() {
  local installer=$1
  local setting=''

  if is_remembered calico-method; then
    return 0
  fi
  if [[ $installer == operator ]] &&
    ! setting=$(kubectl_get "jsonpath={.spec.calicoNetwork.nodeAddressAutodetectionV$FAMILY}" \
      installations.operator.tigera.io default); then
    kubectl_has_failed installations.operator.tigera.io default
    refuse 3
  fi
  remember calico-installation "$setting"
  remember calico-method "$calico_method"
}

# set_calico_method manifest|operator VARIABLE_VALUE INSTALLATION_JSON
# An empty value removes the setting. The operator would revert an edit of the DaemonSet.
set_calico_method() {
  local installer=$1 method=$2 json=$3
  local path=/spec/calicoNetwork/nodeAddressAutodetectionV$FAMILY
  local variable

  # The rollout deletes each pod before it creates the new one.
  require 5 new_pod_is_admitted "$calico_namespace" calico-node
  if [[ $installer == operator ]]; then
    run kubectl "${ADMIN_OPTIONS[@]}" patch installations.operator.tigera.io default --type=json \
      "--patch=[{\"op\":\"add\",\"path\":\"$path\",\"value\":${json:-null}}]"
    return 0
  fi
  variable=$(calico_ip_variable)_AUTODETECTION_METHOD
  if [[ -n $method ]]; then
    variable+="=$method"
  else
    variable+=-
  fi
  run kubectl "${ADMIN_OPTIONS[@]}" set env daemonset/calico-node \
    --namespace="$calico_namespace" --containers=calico-node "$variable"
}

wait_for_calico_method() {
  wait_for 120 'calico-node has its detection method' calico_has_method "$1"
  roll_out "$calico_namespace" calico-node "$CALICO_LABEL"
}

calico_has_method() {
  read_calico_variables || return 1
  if [[ $calico_method != "$1" ]]; then
    problem calico-method "calico-node has the detection method '$calico_method', not '$1'"
    hint 'Check the log of the Tigera operator, and that no deployment tool reverts the setting.'
    return 1
  fi
}

# ---------------------------------------------------------------------------------- tunnel sources

# set_calico_tunnel_sources both|registered
# Other entries of the list stay. Felix restarts inside its pod, and its rules stay in the kernel.
set_calico_tunnel_sources() {
  local sources=$1
  local felix=felixconfigurations.$calico_group
  local values version current wanted list

  if ! values=$(kubectl_get 'jsonpath={.metadata.resourceVersion} {.spec.externalNodesList[*]}' \
    "$felix" default); then
    kubectl_has_failed "$felix" default
    refuse 1
    return 0
  fi
  read -r version current <<<"$values"
  wanted=$(
    tr ' ' '\n' <<<"$current" | grep -vxFf <(moving_node_cidrs) || true
    if [[ $sources == both ]]; then
      moving_node_cidrs
    fi
  )
  wanted=$(sed '/^$/d' <<<"$wanted" | paste -sd ' ')
  if [[ $wanted == "$current" ]]; then
    return 0
  fi

  list=${wanted:+[\"${wanted// /\",\"}\"]}
  heading 'Set the further addresses from which Felix accepts tunnel packets'
  # With the resourceVersion, the API rejects the patch after a concurrent edit.
  run kubectl "${ADMIN_OPTIONS[@]}" patch "$felix" default --type=merge --patch="$(
    printf '{"metadata":{"resourceVersion":"%s"},"spec":{"externalNodesList":%s}}' \
      "$version" "${list:-null}"
  )"
}

# Prints both addresses of each node that moves, as subnets of one address.
moving_node_cidrs() {
  local prefix=$((FAMILY == 6 ? 128 : 32))

  address_pairs new "${NODES[@]}" | tr ' ' '\n' | sed "s#\$#/$prefix#"
}

# ---------------------------------------------------------------------------------------- one node

# calico_check_node ADDRESS
calico_check_node() {
  if ! this_node_stays; then
    require_admitted annotation_is_admitted "$(calico_address_annotation)" "$1"
  fi
}

# calico_switch FROM TO
# The other nodes watch the annotation. A running calico-node updates it once a minute at best:
# never in version 3.28, and never without autodetection.
calico_switch() {
  local from=$1 to=$2
  local published cidr

  if this_node_stays; then
    return 0
  fi
  if ! published=$(own_node "metadata.annotations.$(calico_address_annotation)"); then
    api_has_failed "the Node $(node_name)"
    refuse 5
    return 0
  fi
  # Calico may use another network, which this change does not touch.
  if [[ ${published%/*} == "$from" ]]; then
    heading "Make Calico use $to"
    cidr=$(address_lines "$to" | awk 'NR == 1 { print $4 }')
    annotate_node "$(calico_address_annotation)" "${cidr:-$to}"
  fi
  restart_network_plugin
}

# calico_references ADDRESS...
# Without kube-proxy, Calico connects to the API by the address in this ConfigMap.
calico_references() {
  local name=kubernetes-services-endpoint
  local configmaps namespace server

  if ! configmaps=$(api_table admin_api "/api/v1/configmaps?fieldSelector=metadata.name%3D$name" \
    metadata.namespace data.KUBERNETES_SERVICE_HOST); then
    blocking_reference "configmap:$name" "the ConfigMap $name cannot be read"
    return 0
  fi
  while read -r namespace server; do
    if contains_word "$server" "$@"; then
      blocking_reference "configmap:$namespace/$name" \
        "the ConfigMap $namespace/$name contains $server; edit it and restart Calico's pods"
    fi
  done <<<"$configmaps"
}
