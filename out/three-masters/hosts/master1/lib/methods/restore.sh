# shellcheck shell=bash
# The method "restore": one database becomes the data of every member.
#
# An etcd that shuts down cleanly has written everything that it has acknowledged. So once every
# etcd has stopped, the database with the highest revision contains every acknowledged write.
#
# Data that is not in use is kept in DATA_DIR/.etcd-renumber-DIGEST, on the same file system:
#   old-SUM   the data from before the restore
#   new-SUM   restored data that is not in use: not yet, or not since an undo
# SUM is the first 12 digits of the snapshot's checksum.
#
# With --wal-dir, the write-ahead log may be on another file system, so it cannot be renamed with
# the data. Data that is not in use then contains a copy of its log, in the directory wal-copy.

readonly -a STATIC_PODS=(
  kube-controller-manager.yaml kube-scheduler.yaml kube-apiserver.yaml etcd.yaml
)

# The arguments of "apply restore", and SUM.
snapshot_checksum='' snapshot_may_be_older=no snapshot_id=''

set_aside_directory() {
  printf '%s/.etcd-renumber-%s\n' "$DATA_DIR" "$DIGEST"
}

# Prints the directory with the data from before the restore, or nothing before the restore.
old_data_directory() {
  compgen -G "$(set_aside_directory)/old-*" || true
}

is_restored() {
  [[ -n $(old_data_directory) ]]
}

# ------------------------------------------------------------------------------------------- tools

# From etcd 3.6 on, only etcdutl can restore. Older releases may have only etcdctl.
restore_tool() {
  find_tool etcdutl || printf '%s\n' "$ETCDCTL"
}

# restore_tool_has_option OPTION
restore_tool_has_option() {
  [[ $("$(restore_tool)" snapshot restore --help 2>&1) == *"$1"* ]]
}

require_restore_tool() {
  local directory

  directory=$(tool_directory)
  if ! restore_tool_has_option --data-dir; then
    problem etcdutl-missing "this host has no etcdutl that can run$(unusable_tools etcdutl)," \
      'and no etcdctl that can restore a snapshot'
    hint "Copy etcdutl from the image of etcd 3.6.5 or later to ${directory:-$TOOLS_DIR}." \
      'See "Hosts on which etcd cannot run" in RUNBOOK.md.'
    refuse 3
  elif [[ -z $directory && $(restore_tool) == /proc/* ]]; then
    refuse_for_noexec etcdutl
  fi
}

# After etcd has stopped, the tool must still read its database and restore it.
require_lasting_restore_tools() {
  local tool

  require_lasting_tool etcdctl
  tool=$(restore_tool)
  if [[ $tool == */etcdutl ]]; then
    require_lasting_tool etcdutl
  fi
  require_restore_tool
}

save_etcdutl() {
  local tool

  if tool=$(find_tool etcdutl); then
    save_tool "$tool"
  fi
}

# revision_of DATABASE
# Prints nothing if the file is missing or cannot be read as a database.
revision_of() {
  "$(restore_tool)" snapshot status "$1" -w fields 2>/dev/null | field_value Revision || true
}

# database_error DATABASE
# Prints the reason why revision_of has printed nothing.
database_error() {
  "$(restore_tool)" snapshot status "$1" 2>&1 | tail -n 1 || true
}

# ------------------------------------------------------------------------------------------ checks

require_quorum() {
  require 4 cluster_answers_reads
}

# This host may have lost its data while the others still have quorum.
cluster_answers_reads() {
  local address
  local others=''

  for address in $(addresses_of_other_members); do
    others+=${others:+,}https://$(url_host "$address"):$CLIENT_PORT
  done
  if query_etcd "$(local_endpoint)" get x &>/dev/null; then
    return 0
  fi
  if [[ -n $others ]] && query_etcd "$others" get x &>/dev/null; then
    return 0
  fi
  problem no-quorum 'etcd has no quorum, so a restore could lose the last acknowledged writes'
  hint 'If a majority of the hosts still has its data, "bash reconnect.sh on" on every host' \
    'loses nothing. Otherwise set "accept_loss: true" in the mapping and render again.'
  return 1
}

