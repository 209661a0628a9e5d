# shellcheck shell=bash
# Workers. Their kubelet connects to a member by its old address, and must follow that member.

# Sets HOST from kubelet's certificate. OLD and NEW become the addresses of this worker's member,
# or its own in a move of the whole cluster.
identify_worker() {
  HOST=$(certified_node_name)
  if [[ -z $HOST ]]; then
    problem wrong-host "no Node name can be read from the certificate in $KUBERNETES/kubelet.conf"
    hint "Run this on one of: ${WORKERS[*]}. It needs openssl."
    fail 4
  fi
  if ! contains_word "$HOST" "${WORKERS[@]}"; then
    problem wrong-host "the Node of this host is '$HOST', which is not a worker in this change"
    hint 'RUNBOOK.md lists the workers.'
    fail 4
  fi
  if [[ $MOVES_CLUSTER == yes ]]; then
    load_worker_row
    return
  fi
  OLD=${OLD_ADDRESS[${MEMBER_OF[$HOST]}]}
  NEW=${NEW_ADDRESS[${MEMBER_OF[$HOST]}]}
}

kubelet_server() {
  kubeconfig_servers "$KUBERNETES/kubelet.conf" | paste -sd ' '
}

# kubelet_server_is ADDRESS...
kubelet_server_is() {
  local server

  for server in $(kubeconfig_hosts "$KUBERNETES/kubelet.conf"); do
    if contains_word "$server" "$@"; then
      return 0
    fi
  done
  return 1
}

require_reviewed_worker() {
  local name address

  require_intact_folder
  for name in "${MEMBERS[@]}"; do
    address=${OLD_ADDRESS[$name]}
    if ! contains_word "$address" "$OLD" "${NEW_ADDRESS[$name]}" &&
      kubelet_server_is "$address"; then
      problem wrong-member "kubelet connects to $name ($address), but the mapping has" \
        "${MEMBER_OF[$HOST]} for this worker"
      hint "Set \"calls: $name\" for $HOST in the mapping, and render again."
      refuse 4
    fi
  done
}

describe_worker() {
  note "kubelet connects to $(kubelet_server)."
  if [[ $MOVES_CLUSTER == no ]]; then
    note "It follows ${MEMBER_OF[$HOST]}, which moves from $OLD to $NEW."
  fi
}

note_indirect_server() {
  note "Nothing to do: kubelet connects to $(kubelet_server)," \
    "which is not an address of ${MEMBER_OF[$HOST]}."
}

require_api_answers_kubelet() {
  require 3 api_answers_kubelet "$1"
}

api_answers_kubelet() {
  if ! api_is_ready "$1"; then
    hint "Complete the steps of ${MEMBER_OF[$HOST]} first, and check the firewalls."
    return 1
  fi
}

# restart_kubelet_unless_connected ADDRESS FORMER_ADDRESS
# kubelet reads kubelet.conf only when it starts, and somebody may have edited the file by hand.
restart_kubelet_unless_connected() {
  if [[ $VERB != verify ]] && ! with_retries kubelet_is_connected "$@"; then
    restart_kubelet "to connect it to $1"
  fi
}

# kubelet_is_connected ADDRESS FORMER_ADDRESS
kubelet_is_connected() {
  local wanted former found

  kubelet_is_active || return 1
  wanted=" $(url_host "$1"):$API_PORT "
  former=" $(url_host "$2"):$API_PORT "
  if ! found=$(connections_with_processes); then
    ss_has_failed
    return 1
  fi
  found=$(grep '"kubelet"' <<<"$found") || true
  if [[ $found != *"$wanted"* || $found == *"$former"* ]]; then
    problem old-connection "kubelet has no connection to $1, or still has one to $2"
    hint 'See its log: journalctl -u kubelet.'
    return 1
  fi
}

# wait_for_worker ADDRESS FORMER_ADDRESS
wait_for_worker() {
  wait_for_stable 60 "kubelet connects to $1 and renews its Lease" worker_renews_lease "$@"
}

# The first renewal time that this sees becomes the baseline.
worker_renews_lease() {
  local address=$1
  local time

  kubelet_is_connected "$@" || return 1
  time=$(api_get "$address" "$LEASES/kube-node-lease/leases/$HOST" | renew_time)
  if [[ -z $time ]]; then
    problem lease-not-renewed "the Lease of Node $HOST cannot be read$(request_error)"
    return 1
  fi
  lease_baseline=${lease_baseline:-$time}
  if [[ $time == "$lease_baseline" ]]; then
    problem lease-not-renewed "the Lease of Node $HOST has not been renewed since $time"
    return 1
  fi
}

# Takes the addresses and the steps of this worker from the table.
load_worker_row() {
  local step
  local -a own_steps=()

  OLD=${OLD_ADDRESS[$HOST]}
  NEW=${NEW_ADDRESS[$HOST]}
  read -r OLD_CIDR NEW_CIDR OLD_INTERFACE NEW_INTERFACE OLD_GATEWAY NEW_GATEWAY \
    <<<"${NETWORK_OF[$HOST]}"
  for step in "${STEPS[@]}"; do
    if [[ ${SKIPPED_STEPS_OF[$HOST]-} != *" ${step#*:} "* ]]; then
      own_steps+=("$step")
    fi
  done
  STEPS=("${own_steps[@]}")
}
