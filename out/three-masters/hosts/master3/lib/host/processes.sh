# shellcheck shell=bash
# Finds and stops processes.

# pids_of NAME...
# Finds processes in the host's network namespace only, so an etcd in an ordinary pod is left out.
# The kernel keeps 15 characters of a name: kube-controller-manager is "kube-controller".
pids_of() {
  local name

  for name in "$@"; do
    query find_processes "$name" || true
  done | paste -sd ' '
}

# find_processes NAME
find_processes() {
  local no_match=1

  pgrep -x --ns 1 --nslist net "$1" || (($? == no_match))
}

is_running() {
  [[ -n $(pids_of "$@") ]]
}

# stop_processes SECONDS NAME...
stop_processes() {
  stop_listed_processes "$1" "${*:2}" pids_of "${@:2}"
}

# stop_listed_processes SECONDS DESCRIPTION LIST_COMMAND...
# Sends SIGTERM, and SIGKILL after that many seconds. The command prints the PIDs on one line.
stop_listed_processes() {
  local grace=$1 description=$2
  local -a list_command=("${@:3}")

  signal_processes TERM "${list_command[@]}"
  if ! is_changing || processes_exit_within "$grace" "${list_command[@]}"; then
    return 0
  fi
  heading "Kill what is still running $grace s after SIGTERM: $description"
  signal_processes KILL "${list_command[@]}"
  if ! processes_exit_within 30 "${list_command[@]}"; then
    problem process-stuck "still running 30 s after SIGKILL: $description ($("${list_command[@]}"))"
    hint 'The process is probably blocked on a disk: see dmesg. A reboot of this host is safe.'
    fail 5
  fi
}

# signal_processes SIGNAL LIST_COMMAND...
signal_processes() {
  local signal=$1
  local -a pids

  read -ra pids <<<"$("${@:2}")"
  if ((${#pids[@]} > 0)); then
    # A process may exit by itself before the signal reaches it.
    run_and_ignore_failure kill "-$signal" "${pids[@]}"
  fi
}

# processes_exit_within SECONDS LIST_COMMAND...
processes_exit_within() {
  local deadline=$(($(uptime_seconds) + $1))

  while [[ -n $("${@:2}") ]]; do
    if (($(uptime_seconds) >= deadline)); then
      return 1
    fi
    sleep 0.1
  done
}
