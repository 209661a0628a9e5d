# ------------------------------------------------------------------------------------------- stages
# A stage is a range of steps. Without --yes, run.sh asks at the start and before some stages.

# The columns of STAGES, by stage name.
STAGE_NAMES=()
declare -A STAGE_NUMBER=() STAGE_FIRST=() STAGE_LAST=()
declare -A STAGE_TITLE=() STAGE_QUESTION=() STAGE_STATE=()

# The name of each step's stage, by step number.
STEP_STAGE=()

# Empty until the first batch is announced.
current_stage=''

load_stages() {
  local row stage first last title question state step

  for row in "${STAGES[@]}"; do
    IFS='|' read -r stage first last title question state <<<"$row"
    STAGE_NAMES+=("$stage")
    STAGE_NUMBER[$stage]=${#STAGE_NAMES[@]}
    STAGE_FIRST[$stage]=$first
    STAGE_LAST[$stage]=$last
    STAGE_TITLE[$stage]=$title
    STAGE_QUESTION[$stage]=$question
    STAGE_STATE[$stage]=$state
    for ((step = first; step <= last; step++)); do
      STEP_STAGE[step]=$stage
    done
  done
}

# step_of_option --from|--to NUMBER|STAGE
# Both options include the whole stage.
step_of_option() {
  local option=$1 value=$2

  if ! contains_word "$value" "${STAGE_NAMES[@]}"; then
    echo "$value"
  elif [[ $option == --to && $VERB != undo ]]; then
    echo "${STAGE_LAST[$value]}"
  else
    echo "${STAGE_FIRST[$value]}"
  fi
}

# print_opening STEP...
print_opening() {
  local step stage=''

  if [[ $is_embedded == yes ]]; then
    return 0
  fi
  print_line "$CHANGE on $CLUSTER: $VERB, steps $(step_range "$@")"
  print_line "Log: $SHOWN_LOG"
  if [[ $VERB == undo ]]; then
    print_field Impact "$ROLLBACK_IMPACT"
  elif [[ $assume_yes == no ]]; then
    print_line ''
    for step in "$@"; do
      if [[ ${STEP_STAGE[step]} != "$stage" ]]; then
        stage=${STEP_STAGE[step]}
        print_field "$stage" "${STAGE_TITLE[$stage]}${STAGE_QUESTION[$stage]:+ (asks first)}"
      fi
    done
  fi
}

# enter_stage_of STEP
enter_stage_of() {
  local step=$1
  local stage=${STEP_STAGE[step]}

  if [[ $stage == "$current_stage" ]]; then
    return 0
  fi
  # With --step, the question about the batch follows.
  if [[ $asks_for_each_batch == no ]]; then
    if [[ $VERB == apply && -n ${STAGE_QUESTION[$stage]} ]]; then
      require_consent "$step" "${STAGE_QUESTION[$stage]}"
    elif [[ -z $current_stage ]]; then
      require_consent "$step" 'Start?'
    fi
  fi
  if [[ $is_embedded == no ]] || begins_stage "$step"; then
    print_stage_heading "$stage"
  fi
  current_stage=$stage
}

# Succeeds if no selected step of the same stage comes before this one.
begins_stage() {
  local step=$1
  local earlier

  for ((earlier = ${STAGE_FIRST[${STEP_STAGE[step]}]}; earlier < step; earlier++)); do
    if is_selected "${STEP_HOST[earlier]}"; then
      return 1
    fi
  done
}

print_stage_heading() {
  local stage=$1
  local position="${STAGE_NUMBER[$stage]} of ${#STAGE_NAMES[@]}"

  print_line ''
  if [[ $VERB == undo ]]; then
    print_styled "$BOLD" "== Roll back stage $position, $stage"
  elif [[ $is_embedded == yes ]]; then
    print_styled "$BOLD" "== Stage $stage: ${STAGE_TITLE[$stage]}"
  else
    print_styled "$BOLD" "== Stage $position, $stage: ${STAGE_TITLE[$stage]}"
  fi
}

# Succeeds if this is the first step after the hold.
follows_hold() {
  [[ $VERB == apply && ${STEP_STAGE[${STAGE_FIRST[${STEP_STAGE[$1]}]} - 1]-} == hold ]] &&
    begins_stage "$1"
}

# print_hold_before STEP
# With --yes too, the output must show what no host has checked.
print_hold_before() {
  if follows_hold "$1"; then
    print_line ''
    print_field HOLD "${HOLD_NOTES[@]}"
  fi
}

# require_consent STEP QUESTION
require_consent() {
  local step=$1 question=$2

  if [[ $assume_yes == no ]] && ! operator_agrees "$question"; then
    problem stopped "stopped before step $step"
    hint "To continue, run: $(resume_command "$(step_after_pause "$step")")"
    fail 3
  fi
}

# After a pause, the findings of the hold are out of date.
step_after_pause() {
  if follows_hold "$1"; then
    echo "${STAGE_FIRST[hold]}"
  else
    echo "$1"
  fi
}

operator_agrees() {
  local answer=''

  read -r -u 3 -p $'\n'"$1 [y/N] " answer || true
  log_line "$1 Answer: $answer"
  [[ $answer == y ]]
}
