# For BASH_ENV: sends SIGKILL to runbook.sh after KILL_AFTER commands, or before the first command
# that begins with KILL_BEFORE. The runbook's own files stay as they are.
if [[ -n ${KILL_AFTER-}${KILL_BEFORE-} && ${0##*/} == runbook.sh ]]; then
  set -o functrace
  commands_begun=0

  kill_if_due() {
    commands_begun=$((commands_begun + 1))
    if [[ -n ${KILL_AFTER-} && $commands_begun -gt $KILL_AFTER ]]; then
      kill -KILL $$
    fi
    if [[ -n ${KILL_BEFORE-} && $* == "$KILL_BEFORE"* ]]; then
      kill -KILL $$
    fi
  }

  # begins_command FUNCTION BASH_COMMAND
  # Succeeds at the line just before a runbook runs a command. Older releases ran it in `run`.
  # shellcheck disable=SC2016 # The patterns are source text.
  begins_command() {
    [[ $BASHPID == "$$" ]] || return
    case $1:$2 in
      'execute:commands_run='*) ;;
      'run:"$@"'* | 'run:said=$("$@"'* | 'run_and_look:"$@"'* | 'run_and_look:said=$("$@"'*) ;;
      *) return 1 ;;
    esac
  }

  trap 'case ${FUNCNAME[0]-} in execute | run | run_and_look)
    if begins_command "${FUNCNAME[0]}" "$BASH_COMMAND"; then kill_if_due "$@"; fi ;;
  esac' DEBUG
fi
