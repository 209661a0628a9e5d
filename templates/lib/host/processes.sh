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
# Sends SIGTERM, and SIGKILL after that many seconds.
stop_processes() {
  local grace=$1
  local -a names=("${@:2}")

  signal_processes TERM "${names[@]}"
  if ! is_changing || processes_exit_within "$grace" "${names[@]}"; then
    return 0
  fi
  signal_processes KILL "${names[@]}"
  if ! processes_exit_within 30 "${names[@]}"; then
    problem process-stuck "still running 30 s after SIGKILL: ${names[*]} ($(pids_of "${names[@]}"))"
    hint 'The process is probably blocked on a disk: see dmesg. A reboot of this host is safe.'
    fail 5
  fi
}

# signal_processes SIGNAL NAME...
signal_processes() {
  local signal=$1
  local -a pids

  read -ra pids <<<"$(pids_of "${@:2}")"
  if ((${#pids[@]} > 0)); then
    # A process may exit by itself before the signal reaches it.
    run_and_ignore_failure kill "-$signal" "${pids[@]}"
  fi
}

# processes_exit_within SECONDS NAME...
processes_exit_within() {
  local deadline=$(($(uptime_seconds) + $1))

  while is_running "${@:2}"; do
    if (($(uptime_seconds) >= deadline)); then
      return 1
    fi
    sleep 0.1
  done
}