# There must be room for the snapshot, the restored database and a new write-ahead log.
require_space_for_restore() {
  local needed

  needed=$((300 + 3 * $(size_in_mib "$DATA_DIR/member/snap/db" "$STATE/snapshot.db")))
  require_free_space "$STATE" "$needed"
  if has_separate_wal; then
    needed=$((needed + $(size_in_mib "$WAL_DIR")))
  fi
  require_free_space "$DATA_DIR" "$needed"
}

# An etcd that was killed has writes in its log that are not yet in its database.
require_complete_database() {
  require 3 database_is_complete
}

database_is_complete() {
  # If kubelet is stopped, an earlier run of this phase has passed this check and was killed.
  if ! kubelet_is_active || is_running etcd; then
    return 0
  fi
  if [[ ! -e $DATA_DIR/member/snap/db || -e $STOPPED_MANIFESTS/etcd.yaml ]]; then
    return 0
  fi
  problem database-incomplete 'etcd is not running, so its database may lack writes in its log'
  hint "Let it run for a moment: ip address add $OLD dev lo; systemctl restart kubelet." \
    "After quiesce, remove that address again: ip address del $OLD dev lo." \
    'If etcd cannot run and another host has all data:' \
    "mkdir -p $STOPPED_MANIFESTS; mv $MANIFESTS/etcd.yaml $STOPPED_MANIFESTS/"
  return 1
}

require_quiesced() {
  if is_restored; then
    return 0
  fi
  if is_running etcd kube-apiserver || [[ ! -e $STOPPED_MANIFESTS/etcd.yaml ]]; then
    problem not-stopped 'etcd or kube-apiserver is not stopped on this host'
    hint 'First run: bash runbook.sh apply quiesce'
    refuse 3
  fi
}

require_not_restored() {
  if is_restored; then
    problem later-phase-applied "this host is restored. Its old data is in $(old_data_directory)"
    hint 'First run on every host: bash runbook.sh undo restore'
    refuse 4
  fi
}

# Once any API server runs, clients write to the restored cluster. An undo would lose that.
require_api_closed() {
  local address
  local evidence=''

  if [[ -e $MANIFESTS/kube-apiserver.yaml ]]; then
    evidence='kube-apiserver is started on this host'
  elif [[ -z $API_PORT ]] && reopen_has_begun; then
    evidence='reopen has run on this host'
  elif [[ -n $API_PORT ]]; then
    for address in "$NEW" $(addresses_of_other_members); do
      if api_is_ready "$address"; then
        evidence="kube-apiserver answers on $address"
      elif [[ $(port_state "$address" "$API_PORT") == open ]]; then
        # It may work for other clients, for example if admin.conf has expired.
        problem not-checked "a server listens on $address, port $API_PORT$(request_error)"
        hint 'If reopen has run on no host, add --confirm. Otherwise an undo would lose writes.'
        refuse_unless_confirmed
      fi
    done
  fi
  if [[ -n $evidence ]]; then
    problem api-reopened "$evidence, so an undo would lose what clients have written"
    hint 'If reopen has run on any host, continue with the remaining steps.' \
      'If restore has not run on this host, it needs no undo: continue with "undo quiesce".'
    refuse 4
  fi
}

# With external etcd, only the journal shows this. A reopen that was refused does not count.
reopen_has_begun() {
  awk '
    /"event":"begin","verb":"apply","phase":"reopen"/ { runs++ }
    /"event":"end","verb":"apply","phase":"reopen".*"exit":[34],/ { runs-- }
    END { exit (runs <= 0) }
  ' "$STATE/journal.jsonl" 2>/dev/null
}

