# -------------------------------------------------------------------------- snapshot for a restore

# The database from which all members are restored.
snapshot_host='' snapshot_file='' snapshot_checksum=''

# The words after "runbook.sh apply restore".
restore_arguments=()

# Copies the database to this host. It is piped through this machine, and never stored here.
deliver_snapshot() {
  local host=$1

  if [[ -n $own_snapshot ]]; then
    select_own_snapshot
    restore_arguments=("$snapshot_checksum" older)
  else
    select_newest_snapshot
    restore_arguments=("$snapshot_checksum")
  fi

  # Once the source host is restored itself, another database is in that place.
  wait_for_host "$snapshot_host"
  on_host "$snapshot_host" keep_snapshot "$snapshot_file" "$snapshot_checksum" 2>/dev/null || true

  for _ in 1 2 3 4 5; do
    if has_snapshot "$host"; then
      return 0
    fi
    print_for "$host" "Copying the database of $snapshot_host to $STATE/snapshot.db"
    wait_for_host "$snapshot_host"
    transfer_snapshot "$snapshot_host" "$host" 2>/dev/null || true
  done
  if ! has_snapshot "$host"; then
    problem snapshot-not-copied "$snapshot_file could not be copied from $snapshot_host." \
      'A disk may be full, or the file may have changed'
    fail_step 1
  fi
}

select_own_snapshot() {
  # Matches the start of a line from sha256sum.
  local checksum_line='^([0-9a-f]{64}) '
  local answer

  snapshot_host=${own_snapshot%%:*}
  snapshot_file=${own_snapshot#*:}
  wait_for_host "$snapshot_host"
  answer=$(on_host "$snapshot_host" checksum "$snapshot_file" 2>/dev/null) || true
  if [[ ! $answer =~ $checksum_line ]]; then
    problem snapshot-missing "$snapshot_file cannot be read on $snapshot_host"
    fail_step 3
  fi
  snapshot_checksum=${BASH_REMATCH[1]}
}

# Selects the database with the highest revision, from the lines that quiesce has printed.
select_newest_snapshot() {
  # Matches "snapshot master1 revision=42 sha256=9f86... file=/var/lib/etcd/member/snap/db".
  local with_data='^snapshot [^ ]+ revision=([0-9]{1,18}) sha256=([0-9a-f]{64}) file=(/[^ ]+)$'
  local highest=-1
  local host line

  for host in "${HOST_NAMES[@]}"; do
    if ! is_member "$host" || is_left_out "$host"; then
      continue
    fi
    wait_for_host "$host"
    line=$(on_host "$host" snapshot_line "$host" 2>/dev/null) || true
    if [[ -z $line ]] || ! has_completed "$host" quiesce; then
      problem revision-unknown "the revision of $host is unknown, because run.sh has not" \
        'completed the phase quiesce there'
      fail_step 3 "Run the quiesce step of $host. If that host is lost, add: --without $host"
    fi
    if [[ $line =~ $with_data ]] && ((10#${BASH_REMATCH[1]} > highest)); then
      highest=$((10#${BASH_REMATCH[1]}))
      snapshot_host=$host
      snapshot_checksum=${BASH_REMATCH[2]}
      snapshot_file=${BASH_REMATCH[3]}
    fi
  done

  if ((highest < 0)); then
    problem no-snapshot 'no member has any data'
    fail_step 3 'Name a snapshot file of your own with: --snapshot HOST:/FILE'
  fi
}

has_snapshot() {
  local host=$1

  wait_for_host "$host"
  [[ $(on_host "$host" checksum "$STATE/snapshot.db" 2>/dev/null) == "$snapshot_checksum "* ]]
}

# transfer_snapshot FROM_HOST TO_HOST
transfer_snapshot() {
  local one_day=86400

  on_host_within "$one_day" "$1" send_snapshot | on_host_within "$one_day" "$2" receive_snapshot
}
