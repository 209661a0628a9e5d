# ------------------------------------------------------------------------------------------ batches
# A batch is one step, or the same step on several hosts. Each host's part runs as a job.

# In a job, the step that is running. Otherwise, the first step of the batch that is running.
current_step=''

# The steps that have asked for a confirmation, and so run a second time.
asking_steps=' '

# run_in_batches STEP...
run_in_batches() {
  local step batch started
  local previous='' number=0
  local -a batches=()

  for step in "$@"; do
    if [[ ${STEP_BATCH[step]} != "$previous" ]]; then
      previous=${STEP_BATCH[step]}
      batches+=('')
    fi
    batches[${#batches[@]} - 1]+=" $step"
  done

  for batch in "${batches[@]}"; do
    number=$((number + 1))
    # shellcheck disable=SC2086 # One step per word.
    announce_batch "$number of ${#batches[@]}" $batch
    started=$(uptime_tenths)
    # shellcheck disable=SC2086
    run_batch $batch
    add_to_summary "$(($(uptime_tenths) - started))" "${batch##* }"
  done
  print_summary
}

# announce_batch PROGRESS STEP...
# Prints the steps, and asks before they run.
announce_batch() {
  local progress=$1 first=$2
  local step question='Run this step?'

  current_step=$first
  printf '\n== Batch %s, %s elapsed\n' "$progress" "$(time_since "$RUN_STARTED")"
  for step in "${@:2}"; do
    if [[ $VERB == undo ]]; then
      print_heading "$step" "$(describe_undo "$step")"
      continue
    fi
    print_heading "$step" "$(describe_step "$step")"
    if [[ -n ${CONFIRMING_STEP[step]-} ]]; then
      print_heading "${CONFIRMING_STEP[step]}" "$(describe_step "${CONFIRMING_STEP[step]}")"
      question='Run these steps?'
    fi
  done
  if (($# > 2)); then
    question='Run these steps? The hosts work at the same time.'
  fi

  if [[ $assume_yes == no ]] && ! operator_agrees "$question"; then
    problem stopped "stopped before step $first"
    hint "To continue, run: $(resume_command "$first")"
    fail 3
  fi
}

# print_heading STEP DESCRIPTION
print_heading() {
  printf '== Step %s of %s, %s: %s\n' "$1" "${#STEPS[@]}" "${STEP_HOST[$1]}" "$2"
}

operator_agrees() {
  local answer=''

  read -r -u 3 -p "   $1 Type y; anything else stops run.sh: " answer || true
  [[ $answer == y ]]
}

# run_batch STEP...
# Waits for all hosts, and exits if any of them has failed.
run_batch() {
  local step
  local -a failed=() unconfirmed=()

  for step in "$@"; do
    start_job "${STEP_HOST[step]}" "${VERB}_step" "$step"
  done
  wait_for_jobs

  for step in "$@"; do
    load_job_result "${STEP_HOST[step]}"
    if ((job_status != 0)); then
      failed+=("$step")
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
  fail_for_batch "${failed[@]}"
}

# fail_for_batch FAILED_STEP...
# Reports the most serious failure in full, and names the other hosts.
fail_for_batch() {
  local worst_status=0 first=999999
  local step worst_host
  local -a hosts=() to_confirm=()

  for step in "$@"; do
    hosts+=("${STEP_HOST[step]}")
    first=$((step < first ? step : first))
    load_job_result "${STEP_HOST[step]}"
    if is_more_serious "$job_status" "$worst_status"; then
      worst_status=$job_status
      worst_host=${STEP_HOST[step]}
    fi
    if [[ $problem_code == confirmation-required ]]; then
      to_confirm+=(--confirm "$step")
    fi
    if (($# > 1)); then
      print_for "${STEP_HOST[step]}" "FAILED with status $job_status: $problem_text [$problem_code]"
    fi
  done

  load_job_result "$worst_host"
  if (($# > 1)); then
    problem_text="$# hosts have failed: ${hosts[*]}. The most serious failure: $problem_text"
  fi
  if [[ $problem_code == confirmation-required ]]; then
    hint "Do the step as RUNBOOK.md describes it. Then run: $(resume_command "$first")" \
      "${to_confirm[*]}"
  elif [[ -z $problem_hint ]]; then
    hint "Fix the cause, then run: $(resume_command "$first"). $(rollback_hint "$worst_host")"
  fi
  fail "$worst_status"
}

rollback_hint() {
  if [[ $MOVES_CLUSTER == yes && $VERB == apply ]]; then
    echo 'To roll back instead, run: bash run.sh undo'
  else
    echo "To roll back, see RUNBOOK.md, and run its commands on $1 in $STATE/folder"
  fi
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
  print_for "${STEP_HOST[current_step]}" \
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