wait_for_restored_etcd() {
  wait_for_stable 60 "etcd answers on $1" restored_etcd_runs_on "$1"
}

# restored_etcd_runs_on ADDRESS
# Until the new cluster has quorum, its members have no names. So this looks for the peer URL.
restored_etcd_runs_on() {
  local address=$1

  if [[ $(members_at "$address") != *"$(peer_url "$address")"* ]]; then
    problem etcd-not-answering \
      "the restored etcd on this host does not answer on $address$(request_error)"
    hint 'See its log: crictl ps -a; crictl logs ID.'
    return 1
  fi
  kubelet_is_active
}

# After the last restore, the members need some seconds to elect a leader and publish their names.
# A host that was restored from another snapshot belongs to another cluster, and fails this check.
require_all_members_restored() {
  local deadline=$(($(uptime_seconds) + 20))

  until all_members_have_moved && members_are_healthy all; do
    if ! is_changing || (($(uptime_seconds) >= deadline)); then
      problem restore-incomplete "the restored cluster is not ready: $problem_text"
      hint 'First run the phase restore on every host, with the same SHA256 and the same' \
        '--without options. "bash check.sh" shows all members.'
      refuse 3
      return 0
    fi
    sleep 1
  done
}

# ------------------------------------------------------------------------------------- static pods

# Moves the manifests out of kubelet's directory, so that a reboot does not start them either.
stop_static_pods() {
  local name

  if ! is_running etcd kube-apiserver kube-controller kube-scheduler &&
    [[ ! -e $MANIFESTS/etcd.yaml ]] && kubelet_is_active; then
    return 0
  fi

  stop_kubelet
  stop_processes 5 kube-controller kube-scheduler
  stop_processes 3 kube-apiserver
  stop_processes 60 etcd

  if [[ ! -d $STOPPED_MANIFESTS ]]; then
    run install -d "$STOPPED_MANIFESTS"
  fi
  for name in "${STATIC_PODS[@]}"; do
    if [[ -e $MANIFESTS/$name ]]; then
      run mv "$MANIFESTS/$name" "$STOPPED_MANIFESTS/"
    fi
  done
  run sync "$MANIFESTS"
  start_kubelet
}

