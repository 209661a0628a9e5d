# shellcheck shell=bash
# This host's phases, and which of them have run.

# The steps that are not phases.
readonly -a ADDRESS_STEPS=(add remove replace)

# Prints the phase that was applied last and not undone, even if it failed. Checks do not count.
latest_phase() {
  awk -F '"' '
    { event = $8; verb = $12; phase = $16 }
    event == "begin" && verb == "apply" && phase !~ /^check-/ { latest = phase }
    event == "end" && verb == "undo" && phase == latest && /"exit":0,/ { latest = "" }
    END { print latest }
  ' "$STATE/journal.jsonl" 2>/dev/null || true
}

# Prints this host's phases, one per line.
own_phases() {
  local step name
  local -a printed=("${ADDRESS_STEPS[@]}")

  for step in "${STEPS[@]}"; do
    name=${step#*:}
    if ! contains_word "$name" "${printed[@]}"; then
      printf '%s\n' "$name"
      printed+=("$name")
    fi
  done
}

has_own_phase() {
  contains_word "$1" ${STEPS[@]+"${STEPS[@]#*:}"} && ! contains_word "$1" "${ADDRESS_STEPS[@]}"
}

# require_completed PHASE...
require_completed() {
  local phase

  for phase in "$@"; do
    if [[ $completed_before != *" $phase "* ]]; then
      problem phase-not-completed "the phase $phase has not been completed on this host"
      hint "First run: bash runbook.sh apply $phase"
      refuse 3
    fi
  done
}

# require_completed_if_planned PHASE
require_completed_if_planned() {
  if has_own_phase "$1"; then
    require_completed "$1"
  fi
}

# require_undone PHASE...
require_undone() {
  local phase

  for phase in "$@"; do
    if is_applied "$phase"; then
      problem later-phase-applied "the phase $phase has been applied on this host"
      hint "First run: bash runbook.sh undo $phase"
      refuse 3
    fi
  done
}

# Succeeds in the phases that check the cluster while it has only its old addresses.
is_before_any_move() {
  contains_word "$PHASE" preflight check-ready
}

# A switch that was killed halfway is not complete, but it must be undone too.
is_applied() {
  local phase=$1

  if [[ $phase == switch ]]; then
    [[ $(remembered switched old) != old ]]
  else
    [[ $completed_before == *" $phase "* ]]
  fi
}

# Another plan for this cluster that stopped halfway often explains why a phase is refused.
note_unfinished_changes() {
  local backup directory completed

  # A recovery finishes only after a further one has repaired the workers that it has found.
  if [[ $RECOVERS == yes ]]; then
    return 0
  fi
  for backup in "${STATE%/*}"/*/backup; do
    directory=${backup%/backup}
    if [[ ! -d $backup || $directory == "$STATE" ]]; then
      continue
    fi
    completed=$(completed_phases "$directory/journal.jsonl")
    if [[ $completed != *' finish '* && $completed != *' reopen '* ]]; then
      note "WARNING: plan ${directory##*/} is unfinished on this host." \
        'Finish or undo it with its own folder. [unfinished-change]'
    fi
  done
}

is_first_api_server() {
  [[ $HOST == "${API_SERVERS[0]}" ]]
}

# runs_on_another_api_server PHASE
runs_on_another_api_server() {
  contains_word "$1" ${FIRST_API_SERVER_PHASES[@]+"${FIRST_API_SERVER_PHASES[@]}"} &&
    ! is_first_api_server
}
