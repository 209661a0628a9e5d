# ---------------------------------------------------------------------------------------- the plan

# The columns of STEPS, by step number.
STEP_HOST=() STEP_KIND=() STEP_NAME=() STEP_INSTRUCTION=()

# The numbers of the selected steps that are not done.
open_steps=' '

# The step that is running.
current_step=''

load_steps() {
  local row step host kind name instruction

  for row in "${STEPS[@]}"; do
    read -r step host kind name instruction <<<"$row"
    STEP_HOST[step]=$host
    STEP_KIND[step]=$kind
    STEP_NAME[step]=$name
    STEP_INSTRUCTION[step]=$instruction
  done
}

# A step that runs once per cluster goes to the first member that --without has not left out.
reassign_first_member_steps() {
  local host step

  for host in "${HOST_NAMES[@]}"; do
    if is_member "$host" && ! is_left_out "$host"; then
      for step in $FIRST_MEMBER_STEPS; do
        STEP_HOST[step]=$host
      done
      return 0
    fi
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

  open_steps=' '
  for step in $(selected_steps); do
    host=${STEP_HOST[step]}
    name=${STEP_NAME[step]}
    completed=${remaining[$host]-${completed_on[$host]-}}
    if [[ $completed == *" $name "* ]]; then
      # A phase can appear twice, so only what was completed after it counts for later steps.
      remaining[$host]=" ${completed#*" $name "}"
    elif ! address_step_is_done "$host" "$name"; then
      open_steps+="$step "
    fi
  done
}

list_steps() {
  local step next state

  for_each_host show_target || true
  find_open_steps
  read -r next _ <<<"$open_steps"

  for step in $(selected_steps); do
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
    printf '\nTo continue, run: bash run.sh apply%s\n' "$repeated_options"
  else
    printf '\nAll steps are done.\n'
  fi
}

apply() {
  local first=$from_step
  local step

  require_reviewed_folder
  require_signatures
  for_each_host show_target || fail_for_hosts
  find_open_steps
  if [[ -z $first ]]; then
    read -r first _ <<<"$open_steps 999999"
  fi

  trap 'for_each_host collect_evidence || true' EXIT
  trap 'on_signal 130' INT
  trap 'on_signal 143' TERM HUP

  for step in $(selected_steps); do
    if ((step < first || step > to_step)); then
      continue
    fi
    if [[ -z $current_step ]]; then
      require_manual_steps_before "$step"
    fi
    run_step "$step"
  done
  printf '\nAll selected steps are done.\n'
}

run_step() {
  local step=$1

  current_step=$step
  printf '\n== Step %s of %s, %s: %s\n' \
    "$step" "${#STEPS[@]}" "${STEP_HOST[step]}" "$(describe_step "$step")"
  if [[ $assume_yes == no ]]; then
    require_yes "$step" 'Run this step?'
  fi

  record_event begin "$step" 0
  case ${STEP_KIND[step]} in
    phase) run_phase "${STEP_HOST[step]}" "${STEP_NAME[step]}" ;;
    manual) run_manual_step "$step" ;;
    address) change_address "$step" ;;
  esac
  record_event end "$step" 0
}

# require_yes STEP QUESTION
require_yes() {
  local step=$1 question=$2

  if ! operator_agrees "$question"; then
    problem stopped "stopped before step $step"
    hint "To continue, run: $(resume_command "$step")"
    fail 3
  fi
}

operator_agrees() {
  local answer=''

  read -r -u 3 -p "   $1 Type y; anything else stops run.sh: " answer || true
  [[ $answer == y ]]
}

resume_command() {
  printf 'bash run.sh apply --from %s%s\n' "$1" "$repeated_options"
}

# fail_step STATUS [HINT...]
# Records the end of the current step, prints the latest problem and exits.
fail_step() {
  local status=$1 advice=${*:2}
  local host=${STEP_HOST[current_step]}

  record_event end "$current_step" "$status"
  problem "$problem_code" "step $current_step, $host: $problem_text"
  if [[ -n $advice ]]; then
    hint "$advice"
  else
    hint "Fix the cause, then run: $(resume_command "$current_step")." \
      "To roll back, see RUNBOOK.md, and run its commands on $host in $STATE/folder"
  fi
  fail "$status"
}

on_signal() {
  local status=$1

  trap - EXIT
  problem interrupted "interrupted at step ${current_step:-1}." \
    'A phase that has started continues on its host'
  hint "To wait for it and continue, run: $(resume_command "${current_step:-1}")"
  fail "$status"
}
