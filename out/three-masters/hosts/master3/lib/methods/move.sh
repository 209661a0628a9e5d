# shellcheck shell=bash
# Stops etcd and the control plane of this host, and starts them on another address.

# restart_is_needed FROM TO
# Fails if an earlier run has already installed every file, and etcd uses only TO.
restart_is_needed() {
  local from=$1 to=$2

  if [[ $VERB == verify ]]; then
    return 1
  fi
  if has_staged_files; then
    return 0
  fi
  ! with_retries etcd_uses_only "$to" "$from"
}

etcd_uses_only() {
  etcd_runs_on "$1" && etcd_has_left "$2"
}

# require_saved_manifest_for ADDRESS
# If the manifests were edited before the facts were collected, there is nothing to return to.
require_saved_manifest_for() {
  local address=$1

  if [[ -d $BACKUP ]] && ! grep -qsF "=$(peer_url "$address")" "$BACKUP"/manifests/*; then
    problem no-way-back "no file in $BACKUP/manifests has $address as the peer address"
    hint 'To return to that address, render a new change with old and new addresses swapped.'
    refuse 3
  fi
}

# test_inbound_connections FROM TO
# A firewall may let connections from TO pass and block those to it. The other members probe the
# registered address every 4 s, so a temporary listener can show that while etcd still runs.
test_inbound_connections() {
  local from=$1 to=$2
  local missing

  # With reconnect.sh, all traffic already arrives on the new address.
  if ! is_changing || ! is_running etcd || ! has_address "$to" || is_reconnected; then
    return 0
  fi
  close_test_listener "$to"
  if ((${#active_members[@]} == 1)) || etcd_answers_on "$to"; then
    return 0
  fi

  heading "Check that the other members can connect to $to, port $PEER_PORT"
  # An etcd that listens on all addresses accepts these connections itself.
  if ! has_wildcard_peer_listener && ! open_test_listener "$to"; then
    note 'WARNING: not checked, because openssl could not listen there. [not-checked]'
    return 0
  fi
  missing=$(members_not_connecting_to "$to")
  close_test_listener "$to"

  if [[ -n $missing ]]; then
    problem inbound-blocked "no connection to $to, port $PEER_PORT, arrived from:$missing"
    hint 'Open that port in the firewalls, as the table in RUNBOOK.md shows.'
    abandon_move "$from" "$to"
  fi
  note 'ok: all other members have connected'
}

# open_test_listener ADDRESS
# The listener never answers, and exits by itself after 30 s. OpenSSL 1.0.2 cannot start it.
open_test_listener() {
  local address=$1

  # With its input at end of file, s_server would use a whole processor.
  {
    sleep 30 | timeout 30 openssl s_server -quiet -accept "$(url_host "$address"):$PEER_PORT" \
      -cert "${PEER_TLS[0]}" -key "${PEER_TLS[1]}"
  } </dev/null >/dev/null 2>&1 9>&- &

  for _ in {1..20}; do
    sleep 0.1
    if [[ -n $(test_listener_pid "$address") ]]; then
      return 0
    fi
  done
  return 1
}

# close_test_listener ADDRESS
# Also closes one that a killed run has left, since etcd could not listen beside it.
close_test_listener() {
  local pid

  for pid in $(test_listener_pid "$1"); do
    kill "$pid" 2>/dev/null || true
  done
}

test_listener_pid() {
  # Matches the end of a line of ss: users:(("openssl",pid=4711,fd=3))
  local owner='.*"openssl",pid=([0-9]+),.*'

  ss -Hltnp "sport = :$PEER_PORT and src $(url_host "$1")" | sed -nE "s/$owner/\\1/p"
}

# members_not_connecting_to ADDRESS
# Waits up to 15 s, and prints the other members from which no connection has arrived.
members_not_connecting_to() {
  local local_end name missing
  local deadline=$(($(uptime_seconds) + 15))
  local -a seen=("$HOST")

  local_end=" $(url_host "$1"):$PEER_PORT "
  while true; do
    missing=''
    for name in "${active_members[@]}"; do
      if contains_word "$name" "${seen[@]}"; then
        continue
      elif [[ $(connections_from_member "$name") == *"$local_end"* ]]; then
        seen+=("$name")
      else
        missing+=" $name"
      fi
    done
    if [[ -z $missing ]] || (($(uptime_seconds) >= deadline)); then
      printf '%s\n' "$missing"
      return 0
    fi
    sleep 0.3
  done
}

# stop_kubernetes_components ADDRESS
# The API server stops before its etcd. Otherwise it would accept requests and never answer, and
# a load balancer would keep sending them.
stop_kubernetes_components() {
  local address=$1

  # These two read their kubeconfig only when they start.
  stop_processes 5 kube-controller kube-scheduler
  note_node_lease "$address"
  # Open requests end within 3 s. An older API server would wait a minute for its watches.
  stop_processes 3 kube-apiserver
}

# abandon_move_unless_others_are_healthy FROM TO
# This is the last chance to turn back: somebody may have begun to move another host. If etcd is
# already down, an earlier run was killed, and the only way is forward.
abandon_move_unless_others_are_healthy() {
  local from=$1 to=$2

  if ! is_changing || ! is_running etcd; then
    return 0
  fi
  if ! with_retries members_are_healthy others; then
    hint 'Repair that member. If somebody is moving another host, wait until they have finished.'
    abandon_move "$from" "$to"
  fi
}

# abandon_move FROM TO
# Reverts this run while etcd is still running, and exits with the latest problem.
abandon_move() {
  local from=$1 to=$2
  local reason="$problem_text [$problem_code]" advice=$problem_hint

  heading 'Roll back this phase'
  discard_staged_files
  if [[ $HAS_KUBELET == yes ]]; then
    run systemctl start kubelet
  fi
  outage=''
  # An etcd that already answers on TO was moved by an earlier run, and stays there.
  if ! etcd_answers_on "$to"; then
    register_peer_address "$from"
    revert_routes "$from" "$to"
  fi

  problem rolled-back "$reason. This phase was rolled back, and etcd was not stopped"
  hint "$advice"
  fail 5
}

# Starts etcd's service, or kubelet and with it the static pods, or both.
start_control_plane() {
  heading 'Start the control plane'
  # The NAT rules of reconnect.sh must lead to the address on which etcd listens from now on.
  if is_reconnected; then
    run bash "$HERE/reconnect.sh" again
  fi
  # shellcheck disable=SC2046 # One service per word.
  reload_changed_services $(services_of_this_host)

  if [[ -n $SYSTEMD_SERVICE ]]; then
    # This fails if systemd has unloaded the service, and is then not needed.
    run_and_ignore_failure systemctl reset-failed "$SYSTEMD_SERVICE"
    # Without --no-block, systemd would wait until etcd has a leader.
    run systemctl start --no-block "$SYSTEMD_SERVICE"
  fi
  if [[ $HAS_KUBELET == yes ]]; then
    run systemctl start kubelet
  fi
  outage=''
}

# pause_for_address_change FROM TO
# With "addresses: replace", the phase ends here, and the next one continues with the new address.
pause_for_address_change() {
  local from=$1 to=$2

  note "NOW: change the address of $HOST from $from to $to." \
    'Its control plane stays down until the next phase has run.'
}

# Succeeds in `verify leave` before the address has changed.
is_verifying_pause() {
  [[ $VERB == verify ]] && ! has_address "$NEW"
}

require_control_plane_stopped() {
  if is_running etcd || { [[ $HAS_KUBELET == yes ]] && is_running kubelet; }; then
    problem not-stopped 'etcd or kubelet is still running on this host'
    hint 'Run: bash runbook.sh apply leave'
    refuse 3
  fi
}

# Certificates without the new address would cut off a member that has moved. This check needs no
# TLS connection to succeed, because a bad certificate is the usual reason to undo `prepare`.
require_not_moved() {
  local checksum file
  local evidence=''

  while read -r checksum file; do
    if [[ ! -e $file ]]; then
      evidence="$file is not in place"
    elif [[ $OLD != "$NEW" ]] && grep -qF "=$(peer_url "$NEW")" "$file"; then
      evidence="$file has $NEW as a peer address"
    elif [[ $(version_of "$file" "$checksum") != old ]]; then
      evidence="$file is not the version from before the change"
    fi
  done < <(reviewed_files)

  if [[ $ROLE == member && $OLD != "$NEW" ]] && read_member_list &&
    is_registered "$HOST" "$NEW"; then
    evidence="$HOST is registered on $NEW"
  elif [[ $HAS_KUBELET == yes ]] && ! kubelet_is_active; then
    evidence='kubelet is stopped'
  fi

  if [[ -n $evidence ]]; then
    problem later-phase-applied "$evidence"
    hint 'Undo the later phases first, beginning with the last one.'
    refuse 3
  fi
}

# close_connections_from ADDRESS
# They are dead since the address was removed. kubelet would notice only after 45 s, and its Node
# becomes NotReady after 40 s.
close_connections_from() {
  local address=$1
  local source found

  source=$(url_host "$address")
  found=$(query connections src "$source")
  if [[ -z $found ]]; then
    return 0
  fi
  if runs_api_server; then
    note_all_leases "$NEW"
  fi
  heading "Close the connections that still use $address"
  # On a kernel without CONFIG_INET_DIAG_DESTROY, this does nothing and reports no error.
  run ss -Kt state established src "$source"
}

# route_traffic_from FROM TO
# Makes TO the source address, and refuses the phase if the other members do not accept it.
route_traffic_from() {
  local from=$1 to=$2

  heading "Use $to as the source address for connections to the other members"
  # The address is still missing in `leave`, and may be missing in plan and verify.
  if has_address "$to"; then
    add_routes_from "$to"
  fi
  if with_retries members_are_healthy others; then
    return 0
  fi

  if is_changing && ! etcd_answers_on "$to"; then
    revert_routes "$from" "$to"
  fi
  problem new-source-rejected "with $to as the source address: $problem_text"
  hint 'Check the routes, rp_filter and the firewalls between the hosts,' \
    'and that prepare has run on all of them.'
  refuse 3
}

# route_back_and_require_others_healthy FROM TO
# Makes TO the source address again. If the other hosts are not healthy as seen from there, the
# routes are reverted and the undo is refused.
route_back_and_require_others_healthy() {
  local from=$1 to=$2

  heading "Use $to as the source address again, and check the other hosts"
  if has_address "$to"; then
    add_routes_from "$to"
  fi
  if other_members_are_steadily_healthy && with_retries other_api_servers_are_ready; then
    return 0
  fi

  if is_changing && ! etcd_answers_on "$to"; then
    revert_routes "$from" "$to"
  fi
  problem_text="with $to as the source address: $problem_text"
  hint "Check that the firewalls and routes still allow $to. Otherwise repair that host." \
    'If it is permanently lost, add: --without NAME'
  refuse 3
}

# revert_routes FROM TO
# An undo replaces the routes of its move. If the undo is abandoned, they are needed again.
revert_routes() {
  local from=$1 to=$2

  remove_routes_from "$to"
  if [[ $from == "$NEW" ]] && etcd_answers_on "$from"; then
    add_routes_from "$from"
  fi
}
