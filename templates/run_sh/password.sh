# ------------------------------------------------------------------------------------- the password
# One password serves ssh and sudo. Only a target that has demanded it gets it. It must never be in
# a file or among the arguments of a program. A here-string is a file too.

unset password
password=''

# The program from which ssh gets the password. It does not contain the password.
askpass_program=''

# Matches what sudo, sudo-rs and ssh print if a password is missing.
readonly SUDO_NEEDS_PASSWORD='sudo.*(password|authentication|interaction) is required'
readonly SSH_NEEDS_PASSWORD='Permission denied \([^)]*(password|keyboard-interactive)'

read_supplied_password() {
  if [[ -z ${ETCD_RENUMBER_PASSWORD_FD-} ]]; then
    return 0
  fi
  if ! read_password -u "$ETCD_RENUMBER_PASSWORD_FD" 2>/dev/null; then
    problem password-unreadable 'ETCD_RENUMBER_PASSWORD_FD names no file descriptor with a password'
    hint 'Run: ETCD_RENUMBER_PASSWORD_FD=4 bash run.sh ... 4< <(COMMAND THAT PRINTS IT)'
    fail 2
  fi
  unset ETCD_RENUMBER_PASSWORD_FD
}

# read_password OPTION...
read_password() {
  set +o xtrace +o allexport
  export -n password
  IFS= read -r "$@" password || true
  [[ -n $password ]]
}

# A hardened machine mounts /tmp with noexec.
create_askpass_program() {
  local directory

  if [[ -z $password ]]; then
    return 0
  fi
  for directory in "$WORK" "${XDG_RUNTIME_DIR-}" "${HOME-}"; do
    if [[ ! -x $askpass_program && -w $directory ]]; then
      remove_askpass_program
      askpass_program=$(mktemp "$directory/.etcd-renumber-askpass.XXXXXX") || continue
      printf '#!/bin/sh\n%s\n' "$(script_that_calls answer_ssh_prompt)" >"$askpass_program"
      chmod 700 "$askpass_program"
    fi
  done
}

remove_askpass_program() {
  rm -f -- "$askpass_program"
}

# script_that_calls FUNCTION
script_that_calls() {
  declare -f "$1"
  printf '%s "$@"\n' "$1"
}

# ask_for_password HOST...
# Succeeds if one of these hosts has lacked a password, and the operator has now typed it.
ask_for_password() {
  local host target

  if [[ -n $password || ! -t 3 ]]; then
    return 1
  fi
  for host in "$@"; do
    for target in ${SSH_TARGETS[$host]}; do
      if [[ ! -e $WORK/$host.connection ]] && has_demanded_password "$target"; then
        ask_until_accepted "$host" "$target"
        return $?
      fi
    done
  done
  return 1
}

# ask_until_accepted HOST TARGET
# One host tests the password, so that a typing error does not count as a failed login on all.
ask_until_accepted() {
  local host=$1 target=$2
  local prompt="Password for ssh and sudo on $host (${target/#$THIS_MACHINE/this machine}): "

  for _ in 1 2 3; do
    read_password -s -p "$prompt" <&3 || true
    echo >&2
    if [[ -z $password ]]; then
      return 1
    fi
    create_askpass_program
    if connect "$host" "$target" || ! has_rejected_password "$host"; then
      return 0
    fi
    rm "$WORK/$host.rejected-password"
    print_for "$host" "$connection_error" >&2
  done
  problem password-rejected "$host has rejected the password three times"
  hint 'Check the password, and that this user may run bash with sudo.'
  fail 2
}

# should_retry_with_password HOST TARGET OUTPUT
# Records what a failed login shows about the password. The records are files, which jobs share.
should_retry_with_password() {
  local host=$1 target=$2 output=$3

  if gets_password "$target"; then
    if [[ $output == *'[password-rejected]'* || $output =~ $SSH_NEEDS_PASSWORD ]]; then
      touch "$WORK/$host.rejected-password"
    fi
    return 1
  fi
  if [[ $output =~ $SUDO_NEEDS_PASSWORD || $output =~ $SSH_NEEDS_PASSWORD ]]; then
    touch "$WORK/${target//\//%}.demanded-password"
  fi
  gets_password "$target"
}

# gets_password TARGET
gets_password() {
  [[ -n $password ]] && has_demanded_password "$1"
}

# has_demanded_password TARGET
has_demanded_password() {
  [[ -e $WORK/${1//\//%}.demanded-password ]]
}

# has_rejected_password HOST
has_rejected_password() {
  [[ -e $WORK/$1.rejected-password ]]
}

# with_password TARGET COMMAND...
# Runs the command that connects to this target, with the password if the target gets it.
with_password() {
  if ! gets_password "$1"; then
    "${@:2}"
    # Evidence is collected in an exit trap, where a bare "return" has the status of the script.
    return $?
  fi
  (
    if [[ $1 != "$THIS_MACHINE" && -z ${ETCD_RENUMBER_SSH-} ]]; then
      unset SSH_ASKPASS_REQUIRE
      export DISPLAY=none SSH_ASKPASS=$askpass_program ETCD_RENUMBER_ASKPASS_ANSWER=$password
    fi
    # Only the command's exit status counts, even if it does not read all of its input.
    set +o pipefail
    {
      printf '%s\n' "$password"
      cat
    } 2>/dev/null | "${@:2}"
  )
}
