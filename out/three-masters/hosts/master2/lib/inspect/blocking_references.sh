# shellcheck shell=bash
# References to an old address that the cluster depends on. They stop the change before that address
# is removed. references.sh lists all others.
#
# Each has an ID. "--allow-reference ID" turns it into a warning, in later phases too.

# What the current check has found.
blocking_references=''

# require_no_blocking_reference CHECK...
# Each check gets the old addresses that stop working in this change.
require_no_blocking_reference() {
  local check
  local -a departing

  mapfile -t departing < <(departing_addresses)
  if ((${#departing[@]} == 0)); then
    return 0
  fi
  for check in "$@"; do
    "$check" "${departing[@]}"
  done
  require_successful_queries
  if [[ -z $blocking_references ]]; then
    note 'ok: Kubernetes itself uses no old address on this node'
  fi
  refuse_blocking_references 'Point each of them to the new address.'
}

# A file that no step rewrites would otherwise stop the change only after etcd has moved.
require_no_other_balancer_file() {
  local advice='No step rewrites such a file. Add the new backends beside the old ones.'

  # shellcheck disable=SC2046 # One address per word.
  in_balancer_files $(departing_addresses)
  require_successful_queries
  refuse_blocking_references "$advice If no program reads it, add .bak to its name."
}

# require_no_listener_on_departing ADDRESS
require_no_listener_on_departing() {
  # shellcheck disable=SC2046 # One address per word.
  if contains_word "$1" $(departing_addresses); then
    require_no_listener_on "$1"
  fi
}

# Only the operator knows whether such a pod uses the address, and when it may restart.
require_pods_with_node_address_confirmed() {
  problem pods-with-node-address "some pods took their node's old address from the downward API"
  hint 'Restart the pods that RUNBOOK.md lists. Then run the same command with --confirm.'
  refuse_unless_confirmed
}

# ------------------------------------------------------------------------------------------ checks

in_kubeconfigs() {
  local file server addresses address

  for file in "$KUBERNETES"/{admin,super-admin,controller-manager,scheduler,kubelet}.conf; do
    for server in $(kubeconfig_hosts "$file"); do
      if ! addresses=$(resolve "$server"); then
        blocking_reference "kubeconfig:${file##*/}" "the server in $file cannot be resolved"
      elif address=$(first_mentioned "$addresses" "$@"); then
        blocking_reference "kubeconfig:${file##*/}" "the server in $file leads to $address"
      fi
    done
  done
}

in_hosts_file() {
  local address

  if address=$(first_mentioned "$(addresses_in_hosts_file /etc/hosts)" "$@"); then
    blocking_reference hosts "/etc/hosts contains $address"
  fi
}

in_connections() {
  local process servers address

  for process in kubelet kube-proxy kube-controller kube-scheduler $(run_hooks api_clients); do
    if ! servers=$(api_connections_of "$process"); then
      blocking_reference connections 'ss has failed, so the connections were not checked'
      return 0
    fi
    if address=$(first_mentioned "$servers" "$@"); then
      blocking_reference "connection:$process" "$process is connected to $address"
    fi
  done
}

in_load_balancers() {
  in_balancer_files "$@"
  in_backend_names "$@"
}

# A load balancer skips a backend that is gone, so only a missing new backend is a fault.
in_balancer_files() {
  local file text former new
  local -a servers

  mapfile -t servers < <(active_control_plane)
  while IFS= read -r file; do
    # At that time, the runbook has yet to rewrite its own files.
    if is_before_any_move && { has_config "$(readlink -f "$file")" ||
      is_reviewed_file "$file"; }; then
      continue
    fi
    text=$(without_comments "$file")
    while read -r former new; do
      if contains_word "$former" "$@" && mentions_server "$text" "$former" "$API_PORT" &&
        ! mentions_server "$text" "$new" "$API_PORT"; then
        blocking_reference "balancer:$file" "$file lacks the backend $new"
        break
      fi
    done <<<"$(address_pairs new "${servers[@]}")"
  done < <(balancer_files)
}

in_node_and_pods() {
  local former pods pod address

  former=$(find_addresses "$(former_addresses "$HOST")" "$*")
  if [[ -z $former ]]; then
    return 0
  fi
  if ! with_retries node_is_off "$former"; then
    blocking_reference node "$problem_text"
  fi
  if ! pods=$(with_retries pods_that_report "$former"); then
    api_has_failed 'the pods of this node'
    blocking_reference pods "$problem_text"
  fi
  while read -r pod address; do
    if [[ -n $pod ]]; then
      blocking_reference "pod:$pod" "the pod $pod reports $address"
    fi
  done <<<"$pods"
}

in_network_plugin() {
  if contains_word "$OLD" "$@" && ! with_retries network_plugin_is_off "$OLD"; then
    blocking_reference network-plugin "$problem_text"
  fi
}

in_default_route() {
  if contains_word "$OLD" "$@" && default_route_needs_old_address; then
    blocking_reference default-route "the default route depends on $OLD"
  fi
}

in_configmaps() {
  local name

  for name in "${KUBEADM_CONFIGMAPS[@]}"; do
    if ! configmap_is_off admin_api "$name" "$@"; then
      blocking_reference "configmap:$name" "$problem_text"
    fi
  done
}

# The old address would come back at the next boot.
in_network_configuration() {
  local file

  if ! contains_word "$OLD" "$@"; then
    return 0
  fi
  while IFS= read -r file; do
    blocking_reference "network:$file" "$file contains $OLD"
  done < <(network_files_with "$OLD")
}
