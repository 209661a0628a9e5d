# --------------------------------------------------------------------------------- address changes

# The mapping's address_command changes the address, or else the operator does.
change_address() {
  local step=$1
  local host=${STEP_HOST[step]} action=${STEP_NAME[step]} instruction=${STEP_INSTRUCTION[step]}

  if ! refresh "$host" || ! address_step_is_done "$host" "$action"; then
    if [[ $CUTS_OVER == yes ]]; then
      require_ready_for_shutdown "$step"
    elif [[ $action == remove ]]; then
      require_old_address_unused "$host"
    elif [[ $action == replace ]]; then
      require_etcd_stopped "$host"
    fi
    if [[ -n $ADDRESS_COMMAND ]]; then
      run_address_command "$host" "$action"
    else
      print_address_change "$host" "$instruction"
    fi
  fi
  wait_for_address_change "$host" "$instruction" address_has_changed "$host" "$action"
}

# print_address_change HOST INSTRUCTION
print_address_change() {
  local host=$1 instruction=$2

  if [[ $CUTS_OVER == no ]]; then
    instruction+=", also in the host's network configuration"
  fi
  print_for "$host" "NOW: $instruction. Waiting for up to $operator_seconds s."
}

# wait_for_address_change HOST INSTRUCTION CHECK...
wait_for_address_change() {
  local host=$1 instruction=$2
  local deadline=$(($(uptime_seconds) + operator_seconds))

  until "${@:3}"; do
    if (($(uptime_seconds) >= deadline)); then
      problem address-not-changed "timed out after $operator_seconds s waiting for this change:" \
        "$instruction${connection_error:+. $connection_error}"
      fail_step 3
    fi
    sleep 2
  done
  print_for "$host" "Done: $instruction"
}

# address_has_changed HOST ACTION
# If ssh may use the new address, only that one counts, so that it is tested in time.
address_has_changed() {
  local host=$1 action=$2

  connect_to_address "$host" "${NEW_ADDRESS[$host]}" && address_step_is_done "$host" "$action"
}

# address_step_is_done HOST ACTION
address_step_is_done() {
  local host=$1 action=$2

  case $action in
    add) [[ ${has_new_address[$host]-} == yes ]] ;;
    remove | replace) [[ ${has_new_address[$host]-} == yes && ${has_old_address[$host]-} == no ]] ;;
    *) return 1 ;;
  esac
}

require_old_address_unused() {
  local host=$1

  wait_for_address "$host" "${NEW_ADDRESS[$host]}"
  run_until_ready "$host" verify "$VERIFY_BEFORE_REMOVE"
}

# A host that does not answer at all may be in the middle of its address change.
require_etcd_stopped() {
  local host=$1

  if ! refresh "$host"; then
    return 0
  fi
  if ! has_completed "$host" leave && ! has_completed "$host" quiesce; then
    problem etcd-not-stopped 'etcd has not been stopped for the address change'
    fail_step 3 'Run "bash run.sh apply" without --from. It continues at the first open step.'
  fi
}

# run_address_command HOST ACTION
run_address_command() {
  local host=$1 action=$2
  local status=0
  local -a command

  read -ra command <<<"$ADDRESS_COMMAND"
  command+=("$host" "$action" "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}")
  print_host_line "$host" "# ${command[*]}"
  "${command[@]}" > >(print_stream_for "$host") 2>&1 || status=$?
  if ((status != 0)); then
    problem address-command-failed "exit status $status from: ${command[*]}"
    fail_step 1
  fi
}
