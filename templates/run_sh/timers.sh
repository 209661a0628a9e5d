# ------------------------------------------------------------------------------ phases with a timer
# A phase that can cut a host off arms a timer there, which rolls the phase back. The host's next
# phase stops the timer. It runs over a new connection, as proof that the host can still be reached.

readonly ROLLBACK_NOTE='The host rolls itself back about two minutes after the change.'

run_arming_phase() {
  local step=$1
  local host=${STEP_HOST[step]}

  wait_for_address "$host" "${NEW_ADDRESS[$host]}"
  run_phase "$host" "${STEP_NAME[step]}"
}

run_confirming_phase() {
  local step=$1
  local host=${STEP_HOST[step]}

  wait_until_confirmable "$host"
  run_phase "$host" "${STEP_NAME[step]}"
}

wait_until_confirmable() {
  retry_connection "$1" 900 "$ROLLBACK_NOTE" may_confirm "$1"
}

# Another address than the new one proves nothing, so it is used only once the timer has gone.
# The confirming phase then reports the rollback.
may_confirm() {
  local host=$1
  local error

  if connect_to_address "$host" "${NEW_ADDRESS[$host]}"; then
    return 0
  fi
  error=$connection_error
  if connect "$host" && [[ $(on_host "$host" rollback_timer 2>/dev/null) == none ]]; then
    return 0
  fi
  connection_error=$error
  return 1
}
