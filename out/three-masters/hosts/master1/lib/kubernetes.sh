# shellcheck shell=bash
# Checks of the Kubernetes control plane. They query the API directly, so they need no kubectl.

readonly LEASES=/apis/coordination.k8s.io/v1/namespaces

# Lines of "LEASE TIME". Each of these Leases must be renewed before Kubernetes counts as working.
lease_baseline=''

# api_get ADDRESS PATH [EXPECTED_IP]
# Queries the API server as the administrator of admin.conf. See https_get for the result.
api_get() {
  https_get "$1" "$API_PORT" "$2" \
    <(admin_credential client-certificate) <(admin_credential client-key) "$API_CA" "${3-}"
}

admin_credential() {
  sed -n "s/^ *$1-data: *//p" "$KUBERNETES/admin.conf" | base64 -d
}

api_is_ready() {
  local address=$1

  if [[ $(api_get "$address" /readyz) != ok ]]; then
    problem api-not-ready "kube-apiserver is not ready on $address, port $API_PORT$(request_error)"
    hint 'See its log on that host: crictl ps -a; crictl logs ID.' \
      'Also check whether admin.conf has expired: kubeadm certs check-expiration.'
    return 1
  fi
}

# Prints an address of this host on which its API server is ready, or fails.
ready_api_address() {
  local address

  for address in "$NEW" "$OLD"; do
    if has_address "$address" && api_is_ready "$address"; then
      printf '%s\n' "$address"
      return 0
    fi
  done
  return 1
}

# This host's API server is about to stop, and must not be the last one that works.
require_other_api_servers_ready() {
  require 3 other_api_servers_are_ready
}

other_api_servers_are_ready() {
  local address

  # External etcd has no API servers beside it. Without quorum, they wait for this host's etcd.
  if [[ -z $API_PORT ]] || ! quorum_is_possible; then
    return 0
  fi
  for address in $healthy_peers; do
    api_is_ready "$address" || return 1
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

# require_independent_kubeconfigs [ENDPOINT_ADDRESS]
# A client of another member's old address would be cut off when that address is removed.
require_independent_kubeconfigs() {
  local address files

  for address in $(moving_old_addresses); do
    if contains_word "$address" "$OLD" "$@"; then
      continue
    fi
    files=$(grep -lsF "https://$(url_host "$address"):" "$KUBERNETES"/*.conf) || true
    if [[ -n $files ]]; then
      problem foreign-kubeconfig "another member's old address $address is the server in:" \
        "${files//$'\n'/ }"
      hint 'Point that file to this host or to the load balancer. If all hosts connect to one' \
        'member, set "endpoint: NAME" in the mapping and render again.'
      refuse 4
    fi
  done
}

# ---------------------------------------------------------------------------- does Kubernetes work

# wait_for_kubernetes ADDRESS FORMER_ADDRESS [SECONDS]
wait_for_kubernetes() {
  local address=$1 former=$2 seconds=${3-90}

  wait_for_stable "$seconds" "all members are healthy, and Kubernetes works on $address" \
    kubernetes_works "$address" "$former"
}

# kubernetes_works ADDRESS FORMER_ADDRESS
# The health endpoints of kube-controller-manager and kube-scheduler stay green when these are
# cut off from the API. So the Leases and the connections are checked instead.
kubernetes_works() {
  local address=$1 former=$2

  members_are_healthy all &&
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

# leases_are_renewed ADDRESS
# Without a baseline from this run, a Lease counts as renewed if it is less than 15 s old.
leases_are_renewed() {
  local address=$1
  local renewals lease time

  renewals=$(lease_renewals "$address")
  if [[ $renewals != *kube-node-lease/* ]]; then
    problem lease-not-renewed "the Lease of Node $(node_name) cannot be read$(request_error)"
    return 1
  fi
  if [[ -z $lease_baseline ]]; then
    lease_baseline=$(older_than 15 <<<"$renewals")
  fi

  while read -r lease time; do
    if [[ $lease_baseline == *"$lease $time"* ]]; then
      problem lease-not-renewed "the Lease $lease has not been renewed since $time"
      hint 'Check that the load balancer leads to the new addresses.'
      return 1
    fi
  done <<<"$renewals"
}

# lease_renewals ADDRESS
# Prints "LEASE TIME" for the Leases that this host or a leader renews every 2 to 10 s.
lease_renewals() {
  local address=$1

  lease_renewal "$address" kube-system/leases/kube-controller-manager
  lease_renewal "$address" kube-system/leases/kube-scheduler
  lease_renewal "$address" "kube-node-lease/leases/$(node_name)"
}

# lease_renewal ADDRESS LEASE
lease_renewal() {
  local address=$1 lease=$2
  local time

  time=$(api_get "$address" "$LEASES/$lease" | renew_time) || true
  if [[ -n $time ]]; then
    printf '%s %s\n' "$lease" "$time"
  fi
}

# Reads a Lease as JSON, and prints its time of renewal, such as 2030-01-02T03:04:05.000000Z.
renew_time() {
  sed -nE 's/.*"renewTime":"([^"]*)".*/\1/p'
}

# older_than SECONDS
# Reads lines of "NAME TIME", and prints those that are older by the clock of this host.
older_than() {
  local cutoff

  cutoff=$(date -u -d "@$(($(date +%s) - $1))" +%FT%T)
  awk -v cutoff="$cutoff" 'NF == 2 && $2 < cutoff'
}

# note_node_lease ADDRESS
# Called while kubelet is stopped or just starting: the next renewal proves that it is back.
note_node_lease() {
  lease_baseline+=${lease_baseline:+$'\n'}
  lease_baseline+=$(lease_renewal "$1" "kube-node-lease/leases/$(node_name)")
}

note_all_leases() {
  lease_baseline=$(lease_renewals "$1")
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

# ------------------------------------------------------------------------------ the Node's address

# refresh_node_address FORMER_ADDRESS
# A host-network pod keeps the address that the Node had when kubelet first saw the pod. So
# kubelet is restarted once more after the Node has its new address.
refresh_node_address() {
  local former=$1

  wait_for 60 "the Node no longer reports $former" node_has_left "$former"
  if pods_may_report "$former"; then
    heading "Restart kubelet, so that host-network pods stop reporting $former"
    run systemctl restart kubelet
    note_node_lease "$NEW"
    wait_for_stable 30 'kubelet is running' kubelet_is_listening
  fi
}

# node_has_left ADDRESS
# The Node need not report the new address: kubelet may use an address of another network.
node_has_left() {
  local address=$1
  local node

  if ! node=$(api_get "$NEW" "/api/v1/nodes/$(node_name)"); then
    problem not-checked \
      "the Node $(node_name) cannot be read from the API server on $NEW$(request_error)"
    return 1
  fi
  if [[ $node == *"\"address\":\"$address\""* ]]; then
    problem node-address "the Node $(node_name) still reports $address"
    hint 'Check whether the host name still resolves to it, in /etc/hosts or in DNS.'
    return 1
  fi
}

# pods_may_report ADDRESS
# Also succeeds if the pods cannot be read.
pods_may_report() {
  local address=$1
  local pods

  pods=$(api_get "$NEW" "/api/v1/pods?fieldSelector=spec.nodeName%3D$(node_name)") || return 0
  [[ $pods == *"\"podIP\":\"$address\""* ]]
}
