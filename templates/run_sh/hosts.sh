# ------------------------------------------------------------------------------------------- hosts

# The columns of HOSTS, by host name.
HOST_NAMES=()
declare -A FOLDER=() FOLDER_CHECKSUM=() MANIFEST=() MANIFEST_CHECKSUMS=()
declare -A OLD_ADDRESS=() NEW_ADDRESS=() SSH_TARGETS=()

# What each host has reported last. Lists of phases have a space before and after each word.
declare -A copy_checksum=() has_new_address=() has_old_address=() started_on=() completed_on=()

# The hosts on which the latest call of for_each_host has failed, and the most serious reason.
failed_hosts='' failed_hosts_code='' failed_hosts_status=0

# By default, the sshd of a bastion host drops logins while ten others are in progress.
readonly PARALLEL_LOGINS=10

load_hosts() {
  local row host folder checksum manifest manifest_checksums old new targets

  for row in "${HOSTS[@]}"; do
    read -r host folder checksum manifest manifest_checksums old new targets <<<"$row"
    HOST_NAMES+=("$host")
    FOLDER[$host]=$folder
    FOLDER_CHECKSUM[$host]=$checksum
    MANIFEST[$host]=$manifest
    MANIFEST_CHECKSUMS[$host]=$manifest_checksums
    OLD_ADDRESS[$host]=$old
    NEW_ADDRESS[$host]=$new
    SSH_TARGETS[$host]=$targets
  done
}

# store_description HOST LINE
# The line comes from remote_describe_host.
store_description() {
  local host=$1 line=$2
  local checksum has_new has_old started completed

  read -r _ _ checksum has_new has_old started completed <<<"$line"
  copy_checksum[$host]=$checksum
  has_new_address[$host]=$has_new
  has_old_address[$host]=$has_old
  started_on[$host]=${started//,/ }
  completed_on[$host]=" $completed "
}

is_member() {
  [[ ${MANIFEST[$1]} != - ]]
}

is_left_out() {
  [[ $left_out == *" $1 "* ]]
}

is_selected() {
  [[ -z $only_host || $1 == "$only_host" ]] && ! is_left_out "$1"
}

# has_completed HOST PHASE
has_completed() {
  [[ ${completed_on[$1]-} == *" $2 "* ]]
}

# for_each_host FUNCTION
# Connects to each selected host and runs "FUNCTION HOST". Fails if that failed for any host.
# The hosts work at the same time, and their output follows in order.
for_each_host() {
  local function=$1
  local host
  local -a hosts=()

  for host in "${HOST_NAMES[@]}"; do
    if is_selected "$host"; then
      hosts+=("$host")
      wait_for_jobs $((PARALLEL_LOGINS - 1))
      start_job "$host" connect_and_run "$function" "$host" >"$WORK/$host.output"
    fi
  done
  wait_for_jobs
  if ask_for_password ${hosts[@]+"${hosts[@]}"}; then
    for_each_host "$@"
    return $?
  fi

  failed_hosts='' failed_hosts_code='' failed_hosts_status=0
  for host in ${hosts[@]+"${hosts[@]}"}; do
    cat "$WORK/$host.output"
    load_job_result "$host"
    if ((job_status != 0)); then
      print_for "$host" "$problem_text [$problem_code]"
      failed_hosts+=" $host"
    fi
    if is_more_serious "$job_status" "$failed_hosts_status"; then
      failed_hosts_code=$problem_code
      failed_hosts_status=$job_status
    fi
  done
  [[ -z $failed_hosts ]]
}

# connect_and_run FUNCTION HOST
connect_and_run() {
  local function=$1 host=$2

  if ! refresh "$host"; then
    problem "$connection_code" "$connection_error"
    exit_job "$connection_status"
  fi
  "$function" "$host" || exit_job 255
}

fail_for_hosts() {
  problem "$failed_hosts_code" "the command has failed for these hosts:$failed_hosts"
  hint 'Fix the causes above, then run the same command again.' \
    'If a host is permanently lost, add: --without NAME'
  fail "$failed_hosts_status"
}

show_target() {
  if [[ ${target_of[$1]} == "$THIS_MACHINE" ]]; then
    print_for "$1" 'is this machine'
  else
    print_for "$1" "answers on ${target_of[$1]}"
  fi
}

trace_target() {
  trace show_target "$1"
}

show_status() {
  local host=$1
  local report

  if ! has_reviewed_copy "$host"; then
    print_for "$host" 'No status: "run.sh apply" has not copied the runbook here yet. [no-runbook]'
    return 0
  fi
  report=$(on_host "$host" status 2>/dev/null) || report+=$'\nThe status is incomplete.'
  print_lines_for "$host" "$report"$'\n'
}
