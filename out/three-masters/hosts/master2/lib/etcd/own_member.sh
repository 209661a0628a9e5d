# shellcheck shell=bash
# etcd on this host.

# With a manifest but no data, etcd would bootstrap a new, empty cluster.
require_etcd_data() {
  local pids log_file

  pids=$(pids_of etcd)
  log_file=$(find -H "$WAL_DIR" -name '*.wal' -print -quit 2>/dev/null) || true
  if [[ ! -s $DATA_DIR/member/snap/db || -z $log_file ]]; then
    problem etcd-data-missing "$DATA_DIR/member has no database or no write-ahead log"
    hint 'Do not start this etcd: it would bootstrap a new, empty cluster.'
    refuse 4
  elif [[ $pids == *' '* ]]; then
    problem second-etcd "more than one etcd is running on this host: processes $pids"
    hint 'The runbook would stop all of them. A second etcd on a host is not supported.'
    refuse 4
  fi
}

# Replacing a file that systemd does not read would change nothing.
require_service_reads_reviewed_files() {
  local file

  for file in $(files_ignored_by_service); do
    problem file-not-read "systemd does not read $file for $SYSTEMD_SERVICE"
    hint "Compare with: systemctl cat $SYSTEMD_SERVICE. Then collect and render again."
    refuse 4
  done
}

files_ignored_by_service() {
  local file known

  known=$(query systemctl show "$SYSTEMD_SERVICE" -p FragmentPath -p EnvironmentFiles)
  while read -r _ file; do
    # /lib is a link to /usr/lib on most hosts, and systemd may report either path.
    if [[ $file != "$MANIFESTS"/* && $known != *"${file#/usr}"* ]]; then
      printf '%s\n' "$file"
    fi
  done < <(reviewed_files)
}

# require_space_for_backups [SNAPSHOT_HOST...]
require_space_for_backups() {
  local needed=100

  if is_first_active_of "$@"; then
    needed=$((needed + 2 * $(size_in_mib "$DATA_DIR/member/snap/db")))
  fi
  require_free_space "$STATE" "$needed"
}

# save_snapshot_on_first_of HOST...
# The first of these hosts that --without has not left out takes the snapshot.
save_snapshot_on_first_of() {
  if ! is_first_active_of "$@"; then
    return 0
  fi
  if [[ -n $(find "$STATE/before.db" -size +0 -mmin -1440 2>/dev/null) ]]; then
    note "ok: $STATE/before.db is less than 24 hours old. For a newer snapshot, delete it first."
    return 0
  fi
  heading 'Take an etcd snapshot. It contains every Secret: delete it when the change is closed.'
  run_etcdctl 600 "$(local_endpoint)" snapshot save "$STATE/before.db"
  note "NOTE: copy the snapshot to a safe place: $STATE/before.db"
}

# Saves the member list for the change ticket.
save_member_list() {
  local list

  if ! is_changing || grep -qs '^member' "$STATE/before.txt"; then
    return 0
  fi
  if list=$(print_member_list); then
    write_state_file "$STATE/before.txt" "$list"$'\n'
  else
    note 'WARNING: the member list could not be saved for the change ticket. [not-checked]'
  fi
}

print_member_list() {
  local endpoint id
  # Matches: 8e9e05c52164694d, started, master1, https://192.0.2.1:2380, ...
  local member_line='^([0-9a-f]+), started, ([^,]+), ([^,]+),.*'

  endpoint=$(local_endpoint)
  id=$(query_etcd "$endpoint" member list -w fields | field_value ClusterID) || return 1
  printf 'cluster %x\n' "$id"
  query_etcd "$endpoint" member list | sed -nE "s/$member_line/member \\1 \\2 \\3/p"
}

# etcd_answers_on ADDRESS
# This queries the peer port. On 127.0.0.1, etcd answers whichever address it uses.
etcd_answers_on() {
  [[ -n $(members_at "$1") ]] && etcd_is_configured_for "$1"
}

# etcd_is_configured_for ADDRESS
# An etcd that listens on all addresses answers on the new one before it has moved, and on the old
# one afterwards. Only the settings of its process show which of them it uses.
etcd_is_configured_for() {
  local address=$1
  # Matches --initial-advertise-peer-urls=https://192.0.2.1:2380, or the environment variable.
  local setting='(-initial-advertise-peer-urls|ETCD_INITIAL_ADVERTISE_PEER_URLS)[= ]([^ ]+)'
  local configured=$OLD
  local url

  if ! has_wildcard_peer_listener || [[ ! $(etcd_process_settings) =~ $setting ]]; then
    return 0
  fi
  url=${BASH_REMATCH[2]}
  if [[ $url == "$(peer_url "$NEW")" ]]; then
    configured=$NEW
  fi
  [[ $address == "$configured" ]]
}

has_wildcard_peer_listener() {
  has_wildcard "$(query listeners_on "$PEER_PORT")"
}

# Prints the arguments and the environment of the running etcd, on one line.
etcd_process_settings() {
  local pid

  for pid in $(pids_of etcd); do
    cat "/proc/$pid/cmdline" "/proc/$pid/environ" 2>/dev/null || true
  done | tr '\0' ' '
}

# etcd_runs_on ADDRESS
# Succeeds if this host's member answers on the address, and kubelet is running.
etcd_runs_on() {
  local address=$1

  if [[ $(members_at "$address")$'\n' != *" $HOST"$'\n'* ]] || ! has_address "$address"; then
    problem etcd-not-answering "etcd on this host does not answer on $address$(request_error)"
    if [[ -n $SYSTEMD_SERVICE ]]; then
      hint "See its log: journalctl -u $SYSTEMD_SERVICE."
    else
      hint 'See its log: crictl ps -a; crictl logs ID.'
    fi
    return 1
  fi
  if ! etcd_is_configured_for "$address"; then
    problem etcd-not-answering "etcd on this host was not started with the address $address"
    return 1
  fi
  if [[ $HAS_KUBELET == yes ]]; then
    kubelet_is_active
  fi
}

# etcd_has_left ADDRESS
# Succeeds if etcd has no peer connection with this local address.
etcd_has_left() {
  local address=$1
  local found

  if ! found=$(connections "$(peer_connection_filter "$address")"); then
    ss_has_failed
    return 1
  fi
  if [[ -n $found ]]; then
    problem old-connection "etcd still has connections that use $address"
    return 1
  fi
}

peer_connection_filter() {
  printf 'src %s and ( sport = :%s or dport = :%s )\n' "$(url_host "$1")" "$PEER_PORT" "$PEER_PORT"
}

require_etcd_on() {
  if ! with_retries etcd_runs_on "$1"; then
    hint 'First run: bash runbook.sh apply move'
    refuse 3
  fi
}

wait_for_etcd() {
  # kubelet 1.20 needs 11 s from its start to its first pod.
  wait_for_stable 60 "etcd answers on $1" etcd_runs_on "$1"
}

# wait_for_external_etcd ADDRESS FORMER_ADDRESS
wait_for_external_etcd() {
  wait_for_stable 90 "all members are healthy, and etcd no longer uses $2" external_etcd_works "$@"
}

external_etcd_works() {
  members_are_healthy all && etcd_runs_on "$1" && etcd_has_left "$2"
}

# After SIGTERM, a leader hands over its leadership. SIGKILL would cost an election.
stop_etcd() {
  heading 'Stop etcd'
  outage="etcd is stopped on $HOST, and so is the rest of its control plane."
  if [[ -n $SYSTEMD_SERVICE ]]; then
    run systemctl stop "$SYSTEMD_SERVICE"
  else
    stop_processes 30 etcd
  fi
}
