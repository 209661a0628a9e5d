# shellcheck shell=bash
# Hands a VIP to another node before this node's API server stops.
#
# A VIP manager that stops removes its VIP at once, but its successor needs some seconds to notice.
# Until then, a copy of the VIP on lo serves the clients. The copy expires if this run is killed.

readonly ELECTION_SECONDS=8
# Clients follow the successor's gratuitous ARP. It can send the first one 3 s after its election.
readonly ANNOUNCEMENT_SECONDS=3.5
readonly VIP_COPY_SECONDS=20

# hand_over_vips ["PID VIP INTERFACE"]...
# Each process must give up its VIP on SIGTERM. kubelet starts it again afterwards.
hand_over_vips() {
  local vips vip pid

  if (($# == 0)) || ! is_running kube-apiserver; then
    return 0
  fi
  vips=$(printf '%s\n' "$@" | cut -d ' ' -f 2 | sort -u)
  remember handover "$vips"
  # A process that kubelet restarted at once would win the election again.
  stop_kubelet
  heading 'Hand the VIPs of this node to another node'
  for vip in $vips; do
    run ip address replace "$vip" dev lo valid_lft "$VIP_COPY_SECONDS" preferred_lft 0
  done
  for pid in $(printf '%s\n' "${@%% *}" | sort -u); do
    run_and_ignore_failure kill -TERM "$pid"
  done
  wait_for_successors "$@"
  finish_handover "$vips"
}

# A run that was killed has left kubelet stopped. An undo might find nothing else to restart.
finish_interrupted_handover() {
  if is_remembered handover; then
    finish_handover "$(remembered handover '')"
  fi
}

# finish_handover VIPS
finish_handover() {
  local vip

  for vip in $1; do
    remove_vip_copy "$vip"
  done
  start_kubelet
  forget handover
}

# wait_for_successors "PID VIP INTERFACE"...
# A successor replies to this host's ARP request. Without a reply, as with IPv6, the time decides.
wait_for_successors() {
  local deadline=$(($(uptime_seconds) + ELECTION_SECONDS))
  local holder vip interface

  if ! is_changing; then
    return 0
  fi
  for holder in "$@"; do
    read -r _ vip interface <<<"$holder"
    until answers_on_link "$vip" "$interface"; do
      if (($(uptime_seconds) >= deadline)); then
        note "WARNING: no other node was seen to take $vip. Its clients may have to wait" \
          'while the API server restarts. [vip-not-taken-over]'
        break
      fi
    done
  done
  sleep "$ANNOUNCEMENT_SECONDS"
}

# remove_vip_copy ADDRESS
remove_vip_copy() {
  local vip=$1

  # The kernel can send a reset only while it has the address.
  reset_vip_connections "$vip"
  # The copy may have expired.
  run_and_ignore_failure ip address del "$vip/$((FAMILY == 4 ? 32 : 128))" dev lo
  # The clients on this host have connected to the copy again.
  reset_vip_connections "$vip"
}