# start_static_pods FILE...
start_static_pods() {
  local name
  local -a waiting=()

  for name in "$@"; do
    if [[ -e $STOPPED_MANIFESTS/$name ]]; then
      waiting+=("$STOPPED_MANIFESTS/$name")
    fi
  done

  # A run that was killed may have renamed the data without syncing it.
  if [[ -e $STOPPED_MANIFESTS/etcd.yaml ]]; then
    run sync "$DATA_DIR"
  fi

  # kubelet may still be stopped from a run that was killed.
  if ((${#waiting[@]} > 0)); then
    stop_kubelet
    for name in "${waiting[@]}"; do
      run mv "$name" "$MANIFESTS/"
    done
  elif kubelet_is_active; then
    return 0
  fi
  reload_changed_services kubelet
  start_kubelet
}

# -------------------------------------------------------------------------------------------- data

# Prints the line from which the operator, or run.sh, chooses the best database.
print_database_line() {
  local directory database revision

  if ! is_changing; then
    return 0
  fi
  directory=$(old_data_directory)
  database=${directory:-$DATA_DIR/member}/snap/db
  revision=$(revision_of "$database")
  if [[ -n $revision ]]; then
    print_line "snapshot $HOST revision=$revision sha256=$(checksum_of "$database") file=$database"
    return 0
  fi
  if [[ -e $database ]]; then
    # "none" must never mean that the tool is at fault.
    require_restore_tool
    note "WARNING: $database exists, but its revision cannot be read:" \
      "$(database_error "$database") [not-checked]"
  fi
  print_line "snapshot $HOST none"
}

# select_snapshot [SHA256 [older]]
# Without arguments, as in verify, it is the snapshot from which this host was restored.
select_snapshot() {
  local old_data

  snapshot_checksum=${1-}
  if [[ ${2-} == older ]]; then
    snapshot_may_be_older=yes
  fi

  old_data=$(old_data_directory)
  snapshot_id=${snapshot_checksum:0:12}
  snapshot_id=${snapshot_id:-${old_data##*-}}
  if [[ -n $old_data && $old_data != *"/old-$snapshot_id" ]]; then
    problem other-snapshot "this host was restored from another snapshot: ${old_data##*-}"
    hint 'First run: bash runbook.sh undo restore'
    refuse 4
  fi
}

# unpack_snapshot REVISION_BUMP
# Restores the snapshot beside the data that is in use, unless that has been done before.
unpack_snapshot() {
  local bump=$1
  local aside file
  local -a options=()

  aside=$(set_aside_directory)
  if is_restored; then
    return 0
  fi

  # This also applies to data that an earlier attempt has unpacked. If that attempt was rolled
  # back and the old cluster has run since, the same snapshot now lacks writes.
  file=$(snapshot_file)
  require_restore_tool
  require_snapshot_file "$file"
  if [[ -e $aside/new-$snapshot_id ]]; then
    return 0
  fi
  require_space_for_restore

  # A higher revision makes clients that watch start afresh. Old tools cannot raise it.
  if [[ $bump != 0 ]] && restore_tool_has_option --bump-revision; then
    options+=("--bump-revision=$bump" --mark-compacted)
  fi
  # A copy of a database, unlike a saved snapshot, has no checksum at its end.
  if [[ -f $file ]] && (($(stat -Lc %s "$file") % 512 == 0)); then
    options+=(--skip-hash-check)
  fi
  if has_separate_wal; then
    options+=("--wal-dir=$aside/part/member/wal-copy")
  elif [[ $WAL_DIR != "$DATA_DIR/member/wal" ]]; then
    options+=("--wal-dir=$aside/part/${WAL_DIR#"$DATA_DIR/"}")
  fi

  heading 'Restore the snapshot beside the current data'
  run rm -rf "$aside/part"
  run install -d -m 0700 "$aside"
  # The checksum in the token keeps out a host that was restored from another file.
  run "$(restore_tool)" snapshot restore "$file" --name="$HOST" --data-dir="$aside/part" \
    --initial-cluster-token="$CHANGE-$DIGEST-$snapshot_id" \
    --initial-advertise-peer-urls="$(peer_url "$NEW")" \
    --initial-cluster="$(new_initial_cluster)" \
    ${options[@]+"${options[@]}"}
  run chown -R --reference="$DATA_DIR" "$aside/part/member"
  run mv -T "$aside/part/member" "$aside/new-$snapshot_id"
}

# The host with the best database needs no copy of it.
snapshot_file() {
  local database=$DATA_DIR/member/snap/db

  if [[ -n $snapshot_checksum && $(checksum_of "$database") == "$snapshot_checksum" ]]; then
    printf '%s\n' "$database"
  else
    printf '%s\n' "$STATE/snapshot.db"
  fi
}

require_snapshot_file() {
  local file=$1
  local offered current

  if [[ ! -s $file || $(checksum_of "$file") != "$snapshot_checksum" ]]; then
    problem snapshot-missing "$file is missing, or its SHA-256 is not '$snapshot_checksum'"
    hint 'Copy the database with the highest revision there, and pass its checksum as SHA256.' \
      'See "Choose and copy the snapshot" in RUNBOOK.md.'
    refuse 3
    return 0
  fi

  offered=$(revision_of "$file")
  current=$(revision_of "$DATA_DIR/member/snap/db")
  if [[ -z $offered ]]; then
    problem snapshot-unreadable "$file cannot be read as an etcd database:" \
      "$(database_error "$file")"
    hint 'Use another snapshot.'
    refuse 4
  elif [[ $snapshot_may_be_older == no ]] && ((offered < ${current:-0})); then
    problem snapshot-older "$file has revision $offered, but this host has revision $current"
    hint 'Use the database with the highest revision. To go back to an older state on purpose,' \
      'run: bash runbook.sh apply restore SHA256 older'
    refuse 4
  fi
}

new_initial_cluster() {
  local name

  for name in "${active_members[@]}"; do
    printf '%s=%s\n' "$name" "$(peer_url "${NEW_ADDRESS[$name]}")"
  done | paste -sd ,
}

switch_to_restored_data() {
  local aside

  aside=$(set_aside_directory)
  swap_data "$aside/new-$snapshot_id" "$aside/old-$snapshot_id"
  remove_wal_copy
}

# The restored data is kept for the next `restore`. A member that came back with less than it has
# acknowledged to the others would crash.
switch_to_old_data() {
  local old_data

  old_data=$(old_data_directory)
  if [[ -n $old_data ]]; then
    swap_data "$old_data" "$(set_aside_directory)/new-${old_data##*-}"
  fi
  remove_wal_copy
}

# swap_data INCOMING OUTGOING
# Renames the data in use to OUTGOING, and INCOMING to its place. DATA_DIR itself may be a mount
# point, so only "member" inside it is renamed. After a kill, the same call continues.
swap_data() {
  local incoming=$1 outgoing=$2

  if [[ ! -e $incoming ]]; then
    return 0
  fi
  if [[ ! -e $outgoing ]] && has_separate_wal; then
    copy_wal_into_data
  fi
  if [[ ! -e $outgoing && -e $DATA_DIR/member ]]; then
    run mv -T "$DATA_DIR/member" "$outgoing"
  elif [[ ! -e $outgoing ]]; then
    # This host has lost its data. The empty directory records that it is restored.
    run install -d -m 0700 "$outgoing"
  fi
  if has_separate_wal; then
    replace_wal "$incoming/wal-copy"
  fi
  run mv -T "$incoming" "$DATA_DIR/member"
  # The manifest may be on another disk. After a power failure, it must not be back without data.
  run sync "$DATA_DIR"
}

# True if the write-ahead log is not renamed together with DATA_DIR/member.
has_separate_wal() {
  [[ $WAL_DIR != "$DATA_DIR"/member/* ]]
}

# Until the data is set aside, WAL_DIR is unchanged. So an earlier copy can be discarded.
copy_wal_into_data() {
  remove_wal_copy
  run install -d -m 0700 "$DATA_DIR/member/wal-copy"
  copy_wal_files "$WAL_DIR" "$DATA_DIR/member/wal-copy"
}

# replace_wal SOURCE
# WAL_DIR itself stays, because it may be a mount point or a link.
replace_wal() {
  local source=$1
  local file

  # After a power failure, the outgoing data must not be back in use without its log.
  run sync "$DATA_DIR"
  if [[ ! -d $WAL_DIR ]]; then
    run install -d -m 0700 "$WAL_DIR"
    run chown --reference="$DATA_DIR" "$WAL_DIR"
  fi
  for file in "$WAL_DIR"/*.wal; do
    if [[ -e $file ]]; then
      run rm "$file"
    fi
  done
  copy_wal_files "$source" "$WAL_DIR"
}

# copy_wal_files SOURCE TARGET
copy_wal_files() {
  local source=$1 target=$2
  local file

  for file in "$source"/*.wal; do
    if [[ -e $file ]]; then
      run cp -p "$file" "$target/"
      run sync "$target/${file##*/}"
    fi
  done
  run sync "$target"
}

# The data in use has its log in WAL_DIR. A copy would soon be outdated, and contains Secrets.
remove_wal_copy() {
  if has_separate_wal && [[ -e $DATA_DIR/member/wal-copy ]]; then
    run rm -r "$DATA_DIR/member/wal-copy"
  fi
}
