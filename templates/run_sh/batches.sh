# ------------------------------------------------------------------------------------------ batches
# A batch is one step, or the same step on several hosts. Each host's part runs as a job.

# In a job, the step that is running. Otherwise, the first step of the batch that is running.
current_step=''

# The steps that have asked for a confirmation, and so run a second time.
asking_steps=' '

batch_started=0

# run_in_batches STEP...
run_in_batches() {
  local step batch
  local previous=''
  local -a batches=()

  for step in "$@"; do
    if [[ ${STEP_BATCH[step]} != "$previous" ]]; then
      previous=${STEP_BATCH[step]}
      batches+=('')
    fi
    batches[${#batches[@]} - 1]+=" $step"
  done

  print_opening "$@"
  # shellcheck disable=SC2086 # One step per word.
  for batch in "${batches[@]}"; do
    announce_batch $batch
    keep_log
    batch_started=$(uptime_tenths)
    run_batch $batch
    print_batch_result ok $batch
    add_to_summary "$(($(uptime_tenths) - batch_started))" "${batch##* }"
  done
  trace_summary
}

# announce_batch STEP...
announce_batch() {
  local first=$1
  local step question='Run this step?'

  current_step=$first
  print_hold_before "$first"
  enter_stage_of "$first"
  for step in "$@"; do
    if [[ $VERB == undo ]]; then
      announce_step "$step" "$(describe_undo "$step")"
      continue
    fi
    announce_step "$step" "$(describe_step "$step")"
    if [[ -n ${CONFIRMING_STEP[step]-} ]]; then
      announce_step "${CONFIRMING_STEP[step]}" "$(describe_step "${CONFIRMING_STEP[step]}")"
      question='Run these steps?'
    fi
  done
  if (($# > 1)); then
    question='Run these steps? The hosts work at the same time.'
  fi
  if [[ $asks_for_each_batch == yes ]]; then
    require_consent "$first" "$question"
  fi
}

# announce_step STEP DESCRIPTION
announce_step() {
  local heading="== Step $1 of ${#STEPS[@]}, ${STEP_HOST[$1]}: $2"

  if [[ $asks_for_each_batch == yes ]]; then
    print_line "$heading"
  else
    trace print_line "$heading"
  fi
}

# run_batch STEP...
# Waits for all hosts, and exits if any of them has failed.
run_batch() {
  local step result=stop
  local -a failed=() unconfirmed=()

  for step in "$@"; do
    set_activity "${STEP_HOST[step]}" ''
    start_job "${STEP_HOST[step]}" "${VERB}_step" "$step"
  done
  watch_jobs "$@"

  for step in "$@"; do
    load_job_result "${STEP_HOST[step]}"
    if ((job_status != 0)); then
      failed+=("$step")
    fi
    if ((job_status != 0 && job_status != 3)); then
      result=FAIL
    fi
    if ((job_status == 3)) && [[ $problem_code == confirmation-required ]]; then
      unconfirmed+=("$step")
    fi
  done
  if ((${#failed[@]} == 0)); then
    return 0
  fi

  # Jobs cannot ask, because they share the terminal. One answer counts for all of them.
  if ((${#unconfirmed[@]} == ${#failed[@]})) && operator_confirms "${unconfirmed[@]}"; then
    confirmed+="${unconfirmed[*]} "
    asking_steps+="${unconfirmed[*]} "
    run_batch "${unconfirmed[@]}"
    return 0
  fi
  for step in ${unconfirmed[@]+"${unconfirmed[@]}"}; do
    record_event end "$step" 3
  done
  print_batch_result "$result" "${failed[@]}"
  fail_for_batch "${failed[@]}"
}

# --------------------------------------------------------------------------------- a step in a job

step_started=0

begin_step() {
  current_step=$1
  step_started=$(uptime_tenths)
  if [[ $asking_steps != *" $current_step "* ]]; then
    record_event begin "$current_step" 0
  fi
}

# end_step STATUS
end_step() {
  local status=$1 result='is done'

  if ((status != 0)); then
    result='has failed'
  fi
  record_event end "$current_step" "$status"
  trace print_for "${STEP_HOST[current_step]}" \
    "Step $current_step $result after $(time_since "$step_started")."
}

# fail_step STATUS [HINT...]
# Ends the current step and its job with the latest problem.
fail_step() {
  end_step "$1"
  problem "$problem_code" "step $current_step, ${STEP_HOST[current_step]}: $problem_text"
  hint "${@:2}"
  exit_job "$1"
}
