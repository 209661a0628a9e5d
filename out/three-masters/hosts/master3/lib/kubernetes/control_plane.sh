# shellcheck shell=bash
# Checks of the Kubernetes control plane. They query the API directly, so they need no kubectl.

# Whether etcd's health check has passed during the current wait_for_kubernetes.
members_were_healthy=no

# This host's API server is about to stop, and must not be the last one that works.
require_other_api_servers_ready() {
  require 3 other_api_servers_are_ready
}

other_api_servers_are_ready() {
  local name address

  if ! runs_api_server; then
    return 0
  fi
  # Without quorum, they wait for this host's etcd.
  if [[ $ROLE == member ]] && ! quorum_is_possible; then
    return 0
  fi
  for name in $(active_control_plane); do
    address=$(registered_address "$name")
    if [[ $name == "$HOST" ]]; then
      continue
    elif [[ -n $address ]]; then
      api_is_ready "$address" || return 1
    else
      api_is_ready "${OLD_ADDRESS[$name]}" || api_is_ready "${NEW_ADDRESS[$name]}" || return 1
    fi
  done
}

# require_endpoint_ready ADDRESS
# The undo points kubelet back to this address, so an API server must answer there.
require_endpoint_ready() {
  local address=$1

  if ! with_retries api_is_ready "$address"; then
    hint "kubelet would connect to $address. Add that address on its host first."
    refuse 3
  fi
}

# ---------------------------------------------------------------------------- does Kubernetes work

# wait_for_kubernetes ADDRESS FORMER_ADDRESS [SECONDS]
wait_for_kubernetes() {
  local address=$1 former=$2 seconds=${3-90}
  local description="Kubernetes works on $address"

  if [[ $ROLE == member ]]; then
    description="all members are healthy, and $description"
  fi
  members_were_healthy=no
  wait_for_stable "$seconds" "$description" kubernetes_works "$address" "$former"
}

# kubernetes_works ADDRESS FORMER_ADDRESS
# A fault of etcd would explain all others, so its check comes first until it has passed. After that
# it comes last, because each attempt takes processor time from an API server that is starting.
kubernetes_works() {
  if [[ $ROLE != member ]]; then
    control_plane_works "$@"
  elif [[ $members_were_healthy == yes ]]; then
    control_plane_works "$@" && members_are_healthy all
  else
    members_are_healthy all || return 1
    members_were_healthy=yes
    control_plane_works "$@"
  fi
}

# control_plane_works ADDRESS FORMER_ADDRESS
# The health endpoints of kube-controller-manager and kube-scheduler stay green when these are
# cut off from the API. So the Leases and the connections are checked instead.
control_plane_works() {
  local address=$1 former=$2

  kubelet_is_listening &&
    api_is_ready "$address" &&
    kubernetes_service_has "$address" "$former" &&
    leases_are_renewed "$address" &&
    control_plane_has_left "$former" &&
    controllers_are_connected
}

# kubernetes_service_has ADDRESS FORMER_ADDRESS
kubernetes_service_has() {
  local address=$1 former=$2
  local endpoints

  endpoints=$(api_get "$address" /api/v1/namespaces/default/endpoints/kubernetes)
  if [[ $endpoints != *"\"$address\""* || $endpoints == *"\"$former\""* ]]; then
    problem service-endpoints "the Service kubernetes does not lead to $address yet," \
      "or still leads to $former$(request_error)"
    return 1
  fi
}

# control_plane_has_left ADDRESS
# A load balancer's own connections do not count. It keeps them until it is reconfigured.
control_plane_has_left() {
  local address=$1
  # Matches the process names of the control plane's clients in the output of ss.
  local client='"(kubelet|kube-controller|kube-scheduler|etcd)"'
  local to_api found

  to_api="dport = :$API_PORT and dst $(url_host "$address")"
  if ! found=$(connections_with_processes "( $to_api ) or ( $(peer_connection_filter "$1") )"); then
    ss_has_failed
    return 1
  fi
  if [[ $found =~ $client ]]; then
    problem old-connection "${BASH_REMATCH[1]} still has a connection that uses $address"
    return 1
  fi
}

# Another host may hold the two Leases, so they prove nothing about this host's own processes.
controllers_are_connected() {
  local found name

  if ! found=$(connections_with_processes); then
    ss_has_failed
    return 1
  fi
  for name in kube-controller kube-scheduler; do
    # If not even kubelet has a connection, the check of its Lease reports that.
    if ! is_running "$name" || [[ $found == *'"kubelet"'* && $found != *"\"$name\""* ]]; then
      problem controller-down "$name is not running, or has no connection to an API server"
      hint 'See its log: crictl ps -a; crictl logs ID.'
      return 1
    fi
  done
}
