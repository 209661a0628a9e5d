# shellcheck shell=bash
# The API connections of this node's kubelet, kube-proxy and controllers.

# api_connections_of PROCESS
# Prints the address of each API server or load balancer to which the process is connected.
api_connections_of() {
  local process=$1
  local ports

  ports=$(kubeconfig_servers "$KUBERNETES"/*.conf | sed -nE 's#.*:([0-9]+)/?$#\1#p' | paste -sd '|')
  connections_with_processes |
    awk -v process="\"$process\"" -v port=":($API_PORT|443|${ports:-443})\$" '
      index($0, process) && sub(port, "", $4) { gsub(/[][]/, "", $4); print $4 }
    ' | sort -u
}

# client_has_switched PROCESS DIRECTION
client_has_switched() {
  local process=$1 direction=$2
  local servers stale

  if ! servers=$(api_connections_of "$process"); then
    ss_has_failed
    return 1
  fi
  if [[ -z $servers ]]; then
    problem client-not-connected "$process has no connection to the API"
    hint 'See its log.'
    return 1
  fi
  if stale=$(grep -Fx -f <(addresses_left "$direction") <<<"$servers"); then
    problem old-connection "$process is still connected to ${stale//$'\n'/ }"
    return 1
  fi
}

# restart_stale_controllers DIRECTION
# They read their kubeconfig only when they start. kubelet starts them again.
restart_stale_controllers() {
  local direction=$1
  local process

  for process in kube-controller kube-scheduler; do
    if is_running "$process" && ! with_retries client_has_switched "$process" "$direction"; then
      heading "Restart $process"
      stop_processes 5 "$process"
      wait_for 120 "$process has switched" client_has_switched "$process" "$direction"
    fi
  done
}
