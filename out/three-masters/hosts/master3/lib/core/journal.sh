# shellcheck shell=bash
# The lock and the journal.
# Errors in writing the journal are ignored: a full disk must not stop a phase while etcd is down.

# The phases that were complete when this run began, as " preflight prepare ".
completed_before=' '

# Set to "confirmed" if the operator's --confirm has replaced a check.
phase_result=''

journal_is_open=no

# Takes the lock, so that only one apply or undo runs on this host at a time.
begin_journal() {
  if is_changing; then
    install -d -m 0700 "$STATE"
    exec 9>>"$STATE/lock"
    # The last query of a run that was killed can keep the lock for some seconds.
    if ! flock -w 12 9; then
      problem locked "another run of this change is active on $HOST: $(latest_journal_entry)"
      hint 'Wait until it has finished, then run the same command again.'
      fail 3
    fi
    journal_is_open=yes
    journal_interrupted_command
  fi
  completed_before=$(completed_phases "$STATE/journal.jsonl")
  append_to_journal begin '' '' 0
  sync_journal
}

# end_journal STATUS
end_journal() {
  journal_interrupted_command
  append_to_journal end '' "$phase_result" "$1"
  sync_journal
}

# After a power failure, a phase whose undo had begun must not count as complete.
sync_journal() {
  if [[ $journal_is_open == yes ]]; then
    sync "$STATE/journal.jsonl" 2>/dev/null || true
  fi
}

# journal_pending_command LINE
# If this run is killed during the command, the next run copies this entry into the journal.
journal_pending_command() {
  if [[ $journal_is_open == yes ]]; then
    { journal_entry 'run' "$1" interrupted 137 >"$STATE/pending"; } 2>/dev/null || true
  fi
}

# journal_command LINE STATUS
journal_command() {
  if [[ $journal_is_open == yes ]]; then
    append_to_journal 'run' "$1" '' "$2"
    { true >"$STATE/pending"; } 2>/dev/null || true
  fi
}

journal_interrupted_command() {
  if [[ $journal_is_open == yes && -s $STATE/pending ]]; then
    { cat "$STATE/pending" >>"$STATE/journal.jsonl"; } 2>/dev/null || true
    { true >"$STATE/pending"; } 2>/dev/null || true
  fi
}

# append_to_journal EVENT COMMAND RESULT STATUS
append_to_journal() {
  if [[ $journal_is_open == yes ]]; then
    { journal_entry "$@" >>"$STATE/journal.jsonl"; } 2>/dev/null || true
  fi
}

# journal_entry EVENT COMMAND RESULT STATUS
journal_entry() {
  local event=$1 command=$2 result=$3 status=$4
  local format='{"at":"%s","event":"%s","verb":"%s","phase":"%s",'
  format+='"step":"%s","result":"%s","exit":%d,"ms":%d}\n'

  command=${command//\\/\\\\}
  command=${command//\"/\\\"}
  # shellcheck disable=SC2059 # The format is the constant above.
  printf "$format" "$(timestamp)" "$event" "$VERB" "$PHASE" \
    "$command" "$result" "$status" $((SECONDS * 1000))
}

# Between double quotes, the fields of an entry are: 4 time, 8 event, 12 verb, 16 phase.
latest_journal_entry() {
  awk -F '"' 'END { print $12, $16 ", last active at " $4 }' "$STATE/journal.jsonl"
}
