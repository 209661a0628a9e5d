# --- Starting the control plane ---

readonly WAIT_ATTEMPTS=25
readonly -a UNSUPPORTED_SERVICES=(k3s rke2-server k0scontroller)

# kill_apiserver_without_etcd OLD NEW
# Without etcd, kube-apiserver accepts connections and never replies. kubelet would wait for that
# reply before it starts etcd.
kill_apiserver_without_etcd() {
  local old=$1 new=$2
  local pids pid

  if [[ $old == "$new" ]]; then
    return 0
  fi
  pids=$(pids_of etcd) || return 0
  if [[ -n $pids ]]; then
    return 0
  fi
  pids=$(pids_of kube-apiserver) || return 0
  for pid in $pids; do
    run_optional kill -KILL "$pid"
  done
}

# pids_of NAME
# Searches only the host's network namespace, so an etcd in an ordinary pod is ignored. Prints a
# warning and fails if the search itself fails.
pids_of() {
  local name=$1
  local status=0

  pgrep -x --ns 1 --nslist net "$name" || status=$?
  # Status 1 means that no process matches.
  if ((status > 1)); then
    warn not-checked "Could not search for $name processes: pgrep exited with status $status."
    return 1
  fi
}

# Restarts a running kubelet, which resets its back-off for failed pods. Also starts each of these
# services that is enabled but not running.
restart_services() {
  local service enabled active

  for service in kubelet "${ETCD_SERVICES[@]}" "${UNSUPPORTED_SERVICES[@]}"; do
    # These queries fail for a disabled or stopped service, but they still print its state.
    enabled=$(systemctl is-enabled "$service" 2>/dev/null) || true
    active=$(systemctl is-active "$service" 2>/dev/null) || true
    if [[ $service == kubelet && $active == active ]]; then
      run systemctl restart --no-block "$service"
    elif [[ $enabled == enabled && $active != active ]]; then
      run systemctl restart --no-block "$service"
    elif [[ $service == kubelet && -z $active ]]; then
      warn not-checked 'systemctl did not report the state of kubelet.' \
        'If this host runs kubelet, restart it manually.'
    fi
  done
}

# wait_for_control_plane ADDRESS OTHERS
# Two etcd members that start at the same time delay each other, so this one should be up before
# the operator continues with the next host. A timeout is not an error.
wait_for_control_plane() {
  local address=$1 others=$2
  local other_etcds

  wait_for_port "$address" "$PEER_PORT" || return 0
  if [[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ]]; then
    return 0
  fi
  # The API can reply only if a majority of the etcd members is running.
  other_etcds=$(count_responses "$others" etcd)
  if is_majority $((other_etcds + 1)); then
    wait_for_port "$address" "$API_PORT" || true
  fi
}

# wait_for_port ADDRESS PORT
# Waits about 5 s for a closed port to open, or about 12 s for a waiting port to reply.
wait_for_port() {
  local address=$1 port=$2
  local attempt state

  for ((attempt = 0; attempt < WAIT_ATTEMPTS; attempt++)); do
    state=$(probe_port "$address" "$port")
    if [[ $state == open || $state == silent ]]; then
      return 0
    fi
    sleep 0.2
  done
  return 1
}
