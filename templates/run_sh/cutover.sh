# ---------------------------------------------------------------------------------------- cut-over
# In the step "replace" of a cut-over, the operator shuts the nodes down and boots them elsewhere.

# A run can begin while the nodes are on their way.
wait_for_absent_hosts() {
  local deadline=$(($(uptime_seconds) + operator_seconds))
  local reported=''

  until for_each_host true >"$WORK/absent"; do
    if [[ $failed_hosts_code != unreachable ]] || (($(uptime_seconds) >= deadline)); then
      return 0
    fi
    if [[ $failed_hosts != "$reported" ]]; then
      reported=$failed_hosts
      cat "$WORK/absent"
      print_prose "Waiting for up to $((deadline - $(uptime_seconds))) s for:$failed_hosts." \
        'To continue without a node, press Ctrl-C and add: --without NAME'
    fi
    sleep 2
  done
}

configures_next_boot() {
  contains_word "${STEP_NAME[$1]}" next-boot check-next-boot
}

# require_ready_for_shutdown STEP
# --from could pass over the step without which the node would boot with its old address.
require_ready_for_shutdown() {
  local step=$1
  local host=${STEP_HOST[step]} previous=$((step - 1))

  until [[ ${STEP_HOST[previous]} == "$host" ]]; do
    previous=$((previous - 1))
  done
  if ((previous < ${from_step:-1})) && [[ $open_steps == *" $previous "* ]] &&
    ! is_confirmed "$previous"; then
    problem phase-not-completed "step $previous, ${STEP_NAME[previous]}, has not been completed"
    fail_step 3 'Run "bash run.sh apply" without --from. It continues at the first open step.'
  fi
}

# in_rollback_order STEP...
# Prints the steps. Every node needs its old configuration before the first one is shut down.
in_rollback_order() {
  local step
  local has_shutdown=no

  for step in "$@"; do
    if [[ ${STEP_NAME[step]} == replace && $has_shutdown == no ]]; then
      has_shutdown=yes
      started_boot_steps
    fi
    if [[ $has_shutdown == no ]] || ! configures_next_boot "$step"; then
      printf '%s\n' "$step"
    fi
  done
}

started_boot_steps() {
  local step

  for step in $(selected_steps | sort -rn); do
    if configures_next_boot "$step" && has_started "$step"; then
      printf '%s\n' "$step"
    fi
  done
}
