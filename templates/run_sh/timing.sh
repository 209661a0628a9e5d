# -------------------------------------------------------------------------------- times and summary

# The clock can jump when NTP corrects it. The uptime cannot, but only Linux has this file.
uptime_tenths() {
  local uptime=$SECONDS.00

  if [[ -r /proc/uptime ]]; then
    read -r uptime _ </proc/uptime
  fi
  printf '%s\n' $((10#${uptime/./} / 10))
}

uptime_seconds() {
  printf '%s\n' $(($(uptime_tenths) / 10))
}

RUN_STARTED=$(uptime_tenths)
readonly RUN_STARTED

# The names of the steps that have run, and how long all their batches took.
summary_names=()
declare -A summary_tenths=()

# time_since UPTIME_TENTHS
time_since() {
  format_time $(($(uptime_tenths) - $1))
}

# Prints tenths of a second as "7.3 s" or "2 min 5 s".
format_time() {
  local tenths=$1

  if ((tenths < 600)); then
    printf '%d.%d s\n' $((tenths / 10)) $((tenths % 10))
  else
    printf '%d min %d s\n' $((tenths / 600)) $((tenths % 600 / 10))
  fi
}

# add_to_summary TENTHS STEP
add_to_summary() {
  local tenths=$1 step=$2
  local name=${STEP_NAME[step]} confirming=${CONFIRMING_STEP[step]-}

  if [[ $VERB == apply && -n $confirming ]]; then
    name+=", ${STEP_NAME[confirming]}"
  fi
  if [[ -z ${summary_tenths[$name]-} ]]; then
    summary_names+=("$name")
  fi
  summary_tenths[$name]=$((${summary_tenths[$name]-0} + tenths))
}

trace_summary() {
  local name line

  trace print_line "== Summary: $(time_since "$RUN_STARTED") elapsed"
  for name in "${summary_names[@]}"; do
    printf -v line '   %-26s %12s' "$name" "$(format_time "${summary_tenths[$name]}")"
    trace print_line "$line"
  done
}
