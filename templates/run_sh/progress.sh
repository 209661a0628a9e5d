# ----------------------------------------------------------------------------------------- progress
# The terminal gets one line for each batch, and the hosts' warnings and notes.

# The lines of $WORK/notices that have been printed.
printed_notices=0

# print_batch_result ok|stop|FAIL STEP...
print_batch_result() {
  local result=$1 first=$2
  local line style=''

  if [[ $result != ok ]]; then
    style=$RED
  fi
  printf -v line '%(%T)T %-4s %9s  %-20s %11s  %s' -1 "$result" "$(step_range "${@:2}")" \
    "${STEP_NAME[first]}" "$(time_since "$batch_started")" "$(hosts_of_steps "${@:2}")"
  print_styled "$style" "$line"
  print_new_notices
}

# step_range STEP...
# Prints "7/64" or "7-9/64".
step_range() {
  local first=$1 last=${*: -1}

  if [[ $VERB == apply ]]; then
    last=${CONFIRMING_STEP[last]-$last}
  fi
  if ((first == last)); then
    echo "$first/${#STEPS[@]}"
  else
    echo "$first-$last/${#STEPS[@]}"
  fi
}

# hosts_of_steps STEP...
hosts_of_steps() {
  local step list=''

  for step in "$@"; do
    list+=${list:+, }${STEP_HOST[step]}
  done
  if (($# > 1 && ${#list} > 20)); then
    list="$# hosts"
  fi
  echo "$list"
}

# watch_jobs STEP...
# Waits for the jobs of these steps. A terminal gets a status line. A pipe gets a line after
# 30 s, and then at growing intervals.
watch_jobs() {
  local started=$SECONDS due=30 index=0
  local step seconds activity

  if [[ $HAS_TERMINAL == yes ]]; then
    due=0
  fi
  for step in "$@"; do
    while kill -0 "${job_ids[index]}" 2>/dev/null; do
      sleep 0.1
      seconds=$((SECONDS - started))
      if ((seconds < due)); then
        continue
      fi
      activity=$(<"$WORK/${STEP_HOST[step]}.activity")
      activity="... ${STEP_NAME[step]} on ${STEP_HOST[step]}, $seconds s${activity:+: $activity}"
      if [[ $HAS_TERMINAL == yes ]]; then
        show_status_line "$activity"
        due=$((seconds + 1))
      else
        print_line "$activity"
        due=$((seconds < 300 ? seconds * 2 : seconds + 300))
      fi
    done
    index=$((index + 1))
  done
  wait_for_jobs
  show_status_line ''
}

# set_activity HOST TEXT
set_activity() {
  printf '%s\n' "$2" >"$WORK/$1.activity"
}

# observe_runbook_line HOST LINE
# The library marks the kind of each line with a prefix.
observe_runbook_line() {
  local host=$1 line=$2

  case $line in
    '==> '*) set_activity "$host" "${line#==> }" ;;
    '    waiting: '*)
      # The parentheses contain a raw error, which is normal while a server starts.
      line=${line%% (*}
      set_activity "$host" "${line#    }"
      ;;
    '    ok: '*) set_activity "$host" '' ;;
    '    WARNING: '* | '    NOTE: '*) add_notice "$host" "${line#    }" ;;
    'runbook.sh: WARNING: '*) add_notice "$host" "${line#runbook.sh: }" ;;
  esac
}

# add_notice HOST TEXT
add_notice() {
  printf '%s %s\n' "$1" "$2" >>"$WORK/notices"
}

print_new_notices() {
  if [[ -s $WORK/notices ]]; then
    print_notices "$printed_notices" <"$WORK/notices"
    printed_notices=$(wc -l <"$WORK/notices")
  fi
}

# print_notices COUNT
# Reads lines of "HOST TEXT", of which the first COUNT have been printed. Prints each other text
# once, with its hosts.
print_notices() {
  local label text

  awk -v printed="$1" '
    seen[$0]++ || NR <= printed + 0 { next }
    { text = substr($0, length($1) + 2) }
    ++count[text] == 1 { order[++total] = text; hosts[text] = $1; next }
    { hosts[text] = count[text] > 3 ? count[text] " hosts" : hosts[text] ", " $1 }
    END { for (i = 1; i <= total; i++) print hosts[order[i]] "|" order[i] }
  ' | while IFS='|' read -r label text; do
    print_for "$label" "$text"
  done
}
