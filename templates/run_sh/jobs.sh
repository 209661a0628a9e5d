# --------------------------------------------------------------------------------------------- jobs
# A job is a background process that works on one host. It leaves its result in the work directory.

# A private directory for the results of jobs and the sockets of ssh.
WORK=''

job_ids=()

# In a job, the host on which it works.
JOB_HOST=''

# The exit status of the job whose result was loaded last.
job_status=0

create_work_directory() {
  # Matches a short, plain path such as /var/tmp. The path of a socket has at most 103 bytes.
  local short_path='^/[A-Za-z0-9_./-]{1,40}$'
  local parent=/tmp

  if [[ ${TMPDIR-} =~ $short_path ]]; then
    parent=$TMPDIR
  fi
  WORK=$(mktemp -d "$parent/etcd-renumber.XXXXXX")
}

# start_job HOST COMMAND...
start_job() {
  local host=$1

  # This result remains only if the job is killed, or if one of its commands fails unexpectedly.
  problem job-failed "$host: run.sh has failed on this machine; see the messages above"
  hint ''
  runbook_hint=''
  save_job_result "$host" 1
  run_job "$@" &
  job_ids+=("$!")
}

run_job() {
  JOB_HOST=$1
  "${@:2}"
  exit_job 0
}

# exit_job STATUS
exit_job() {
  save_job_result "$JOB_HOST" "$1"
  exit "$1"
}

# save_job_result HOST STATUS
save_job_result() {
  printf '%s\0' "$2" "$problem_code" "$problem_text" "$problem_hint" "$runbook_hint" \
    >"$WORK/$1.result"
}

# Sets job_status and the latest problem, and takes over the connection that the job has made.
load_job_result() {
  local host=$1
  local name

  job_status=1
  for name in job_status problem_code problem_text problem_hint runbook_hint; do
    IFS= read -r -d '' "${name?}"
  done <"$WORK/$host.result"
  load_connection "$host"
}

# wait_for_jobs [COUNT]
# Waits until at most this many jobs remain, by default none.
wait_for_jobs() {
  while ((${#job_ids[@]} > ${1-0})); do
    wait "${job_ids[0]}" || true
    job_ids=("${job_ids[@]:1}")
  done
}

# Background processes ignore Ctrl-C. The phases continue, because they are detached on their hosts.
stop_jobs() {
  local id

  for id in $(jobs -pr); do
    stop_process_tree "$id"
  done 2>/dev/null
  wait_for_jobs 2>/dev/null
}

stop_process_tree() {
  local id=$1
  local child

  # A process that is paused cannot start another child.
  kill -STOP "$id" || return 0
  for child in $(cat /proc/"$id"/task/*/children || pgrep -P "$id"); do
    stop_process_tree "$child"
  done
  kill -TERM "$id" || true
  kill -CONT "$id" || true
}

# is_more_serious STATUS OTHER_STATUS
# A host that may be half changed comes first, and one that is only not ready comes last.
is_more_serious() {
  local ranking=' 5 1 4 2 255 3 0 '

  [[ $ranking == *" $1 "* && " ${ranking#*" $1 "}" == *" $2 "* ]]
}
