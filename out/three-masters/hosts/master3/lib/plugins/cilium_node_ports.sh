# shellcheck shell=bash
# Makes Cilium's NodePorts answer on both addresses of a node during a move.
#
# If Cilium replaces kube-proxy, they answer on one address of each device by default. A list of the
# old and the new subnets would close them on all other devices. A user's own list is left alone.

readonly CILIUM_ALL_ADDRESSES=0.0.0.0/0,::/0

# What read_cilium_node_ports has found.
cilium_serves_node_ports=no cilium_node_port_addresses=''

# switch-objects edits the same objects as a recovery would.
cilium_check_cluster() {
  require_admitted cilium_repair_is_admitted
  require 3 read_cilium_node_ports
  if cilium_limits_node_ports; then
    require_admitted is_editable configmaps "$cilium_namespace/cilium-config"
    require_admitted cilium_pods_are_admitted
  fi
}

cilium_widen() {
  require 3 read_cilium_node_ports
  if cilium_limits_node_ports; then
    require 3 is_rolled_out "$cilium_namespace" cilium
  elif ! is_remembered cilium-node-ports; then
    return 0
  fi
  switch_cilium_node_ports '' "$CILIUM_ALL_ADDRESSES"
}

# If the first control plane node is lost, so are its notes.
cilium_narrow() {
  if is_remembered cilium-node-ports || takes_over_phase "$PHASE"; then
    require 3 read_cilium_node_ports
    switch_cilium_node_ports "$CILIUM_ALL_ADDRESSES" ''
    forget cilium-node-ports
  fi
}

cilium_undo_widen() {
  cilium_narrow
}

cilium_undo_narrow() {
  cilium_widen
}

read_cilium_node_ports() {
  local fields='{.data.kube-proxy-replacement} {.data.enable-node-port};{.data.nodeport-addresses}'
  local values=''

  read_cilium || return 1
  if [[ -n $cilium_namespace ]] && ! values=$(cilium_get "$fields" configmap cilium-config); then
    cilium_is_unreadable
    return 1
  fi
  # Older versions call the replacement "strict", and can serve NodePorts without it.
  case ${values%%;*} in
    *true* | strict*) cilium_serves_node_ports=yes ;;
  esac
  cilium_node_port_addresses=${values#*;}
}

cilium_limits_node_ports() {
  [[ $cilium_serves_node_ports == yes && -z $cilium_node_port_addresses ]]
}

# switch_cilium_node_ports FROM TO
# An empty value stands for Cilium's default.
switch_cilium_node_ports() {
  local from=$1 json=${2:+\"$2\"}

  cilium_begin_edits
  remember cilium-node-ports changed
  if [[ $cilium_node_port_addresses == "$from" ]]; then
    heading "Set the addresses on which Cilium's NodePorts answer"
    run kubectl "${ADMIN_OPTIONS[@]}" patch configmap cilium-config \
      --namespace="$cilium_namespace" --type=merge \
      "--patch={\"data\":{\"nodeport-addresses\":${json:-null}}}"
  fi
  cilium_end_edits
}
