# ------------------------------------------------------------------------------------------ phases

# The result of the latest run of a runbook. The status is a number, or "killed".
runbook_status='' runbook_code='' runbook_error='' runbook_hint=''

# run_phase HOST PHASE
run_phase() {
  local host=$1 phase=$2

  if [[ $phase == restore ]]; then
    deliver_snapshot "$host"
    run_until_ready "$host" apply restore "${restore_arguments[@]}"
  else
    run_until_ready "$host" apply "$phase"
  fi
}

# run_until_ready HOST VERB PHASE [ARGUMENT...]
# Retries after exit status 3 and after a failed verify, because neither has changed anything.
run_until_ready() {
  local host=$1 verb=$2
  local deadline=$(($(uptime_seconds) + retry_seconds))
  local output=all reported='' pause=1
  local -a confirmation=()

  while true; do
    run_runbook "$host" "$output" "${@:2}" ${confirmation[@]+"${confirmation[@]}"}
    if [[ $runbook_status == 0 ]]; then
      return 0
    fi
    if [[ $runbook_code == confirmation-required && ${#confirmation[@]} == 0 ]]; then
      if [[ $assume_yes == no ]] && ! is_confirmed "$current_step"; then
        print_for "$host" "Step $current_step needs your confirmation: $runbook_error"
        print_runbook_hint "$host"
      fi
      require_confirmation "$current_step" "$runbook_error"
      confirmation=(--confirm)
      continue
    fi
    if ! is_not_ready "$verb" "$runbook_status" || (($(uptime_seconds) >= deadline)); then
      fail_for_runbook
    fi
    if [[ $runbook_error != "$reported" ]]; then
      reported=$runbook_error
      print_for "$host" "Not ready: $runbook_error [$runbook_code]." \
        "Retrying for up to $((deadline - $(uptime_seconds))) s."
      print_runbook_hint "$host"
    fi
    output=progress
    sleep "$pause"
    pause=$((pause < 5 ? pause * 2 : 10))
  done
}

print_runbook_hint() {
  if [[ -n $runbook_hint ]]; then
    print_for "$1" "     Hint: $runbook_hint"
  fi
}

# is_not_ready VERB STATUS
is_not_ready() {
  [[ $2 == 3 || ($1 == verify && $2 == 1) ]]
}

fail_for_runbook() {
  # After an error that the runbook did not expect, only its output shows the cause.
  if [[ $is_verbose == no && $runbook_code == step-failed ]]; then
    tail -n 8 "$WORK/$JOB_HOST.lines" | print_stream_for "$JOB_HOST"
  fi
  if [[ $runbook_code == rolled-back && -n ${ARMING_STEP[current_step]-} ]]; then
    print_for "${STEP_HOST[current_step]}" \
      "The host has rolled back step ${ARMING_STEP[current_step]} by itself."
  fi
  if [[ $runbook_status == [1-5] ]]; then
    problem "$runbook_code" "$runbook_error"
    fail_step "$runbook_status"
  fi
  problem phase-killed 'the phase was killed on the host, by a signal or a reboot'
  fail_step 1
}

# run_runbook HOST all|progress VERB PHASE [ARGUMENT...]
# Runs the host's runbook once, with the options that apply to it, and sets the runbook_* variables.
run_runbook() {
  local host=$1 output=$2
  local -a arguments=("${@:3}")
  local name id

  # Other runbooks do not know the workers, and accept only the names of members.
  for name in $left_out; do
    if [[ $MOVES_CLUSTER == yes ]] || is_member "$name"; then
      arguments+=(--without "$name")
    fi
  done
  for id in ${allowed_references[@]+"${allowed_references[@]}"}; do
    arguments+=(--allow-reference "$id")
  done
  if [[ $accept_outage == yes ]] && is_member "$host"; then
    arguments+=(--accept-outage)
  fi

  copy_folder "$host"
  follow_runbook "$host" "$output" "${arguments[@]}"
}

# follow_runbook HOST all|progress VERB PHASE [ARGUMENT...]
# Starts the runbook and traces its output. The run does not depend on the connection: if that
# breaks, this function connects again and continues at the same line of the output.
# With "progress", the output is traced only if the run gets further than "not ready".
follow_runbook() {
  local host=$1 output=$2 verb=$3 phase=$4
  local next_line=1 held_back=''
  local run line
  local -a identity=("$host" "${MANIFEST[$host]}" "${MANIFEST_CHECKSUMS[$host]}"
    "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}" "${FOLDER_CHECKSUM[$host]}")

  run=$(timestamp | tr -dc 0-9)-$verb-$phase
  runbook_status='' runbook_code=step-failed runbook_error='' runbook_hint=''
  : >"$WORK/$host.lines"

  while true; do
    while IFS= read -r line; do
      case $line in
        '' | not-started) continue ;;
        'exit '*)
          runbook_status=${line#exit }
          continue
          ;;
        '| '*)
          next_line=$((next_line + 1))
          line=${line#| }
          ;;
      esac
      parse_runbook_error "$line"
      observe_runbook_line "$host" "$line"
      printf '%s\n' "$line" >>"$WORK/$host.lines"
      held_back+=$line$'\n'
      # The runbook prints each command that it runs with this prefix.
      if [[ $output == all || $line == '    # '* ]]; then
        output=all
        trace print_lines_for "$host" "$held_back"
        held_back=''
      fi
    done < <(on_host "$host" check_and_follow "${identity[@]}" "$run" "$next_line" "$OPERATOR" \
      bash runbook.sh "${@:3}" 2>/dev/null)

    if [[ -n $runbook_status ]]; then
      break
    fi
    reconnect "$host"
    copy_folder "$host"
  done

  runbook_error=${runbook_error:-"runbook.sh exited with status $runbook_status"}
  if ! is_not_ready "$verb" "$runbook_status"; then
    trace print_lines_for "$host" "$held_back"
  fi
}

# Connects again after the connection has broken during the current step.
reconnect() {
  if [[ $VERB == apply && -n ${ARMING_STEP[current_step]-} ]]; then
    wait_until_confirmable "$1"
  elif [[ $VERB == apply && -n ${CONFIRMING_STEP[current_step]-} ]]; then
    retry_connection "$1" 900 "$ROLLBACK_NOTE" connect "$1"
  else
    wait_for_host "$1"
  fi
}

# parse_runbook_error LINE
# Keeps the first error and the first hint of a run.
parse_runbook_error() {
  local line=$1
  # Matches "the disk is full [no-space]".
  local text_with_code='^(.*) \[([a-z0-9-]+)\]$'

  if [[ $line == 'runbook.sh: hint: '* ]]; then
    runbook_hint=${runbook_hint:-${line#runbook.sh: hint: }}
  elif [[ $line == 'runbook.sh: '* && -z $runbook_error ]]; then
    runbook_error=${line#runbook.sh: }
    if [[ $runbook_error =~ $text_with_code ]]; then
      runbook_error=${BASH_REMATCH[1]}
      runbook_code=${BASH_REMATCH[2]}
    fi
  fi
}
