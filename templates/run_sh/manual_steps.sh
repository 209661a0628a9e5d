# ------------------------------------------------------------------------------------ manual steps

# The operator does the work. The phase only checks it, and is repeated until the check passes.
run_manual_step() {
  local step=$1
  local host=${STEP_HOST[step]} phase=${STEP_NAME[step]}
  local deadline=$(($(uptime_seconds) + operator_seconds))
  local output=all reported=''
  local began seconds
  local -a confirmation=()

  while true; do
    began=$(uptime_seconds)
    run_runbook "$host" "$output" apply "$phase" ${confirmation[@]+"${confirmation[@]}"}
    output=progress
    case $runbook_status in
      0) return 0 ;;
      3) ;;
      *) fail_for_runbook ;;
    esac

    # A confirmation replaces only a check that is impossible, never a check that has failed.
    if [[ $runbook_code == confirmation-required && ${#confirmation[@]} == 0 ]]; then
      if ! is_confirmed "$step"; then
        print_manual_step "$step"
      fi
      require_confirmation "$step" "$runbook_error"
      confirmation=(--confirm)
      continue
    fi

    if [[ $runbook_error != "$reported" ]]; then
      reported=$runbook_error
      print_manual_step "$step"
      print_for "$host" "Checking every few seconds for up to $operator_seconds s."
    fi
    if (($(uptime_seconds) >= deadline)); then
      problem manual-step-not-done "timed out after $operator_seconds s waiting for the manual" \
        "step $phase: $runbook_error [$runbook_code]"
      fail_step 3
    fi
    # A slow check searches a large cluster, and must not keep its API busy all the time.
    seconds=$(($(uptime_seconds) - began))
    sleep $((seconds > 3 ? seconds : 3))
  done
}

print_manual_step() {
  local step=$1
  local host=${STEP_HOST[step]}

  print_for "$host" "NOW: manual step $step, ${STEP_NAME[step]}: ${STEP_INSTRUCTION[step]}"
  print_for "$host" "     Found: $runbook_error"
  print_runbook_hint "$host"
}

is_confirmed() {
  local step=$1

  [[ $confirmed == *" $step "* || $confirmed == *" ${STEP_NAME[step]} "* ]]
}

# require_confirmation STEP REASON
# Without a confirmation, the job ends. run_batch then asks the operator, and starts it again.
require_confirmation() {
  local step=$1 reason=$2

  if ! is_confirmed "$step"; then
    problem confirmation-required "step $step, ${STEP_HOST[step]}:" \
      "${STEP_NAME[step]} needs your confirmation: $reason"
    exit_job 3
  fi
  record_event confirmed "$step" 0
}

# operator_confirms STEP...
operator_confirms() {
  local step names=''

  for step in "$@"; do
    names+=" ${STEP_HOST[step]}"
  done
  print_new_notices
  [[ $assume_yes == no ]] && operator_agrees "Do you confirm what is described above, for$names?"
}

# require_manual_steps_before STEP
# --from may pass over an open manual step only if --confirm names it. The evidence records that.
require_manual_steps_before() {
  local first=$1
  local step
  local -a skipped=()

  for step in $open_steps; do
    if ((step >= first)) || [[ ${STEP_KIND[step]} != manual ]]; then
      continue
    fi
    if ! is_confirmed "$step"; then
      problem manual-step-skipped "--from $from_step would skip the manual step $step," \
        "${STEP_NAME[step]} on ${STEP_HOST[step]}, which has not been checked"
      hint "Run: $(resume_command "$step"). To skip its check instead, add: --confirm $step"
      fail 3
    fi
    skipped+=("$step")
  done

  for step in ${skipped[@]+"${skipped[@]}"}; do
    print_for "${STEP_HOST[step]}" "WARNING: the manual step $step, ${STEP_NAME[step]}," \
      'is confirmed but not checked. [step-skipped]'
    record_event passed "$step" 0
  done
}
