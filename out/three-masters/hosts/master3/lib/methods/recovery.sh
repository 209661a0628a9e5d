# shellcheck shell=bash
# A recovery: the nodes already have their new addresses, and their files still have former ones.

# The copy of etcd's data includes its write-ahead log, and replaces an incomplete copy.
require_space_for_etcd_data() {
  local size incomplete

  if [[ ! -d $STATE/etcd-data ]]; then
    size=$(size_in_mib "$DATA_DIR/member" "$WAL_DIR")
    incomplete=$(size_in_mib "$STATE/etcd-data.part")
    require_free_space "$STATE" $((100 + size - incomplete))
  fi
}

# A file that a killed run was overwriting is incomplete. repair and switch finish it.
require_known_or_interrupted_configs() {
  if ! is_remembered overwriting; then
    require_known_configs
  fi
}

# require_unused_vip ADDRESS
# Once this recovery or an earlier one has begun, another node may hold the VIP.
require_unused_vip() {
  local address=$1

  if [[ $completed_before == ' ' ]] && manages_vip && ! own_api_answers_at "$address"; then
    require_address_unused "$address"
  fi
}

# own_api_answers_at ADDRESS
own_api_answers_at() {
  local address=$1
  local port

  port=$(kubeconfig_endpoints | awk 'END { print $2 }')
  api_answers_at "$address" "$address" "$port"
}

# ---------------------------------------------------------------------------------------- restarts

# Succeeds if kubelet must restart: for new files, or to end its back-off and its dead connections.
restart_is_due() {
  local state

  state=$(remembered restarted no)
  if has_staged_files || [[ $state == partly ]]; then
    return 0
  fi
  if [[ $state == yes || $VERB == undo ]]; then
    return 1
  fi
  is_reconnected || { is_kubernetes_node && ! client_has_switched kubelet new; }
}

begin_restart() {
  remember restarted partly
}

end_restart() {
  if [[ $VERB == undo ]]; then
    remember restarted no
  else
    remember restarted yes
  fi
}

# A kube-apiserver without etcd accepts connections and never replies. kubelet would wait for it.
stop_api_server_and_controllers() {
  stop_processes 1 kube-controller kube-scheduler kube-apiserver
}

# They read their kubeconfig only when they start.
stop_controllers() {
  stop_processes 1 kube-controller kube-scheduler
}

# etcd must be stopped. No phase reads this copy: it is for an operator whose etcd does not start.
copy_etcd_data() {
  local copy=$STATE/etcd-data

  if [[ -d $copy ]]; then
    return 0
  fi
  heading "Copy etcd's data to $copy. It contains every Secret: delete it when the cluster works."
  run rm -rf "$copy.part"
  run cp -aH --sparse=always "$DATA_DIR/member" "$copy.part"
  if [[ $WAL_DIR != "$DATA_DIR/member/wal" ]]; then
    run cp -aH --sparse=always "$WAL_DIR" "$copy.part/wal"
  fi
  run sync "$copy.part"/{snap,wal}/*
  run mv "$copy.part" "$copy"
}

# If the address changed while the host was running, its connections look established but are dead.
close_dead_connections() {
  local address

  for address in $(former_addresses "$HOST"); do
    if [[ $VERB != verify && -n $(query connections src "$(url_host "$address")") ]]; then
      run ss -Kt state established src "$(url_host "$address")"
    fi
  done
  close_connections_to_departed_addresses
}

# ----------------------------------------------------------------------------------------- the API

wait_for_api_servers() {
  wait_for 180 'the API answers on every control plane node, and at its endpoint' api_is_back
}

api_is_back() {
  local name

  for name in $(active_control_plane); do
    api_is_ready "${NEW_ADDRESS[$name]}" || return 1
  done
  if ! endpoint_answers; then
    hint 'If that is a load balancer or a name in DNS, point it to the new addresses. For a VIP,' \
      'see the log of the VIP manager. Then run the same command again.'
    return 1
  fi
}

# repair_configmaps NAMESPACE/NAME...
repair_configmaps() {
  replace_in_configmaps "$(api_pairs new)" "$@"
}

# restore_configmaps NAMESPACE/NAME...
# Only a ConfigMap that this change has replaced gets its former addresses back.
restore_configmaps() {
  local name saved current restored

  if [[ ! -d $STATE/configmaps ]]; then
    return 0
  fi
  require_readable_configmaps "$@"
  for name in "$@"; do
    saved=$STATE/configmaps/${name#*/}.json
    if [[ ! -e $saved ]]; then
      continue
    fi
    current=${configmap_text[$name]-}
    restored=$(with_saved_addresses "$(split_json_strings <"$saved")" "$current")
    if [[ $restored != "$current" ]]; then
      replace_configmap "$name" "$current" "$restored"
    fi
  done
  run rm -r "$STATE/configmaps"
}

# with_saved_addresses SAVED_TEXT CURRENT_TEXT
# Several former addresses can have become one, so each line gets the address that it had. A line
# that somebody has edited since then gets one of the addresses that the saved text has.
with_saved_addresses() {
  local saved=$1 current=$2
  local new former
  local pairs=''

  while read -r new former; do
    if mentions "$saved" "$former"; then
      pairs+="$new $former"$'\n'
    fi
  done < <(api_pairs old)
  current=$(renumbered_configmap "$pairs" <<<"$current")

  # shellcheck disable=SC2016 # This is awk.
  awk_with_addresses "$(api_pairs new)" -v saved_lines="$(wc -l <<<"$saved")" '
    { key = renumber($0) }
    NR <= saved_lines { original[key, ++saved_count[key]] = $0; next }
    ++current_count[key] <= saved_count[key] { $0 = original[key, current_count[key]] }
    { print }
  ' - <<<"$saved"$'\n'"$current"
}

# The cluster was down, so there is no baseline. Only the operator knows which faults are old.
require_working_cluster() {
  local deadline=$(($(uptime_seconds) + 180))
  local reported=''

  until has_no_new_fault cluster; do
    if [[ $problem_code == not-checked ]]; then
      if ! is_changing || (($(uptime_seconds) >= deadline)); then
        refuse 3
        return 0
      fi
    elif ! is_changing || is_confirmed || (($(uptime_seconds) >= deadline)); then
      hint "$problem_hint If all these faults are older than the address change, run the same" \
        'command with --confirm.'
      refuse_unless_confirmed
      return 0
    fi
    if [[ $problem_text != "$reported" ]]; then
      reported=$problem_text
      note "waiting: $problem_text"
    fi
    sleep 1
  done
  note 'ok: Nodes, kubelets, host-network DaemonSets, the pod network and the DNS Service show' \
    'no fault, apart from any warnings'
}
