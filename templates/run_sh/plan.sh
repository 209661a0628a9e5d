# ---------------------------------------------------------------------------------------- the plan

# The columns of STEPS, by step number.
STEP_BATCH=() STEP_HOST=() STEP_KIND=() STEP_NAME=() STEP_INSTRUCTION=()

# The columns of TIMED_STEPS: each of the two steps, by the number of the other one.
CONFIRMING_STEP=() ARMING_STEP=()

# The numbers of the selected steps that are not done.
open_steps=' '

# The numbers of the steps whose planned host is left out, with a space before and after each.
reassigned_steps=' '

load_steps() {
  local row step batch host kind name instruction confirming

  for row in "${STEPS[@]}"; do
    read -r step batch host kind name instruction <<<"$row"
    STEP_BATCH[step]=$batch
    STEP_HOST[step]=$host
    STEP_KIND[step]=$kind
    STEP_NAME[step]=$name
    STEP_INSTRUCTION[step]=$instruction
  done
  for row in ${TIMED_STEPS[@]+"${TIMED_STEPS[@]}"}; do
    read -r step confirming <<<"$row"
    CONFIRMING_STEP[step]=$confirming
    ARMING_STEP[confirming]=$step
  done
}

# A step that runs once per cluster goes to the first of its hosts that --without has not left out.
reassign_single_steps() {
  local row step candidates host

  for row in ${SINGLE_STEPS[@]+"${SINGLE_STEPS[@]}"}; do
    read -r step candidates <<<"$row"
    for host in $candidates; do
      if ! is_left_out "$host"; then
        STEP_HOST[step]=$host
        break
      fi
      reassigned_steps+="$step "
    done
  done
}

# Prints the numbers of the steps whose hosts are selected.
selected_steps() {
  local step

  for step in "${!STEP_HOST[@]}"; do
    if is_selected "${STEP_HOST[step]}"; then
      printf '%s\n' "$step"
    fi
  done
}

describe_step() {
  local step=$1

  case ${STEP_KIND[step]} in
    phase) echo "bash runbook.sh apply ${STEP_NAME[step]}" ;;
    manual) echo "manual step ${STEP_NAME[step]}" ;;
    address) echo "${STEP_INSTRUCTION[step]}" ;;
  esac
}

# Sets open_steps from what the hosts have reported. Steps that were run by hand count too.
find_open_steps() {
  local step host name completed
  local -A remaining=()
  local -a open=()

  for step in $(selected_steps); do
    host=${STEP_HOST[step]}
    name=${STEP_NAME[step]}
    completed=${remaining[$host]-${completed_on[$host]-}}
    if [[ $completed == *" $name "* ]] && ! is_reversed_manual_step "$step"; then
      # A phase can appear twice, so only what was completed after it counts for later steps.
      remaining[$host]=" ${completed#*" $name "}"
    elif ! address_step_is_done "$host" "$name"; then
      open[step]=yes
      # A timer takes back what was not confirmed.
      open[${ARMING_STEP[step]-$step}]=yes
    fi
  done
  open_steps=" ${!open[*]} "
}

list_steps() {
  local step next state stage=''

  for_each_host show_target || true
  find_open_steps
  read -r next _ <<<"$open_steps"

  for step in $(selected_steps); do
    if [[ ${STEP_STAGE[step]} != "$stage" ]]; then
      stage=${STEP_STAGE[step]}
      print_stage_heading "$stage"
    fi
    if [[ $step == "$next" ]]; then
      state='open  <- next'
    elif [[ $open_steps == *" $step "* ]]; then
      state='open'
    else
      state='done'
    fi
    printf '%4s  %-12s  %-42s  %s\n' \
      "$step" "${STEP_HOST[step]}" "$(describe_step "$step")" "$state"
  done

  if [[ -n $next ]]; then
    printf '\nTo continue, run: %s\n' "$RUN_SH apply$repeated_options${to_step:+ --to $to_step}"
  else
    printf '\nAll steps are done.\n'
  fi
}

apply() {
  local first=$from_step last=${to_step:-999999}
  local step
  local -a steps=()

  begin_run
  find_open_steps
  if [[ -z $first ]]; then
    read -r first _ <<<"$open_steps 999999"
  fi

  for step in $(selected_steps); do
    if ((step < first || step > last)); then
      continue
    fi
    # A step that confirms another one runs together with it, even if --to would end before it.
    if [[ -n ${ARMING_STEP[step]-} ]] && ((ARMING_STEP[step] >= first)); then
      continue
    fi
    steps+=("$step")
  done

  if ((${#steps[@]} > 0)); then
    require_manual_steps_before "${steps[0]}"
    run_in_batches "${steps[@]}"
  fi
  print_apply_result ${steps[@]+"${steps[@]}"}
}

# What apply and undo do first.
begin_run() {
  start_log
  require_reviewed_folder
  require_signatures
  if [[ $CUTS_OVER == yes ]]; then
    wait_for_absent_hosts
  fi
  for_each_host trace_target || fail_for_hosts
  trap end_run EXIT
}

end_run() {
  for_each_host collect_evidence || true
  clean_up
}

# apply_step STEP
apply_step() {
  local step=$1
  local confirming=${CONFIRMING_STEP[step]-}

  begin_step "$step"
  if [[ -n $confirming ]]; then
    run_arming_phase "$step"
  elif [[ -n ${ARMING_STEP[step]-} ]]; then
    run_confirming_phase "$step"
  else
    case ${STEP_KIND[step]} in
      phase) run_phase "${STEP_HOST[step]}" "${STEP_NAME[step]}" ;;
      manual) run_manual_step "$step" ;;
      address) change_address "$step" ;;
    esac
  fi
  end_step 0

  # The timer is running, so this host does not wait for the others in its batch.
  if [[ -n $confirming ]]; then
    apply_step "$confirming"
  fi
}

# resume_command STEP
resume_command() {
  local step=$1
  local options=$repeated_options${to_step:+ --to $to_step}

  if [[ $VERB == undo ]]; then
    printf '%s\n' "$RUN_SH undo$options"
  else
    printf '%s\n' "$RUN_SH apply --from ${ARMING_STEP[step]-$step}$options"
  fi
}
