# -------------------------------------------------------------------------------- the end of a run
# With --embedded, "etcd-renumber recover" prints the result and the next command instead.

# The result must stay within the last 20 lines.
readonly MAX_HOSTS_SHOWN=5

# print_apply_result [STEP...]
# These steps have just run.
print_apply_result() {
  local next

  if [[ $is_embedded == yes ]]; then
    return 0
  fi
  next=$(first_open_step_except "$@")
  repeat_warnings
  if [[ -n $next ]]; then
    print_hold_before "$next"
    print_result "PAUSED before step $next of ${#STEPS[@]}. All selected steps are done."
    if [[ ${STEP_NAME[next - 1]-} == narrow-objects && ${#SERVICE_MOVES[@]} -gt 0 ]]; then
      print_field Now 'Test these from outside the cluster, and change their DNS records:' \
        "${SERVICE_MOVES[@]}"
    fi
    print_unwrapped_field Continue \
      "$RUN_SH apply --from $(step_after_pause "${ARMING_STEP[next]-$next}")$repeated_options"
  elif [[ -n $only_host ]]; then
    print_result "All steps of $only_host are done. The other hosts were not checked."
  elif (($# == 0)); then
    print_result 'All steps were already done. This run has not checked the cluster.'
  else
    print_result "DONE in $(time_since "$RUN_STARTED"). All steps of $CHANGE have passed."
    print_addresses
    if [[ ${STEP_NAME[${*: -1}]} == verify-cluster && $HAS_BASELINE == yes ]]; then
      print_field Checked 'Nodes, workloads and Services: no new fault, apart from any warnings.'
    fi
    print_field Next "${NEXT_TASKS[@]}"
    print_unwrapped_field Report "etcd-renumber report $(printf '%q' "$SHOWN_FOLDER")"
  fi
}

# print_undo_result [STEP...]
print_undo_result() {
  repeat_warnings
  if (($# == 0)); then
    print_result 'None of the selected steps needs a rollback.'
  elif ((${to_step:-1} > 1)); then
    print_result "ROLLED BACK to before step $to_step in $(time_since "$RUN_STARTED")."
    print_unwrapped_field Continue "$RUN_SH undo$repeated_options"
  else
    print_result "ROLLED BACK in $(time_since "$RUN_STARTED"). All steps of $CHANGE are undone."
    print_field Next 'See "Rollback" in RUNBOOK.md for what remains on the hosts.'
  fi
}

print_result() {
  print_line ''
  print_styled "$BOLD" "$1" 0
}

# first_open_step_except [STEP...]
first_open_step_except() {
  local step
  local -a has_run=()

  for step in "$@"; do
    has_run[step]=yes
    has_run[${CONFIRMING_STEP[step]-$step}]=yes
  done
  for step in $open_steps; do
    if [[ -z ${has_run[step]-} ]]; then
      echo "$step"
      return 0
    fi
  done
}

repeat_warnings() {
  local warnings

  if warnings=$(grep -s '^[^ ]* WARNING: ' "$WORK/notices"); then
    print_result '== Warnings of this run'
    print_notices 0 <<<"$warnings"
  fi
}

print_addresses() {
  local host
  local -a rows=()

  for host in "${HOST_NAMES[@]}"; do
    if is_selected "$host" && [[ ${OLD_ADDRESS[$host]} != "${NEW_ADDRESS[$host]}" ]]; then
      rows+=("$host: ${OLD_ADDRESS[$host]} -> ${NEW_ADDRESS[$host]}")
    fi
  done
  if ((${#rows[@]} > MAX_HOSTS_SHOWN)); then
    rows=("${rows[@]:0:MAX_HOSTS_SHOWN}" "and $((${#rows[@]} - MAX_HOSTS_SHOWN)) more")
  fi
  print_field Moved ${rows[@]+"${rows[@]}"} ${API_MOVE:+"the API: $API_MOVE"}
  if [[ $left_out != ' ' ]]; then
    print_field 'Left out' "${left_out# }"
  fi
}

# fail_for_batch FAILED_STEP...
# Reports the most serious failure in full, and the others only if their codes differ.
fail_for_batch() {
  local worst_status=0 first=999999 confirmations='' next_command=''
  local step worst_host worst_code
  local -a similar=()

  for step in "$@"; do
    first=$((step < first ? step : first))
    load_job_result "${STEP_HOST[step]}"
    if is_more_serious "$job_status" "$worst_status"; then
      worst_status=$job_status
      worst_code=$problem_code
      worst_host=${STEP_HOST[step]}
    fi
  done
  for step in "$@"; do
    load_job_result "${STEP_HOST[step]}"
    if [[ $problem_code != "$worst_code" ]]; then
      print_for "${STEP_HOST[step]}" "$problem_text [$problem_code]" >&2
      continue
    fi
    if [[ ${STEP_HOST[step]} != "$worst_host" ]]; then
      similar+=("${STEP_HOST[step]}")
    fi
    if [[ $problem_code == confirmation-required ]]; then
      confirmations+=" --confirm $step"
    fi
  done

  load_job_result "$worst_host"
  # A hint of run.sh itself already has the way to continue.
  if [[ -z $problem_hint ]]; then
    hint "${runbook_hint:-See step $first in RUNBOOK.md.}"
    next_command=$(resume_command "$first")$confirmations
  fi
  print_problem
  if ((${#similar[@]} > 0)); then
    print_prose "The step has stopped with the same code on: ${similar[*]}" >&2
  fi
  if [[ $is_embedded == no ]]; then
    print_choices "$worst_host" "$next_command" >&2
  fi
  exit "$worst_status"
}

# print_choices FAILED_HOST COMMAND
print_choices() {
  local host=$1 next_command=$2

  print_line ''
  if [[ $VERB == undo ]]; then
    print_field State "The rollback has stopped in the stage $current_stage."
  else
    print_field State "$CHANGE is NOT complete. It has stopped in the stage $current_stage." \
      "${STAGE_STATE[$current_stage]}"
    print_field Rollback "$ROLLBACK_IMPACT See \"Rollback\" in RUNBOOK.md."
  fi
  if [[ $MOVES_CLUSTER == no ]]; then
    print_unwrapped_field Runbook "on $host in $STATE/folder"
  fi
  print_unwrapped_field Log "$SHOWN_LOG"
  if [[ -n $next_command ]]; then
    print_field Next 'Follow the hint above, then continue. It is safe to repeat a step.'
    if will_pass_hold_unasked; then
      print_field '' 'With --yes, it does not ask at the hold. To stop there, add: --to hold'
    fi
    print_unwrapped_field Continue "$next_command"
  fi
}

will_pass_hold_unasked() {
  local hold=${STAGE_LAST[hold]-0}

  [[ $VERB == apply && $assume_yes == yes ]] &&
    ((current_step <= hold && ${to_step:-999999} > hold))
}
