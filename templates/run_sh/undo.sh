# --------------------------------------------------------------------------------------------- undo

# The instructions of UNDO_STEPS, by step number. Steps with nothing to undo are missing.
UNDO_INSTRUCTION=()

# Goes up the table. The hosts' journals show which steps have started, so a rerun continues.
undo() {
  local row step instruction
  local -a steps=()

  require_undo_options
  for row in "${UNDO_STEPS[@]}"; do
    read -r step instruction <<<"$row"
    UNDO_INSTRUCTION[step]=$instruction
  done
  begin_run

  for step in $(selected_steps | sort -rn); do
    if ((step < ${to_step:-1})) || [[ -z ${UNDO_INSTRUCTION[step]-} ]]; then
      continue
    fi
    if has_started "$step" || { ((${#steps[@]} > 0)) && was_taken_over "$step"; }; then
      steps+=("$step")
    fi
  done

  if ((${#steps[@]} > 0)); then
    mapfile -t steps < <(in_rollback_order "${steps[@]}")
    run_in_batches "${steps[@]}"
  fi
  print_undo_result ${steps[@]+"${steps[@]}"}
}

require_undo_options() {
  if [[ $MOVES_CLUSTER == no ]]; then
    problem undo-not-supported 'run.sh can roll back only a move of the whole cluster'
    hint 'Follow "Rollback" in RUNBOOK.md.'
    fail 2
  fi
  if [[ -n $from_step$only_host ]]; then
    usage_error 'undo accepts neither --from nor --only, because later steps depend on earlier ones'
  fi
}

# Succeeds if the step may have changed something, and has not been rolled back since.
has_started() {
  local step=$1
  local host=${STEP_HOST[step]} name=${STEP_NAME[step]}

  case ${STEP_KIND[step]}:$name in
    address:add) [[ ${has_new_address[$host]} == yes ]] ;;
    address:remove | address:replace) [[ ${has_old_address[$host]} == no ]] ;;
    phase:*) [[ ${started_on[$host]} == *" $name "* ]] ;;
    manual:*)
      # The operator may have begun the work even if its check has never passed.
      ! is_reversed_manual_step "$step" &&
        { has_completed "$host" "$name" || [[ -n $(last_event "$step") ]]; }
      ;;
  esac
}

# If the planned host is lost, so is the journal that shows whether its step has run.
was_taken_over() {
  [[ $reassigned_steps == *" $1 "* ]] && ! is_reversed_manual_step "$1"
}

# The host cannot know that the operator has reversed a manual step. Only the evidence shows it.
is_reversed_manual_step() {
  [[ ${STEP_KIND[$1]} == manual && $(last_event "$1") == *'"undo-end"'*'"exit":0,'* ]]
}

# last_event STEP
last_event() {
  grep -sF "\"line\":$1," "$EVIDENCE/run.jsonl" | tail -n 1 || true
}

describe_undo() {
  local step=$1

  if [[ ${STEP_KIND[step]} == manual ]]; then
    echo "reverse the manual step ${STEP_NAME[step]}"
  else
    echo "${UNDO_INSTRUCTION[step]}"
  fi
}

undo_step() {
  local step=$1
  local host=${STEP_HOST[step]} name=${STEP_NAME[step]}

  begin_step "$step"
  # The undo of these steps removes the new address.
  if [[ $name == add || $name == add-address ]]; then
    wait_for_address "$host" "${OLD_ADDRESS[$host]}"
  fi
  case ${STEP_KIND[step]} in
    phase) run_until_ready "$host" undo "$name" ;;
    manual) reverse_manual_step "$step" ;;
    address) reverse_address_change "$step" ;;
  esac
  end_step 0
}

reverse_manual_step() {
  local step=$1

  if ! is_confirmed "$step"; then
    print_for "${STEP_HOST[step]}" "NOW: $(describe_undo "$step"): ${UNDO_INSTRUCTION[step]}"
  fi
  require_confirmation "$step" 'the host cannot check that it was reversed'
}

# address_command is not called, because it was written for the way from OLD to NEW.
reverse_address_change() {
  local step=$1
  local host=${STEP_HOST[step]} instruction=${UNDO_INSTRUCTION[step]}

  print_address_change "$host" "$instruction"
  wait_for_address_change "$host" "$instruction" address_change_is_reversed "$step"
}

address_change_is_reversed() {
  local step=$1
  local host=${STEP_HOST[step]}

  connect_to_address "$host" "${OLD_ADDRESS[$host]}" && ! has_started "$step"
}
