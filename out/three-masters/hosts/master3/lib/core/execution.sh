# shellcheck shell=bash
# Running and checking. The verbs share the code of each phase, and differ only here:
#
#                  run                  require               wait_for
#   apply, undo    runs the command     stops the phase       waits, or stops the phase
#   plan           prints it            prints a failure      does nothing
#   verify         counts a failure     counts a failure      waits briefly, or counts a failure

# What this run has stopped and not yet started again, as a sentence for the operator.
outage=''

commands_run=0

# ---------------------------------------------------------------------------------------- commands

# run COMMAND...
# Every change to the host goes through one of these three functions.
run() {
  execute /dev/stdout "$@" || fail 1
}

# run_to_file FILE COMMAND...
run_to_file() {
  execute "$@" || fail 1
}

# run_and_ignore_failure COMMAND...
run_and_ignore_failure() {
  execute /dev/stdout "$@" || true
}

# execute OUTPUT_FILE COMMAND...
# Prints the command so that it can be pasted, runs it, and journals its exit status.
execute() {
  local output_file=$1
  local line messages
  local status=0
  shift

  require_successful_queries
  line=$(quote_words "$@")
  if [[ $output_file != /dev/stdout ]]; then
    line+=" >$(quote_words "$output_file")"
  fi

  if [[ $VERB == plan ]]; then
    note "would run: $line"
    return 0
  fi
  if [[ $VERB == verify ]]; then
    problem command-pending "this command has not run yet: $line"
    hint "Run: bash runbook.sh apply $PHASE"
    refuse 1
    return 0
  fi

  note "# $line"
  commands_run=$((commands_run + 1))
  journal_pending_command "$line"
  # File descriptor 9 is the lock. A process that outlives this run must not keep it.
  messages=$("$@" </dev/null 2>&1 >"$output_file" 9>&-) || status=$?
  journal_command "$line" "$status"

  if ((status != 0)); then
    messages=$(tail -n 3 <<<"$messages")
    problem command-failed "exit status $status from: $line: ${messages//$'\n'/; }"
    return 1
  fi
}

# ------------------------------------------------------------------------------------------ checks

# require STATUS CHECK...
# Refuses the phase unless the check passes. Status 3: not ready. Status 4: not as reviewed.
require() {
  local status=$1

  if ! with_retries "${@:2}"; then
    refuse "$status"
  fi
}

# require_within SECONDS CHECK...
# Like "require 3", for something that may need a moment after an earlier step.
require_within() {
  passes_within "$@" || refuse 3
}

# passes_within SECONDS CHECK...
# plan and verify try only once.
passes_within() {
  local deadline=$(($(uptime_seconds) + $1))

  until "${@:2}"; do
    if ! is_changing || (($(uptime_seconds) >= deadline)); then
      return 1
    fi
    sleep 1
  done
}

# with_retries CHECK...
# Tries up to three times, because a member that has just started may miss one query.
with_retries() {
  for _ in 1 2; do
    if "$@"; then
      return 0
    fi
    sleep 1
  done
  "$@"
}

# passes_steadily CHECK...
# Succeeds if the check passes three times in a row before it has failed three times.
passes_steadily() {
  local passes=0 failures=0

  while ((failures < 3)); do
    if "$@"; then
      passes=$((passes + 1))
    else
      passes=0
      failures=$((failures + 1))
    fi
    if ((passes == 3)); then
      return 0
    fi
    sleep 0.5
  done
  return 1
}

# wait_for SECONDS DESCRIPTION CHECK...
wait_for() {
  wait_for_passes 1 "$@"
}

# wait_for_stable SECONDS DESCRIPTION CHECK...
# After a change, the check must pass twice in a row. A process in a crash loop can pass once.
wait_for_stable() {
  if ((commands_run > 0)); then
    wait_for_passes 2 "$@"
  else
    wait_for_passes 1 "$@"
  fi
}

# wait_for_passes COUNT SECONDS DESCRIPTION CHECK...
wait_for_passes() {
  local needed=$1 seconds=$2 description=$3
  local passes=0 failures=0 reported=''
  local deadline cause

  if [[ $VERB == plan ]]; then
    return 0
  fi
  # verify waits only long enough to see a Lease renewed.
  if [[ $VERB == verify ]]; then
    seconds=20
  fi
  deadline=$(($(uptime_seconds) + seconds))

  while true; do
    if "${@:4}"; then
      require_successful_queries
      passes=$((passes + 1))
      if ((passes == needed)); then
        note "ok: $description"
        return 0
      fi
    elif (($(uptime_seconds) >= deadline)); then
      problem_text="timed out after $seconds s waiting until $description: $problem_text"
      cause=$("${problem_explainer[@]}") || cause='Its cause could not be read'
      problem_text+=${cause:+. $cause}
      refuse 5
      return 0
    else
      passes=0
      failures=$((failures + 1))
      if [[ $problem_text != "$reported" ]]; then
        reported=$problem_text
        note "waiting: $problem_text"
      fi
    fi
    # Most waits are short. In a long one, fast polling would take processor time from an API
    # server that is starting. Between two passes, a process must have time to crash.
    if ((passes == 0 && failures <= 6)); then
      sleep 0.3
    else
      sleep 0.7
    fi
  done
}

# The clock can jump when NTP corrects it. The uptime cannot.
uptime_seconds() {
  local uptime

  read -r uptime _ </proc/uptime
  printf '%s\n' "${uptime%.*}"
}
