# shellcheck shell=bash
# The roles of the hosts: etcd member, control plane and Kubernetes node.

# The hosts that run kube-apiserver. It stays empty if those are the members.
CONTROL_PLANE=()

# control_plane_node NAME OLD NEW
# Declares a control plane node that has no member.
control_plane_node() {
  local name=$1

  SERVERS+=("$name")
  NODES+=("$name")
  OLD_ADDRESS[$name]=$2
  NEW_ADDRESS[$name]=$3
}

# this_control_plane_node NAME
this_control_plane_node() {
  ROLE=control-plane
  HOST=$1
  OLD=${OLD_ADDRESS[$HOST]}
  NEW=${NEW_ADDRESS[$HOST]}
}

# control_plane NAME...
control_plane() {
  CONTROL_PLANE=("$@")
}

# Prints the control plane nodes that --without has not left out.
active_control_plane() {
  local name

  if ((${#CONTROL_PLANE[@]} == 0)); then
    printf '%s\n' "${active_members[@]}"
    return 0
  fi
  for name in "${CONTROL_PLANE[@]}"; do
    if ! is_left_out "$name"; then
      printf '%s\n' "$name"
    fi
  done
}

first_control_plane_node() {
  active_control_plane | sed -n 1p
}

is_kubernetes_node() {
  [[ -n $API_PORT ]]
}

runs_api_server() {
  if [[ $ROLE == worker ]] || ! is_kubernetes_node; then
    return 1
  fi
  ((${#CONTROL_PLANE[@]} == 0)) || contains_word "$HOST" "${CONTROL_PLANE[@]}"
}

# takes_over_phase PHASE
# Of the phases that run once per cluster, register needs a member, and the others need the API.
takes_over_phase() {
  local phase=$1

  contains_word "$phase" ${STANDBY_PHASES[@]+"${STANDBY_PHASES[@]}"} || return 1
  if [[ $phase == register ]]; then
    is_first_active_of "${MEMBERS[@]}"
  else
    [[ $HOST == "$(first_control_plane_node)" ]]
  fi
}
