# -------------------------------------------------------------------------------------- connections
# connect always logs in anew, and checks which host has answered. on_host reuses that login through
# a socket of ssh. Each login has its own socket, so a dead connection cannot delay a new one.

# The target of the host that --local names. No ssh target has this form.
readonly THIS_MACHINE=/local

# How each host was last reached.
declare -A socket_of=() target_of=() key_alias_of=()
login_count=0

# Why the latest call of connect has failed, and the exit status for that reason.
connection_error='' connection_code='' connection_status=255

# During the change, a host can be unreachable while one address goes and another comes.
wait_for_host() {
  retry_connection "$1" 900 'A phase that has started continues.' connect "$1"
}

# wait_for_address HOST ADDRESS
wait_for_address() {
  local host=$1 address=$2

  retry_connection "$host" "$retry_seconds" "The step starts once $address answers." \
    connect_to_address "$host" "$address"
}

# retry_connection HOST SECONDS NOTE COMMAND...
retry_connection() {
  local host=$1 seconds=$2 note=$3
  local deadline=$(($(uptime_seconds) + seconds))

  if "${@:4}"; then
    return 0
  fi
  print_for "$host" "No connection: $connection_error [$connection_code]." \
    "$note Retrying for up to $seconds s."
  until "${@:4}"; do
    if (($(uptime_seconds) >= deadline)) || has_rejected_password "$host"; then
      problem "$connection_code" "cannot connect to $host: $connection_error"
      fail_step "$connection_status"
    fi
    sleep 2
  done
}

# Queries the host again, over its present connection if that still works.
refresh() {
  local host=$1

  if [[ -n ${target_of[$host]-} ]] &&
    identify "$host" "${socket_of[$host]}" "${target_of[$host]}" "${key_alias_of[$host]}"; then
    return 0
  fi
  connect "$host"
}

# connect_to_address HOST ADDRESS
# Uses only the targets that have this address. If the mapping allows none, any target will do.
connect_to_address() {
  local host=$1 address=$2
  local target targets=''

  for target in ${SSH_TARGETS[$host]}; do
    if [[ ${target##*@} == "$address" ]]; then
      targets+=" $target"
    fi
  done
  connect "$host" "$targets"
}

# connect HOST [TARGETS]
# Finds a target that has the right host key, gives root access and is the right host.
connect() {
  local host=$1
  local targets=${2:-$(all_targets "$host")}
  local target

  connection_error='' connection_code=unreachable connection_status=255
  for target in $targets; do
    # More attempts with a rejected password could lock the account.
    if ! has_rejected_password "$host" && try_target "$host" "$target"; then
      connection_error='' connection_status=255
      return 0
    fi
  done
  if has_rejected_password "$host"; then
    connection_error='the password was rejected, or this user may not run bash with sudo'
    connection_code='password-rejected' connection_status=2
  fi
  return 1
}

# Prints the ssh targets of a host, beginning with the one that has worked last.
all_targets() {
  local host=$1
  local last=${target_of[$host]-}
  local target

  printf '%s' "$last"
  for target in ${SSH_TARGETS[$host]}; do
    if [[ $target != "$last" ]]; then
      printf ' %s' "$target"
    fi
  done
}

# try_target HOST TARGET
# A host key that is known for one address of the host is accepted for its other addresses.
try_target() {
  local host=$1 target=$2
  local error=''
  local index alias socket output
  local -a aliases=(${key_alias_of[$host]:+"${key_alias_of[$host]}"} '')

  for ((index = 0; index < ${#aliases[@]}; index++)); do
    alias=${aliases[index]}
    login_count=$((login_count + 1))
    socket=$WORK/$BASHPID-$login_count.ssh
    if identify "$host" "$socket" "$target" "$alias"; then
      return 0
    fi
    close_socket "$socket"
    output=$(<"$WORK/$host.answer")
    if should_retry_with_password "$host" "$target" "$output"; then
      try_target "$host" "$target"
      return $?
    fi
    if [[ $output != *'Host key verification failed'* ]]; then
      error=$output
      break
    fi
    error=${error:-$output}
    if [[ -z $alias ]]; then
      mapfile -t -O "${#aliases[@]}" aliases < <(key_aliases "$host")
    fi
  done
  add_connection_error "$host" "$target" "$error"
  return 1
}

# key_aliases HOST
# Prints each name under which known_hosts may have the key of this host.
key_aliases() {
  local host=$1
  local target

  for target in ${SSH_TARGETS[$host]} "${OLD_ADDRESS[$host]}"; do
    known_hosts_name "$target"
    printf '%s\n' "${target##*@}"
  done | awk 'NF && !seen[$0]++'
}

# known_hosts_name TARGET
# ssh stores a key as [HOST]:PORT unless the port is 22, but looks an alias up without a port.
# Prints nothing before OpenSSH 6.8, which cannot print its configuration.
known_hosts_name() {
  if [[ -n ${ETCD_RENUMBER_SSH-} ]]; then
    return 0
  fi
  ssh -G -- "$1" 2>/dev/null </dev/null | awk '
    { setting[$1] = $2 }
    END {
      if ("hostkeyalias" in setting) print setting["hostkeyalias"]
      else if (setting["port"] == 22) print setting["hostname"]
      else if (NR) print "[" setting["hostname"] "]:" setting["port"]
    }
  ' || true
}

# global_known_hosts TARGET
# Prints the files of ssh's GlobalKnownHostsFile, or its default before OpenSSH 6.8.
global_known_hosts() {
  ssh -G -- "$1" 2>/dev/null </dev/null | awk '
    BEGIN { files = "/etc/ssh/ssh_known_hosts" }
    sub(/^globalknownhostsfile /, "") { files = $0 }
    END { if (files != "none") print files }
  ' || true
}

# identify HOST SOCKET TARGET KEY_ALIAS
# If the right host answers, this becomes its connection.
identify() {
  local host=$1 socket=$2 target=$3 alias=$4
  local answer=$WORK/$host.answer
  local output

  # This is a file, because a ProxyCommand would keep a pipe open for as long as the login lasts.
  run_over_ssh 300 "$socket" "$target" "$alias" describe_host "$host" "${MANIFEST[$host]}" \
    "${MANIFEST_CHECKSUMS[$host]}" "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}" \
    >"$answer" 2>&1 || true
  output=$(<"$answer")
  if [[ ${output##*$'\n'} != "host $host "* ]]; then
    return 1
  fi

  if [[ $socket != "${socket_of[$host]-}" ]]; then
    close_connection "$host"
  fi
  printf '%s\n' "$socket" "$target" "$alias" "${output##*$'\n'}" >"$WORK/$host.connection"
  load_connection "$host"
}

# Reads the file that identify has written.
load_connection() {
  local host=$1
  local -a lines

  if [[ ! -e $WORK/$host.connection ]]; then
    return 0
  fi
  mapfile -t lines <"$WORK/$host.connection"
  socket_of[$host]=${lines[0]}
  target_of[$host]=${lines[1]}
  key_alias_of[$host]=${lines[2]}
  store_description "$host" "${lines[3]}"
}

# add_connection_error HOST TARGET OUTPUT
# ssh exits with status 255 for all of its errors, so only its messages show the cause.
add_connection_error() {
  local host=$1 target=$2 output=$3
  local reason=${output##*$'\n'}

  case $output in
    *'HAS CHANGED'*)
      connection_code='host-key-changed'
      connection_status=4
      reason='the host key differs from the known one. This is another machine, or an attack'
      ;;
    *'Host key verification failed'*)
      if ((connection_status == 255)); then
        connection_code='host-key-unknown'
      fi
      reason="the host key is unknown. Compare the output of ssh-keyscan ${target##*@} with"
      reason+=" the key on the host's console, then add it to known_hosts"
      ;;
    *wrong-host)
      connection_code='wrong-host'
      connection_status=4
      reason="this is not $host, or its etcd manifest has changed since the review"
      if ! is_member "$host"; then
        reason="this is not $host: its kubelet has another Node name, or its addresses differ"
      fi
      ;;
    *sudo*)
      connection_code='not-root'
      connection_status=2
      reason="this user must be allowed to run bash as root: $reason"
      ;;
  esac
  if [[ -z $password ]] && has_demanded_password "$target"; then
    reason+=' (type the password in a terminal, or set ETCD_RENUMBER_PASSWORD_FD)'
  fi
  # ssh ends its messages with a carriage return.
  connection_error+="${connection_error:+; }$target: ${reason%$'\r'}"
}

close_connection() {
  close_socket "${socket_of[$1]-}"
}

close_all_connections() {
  local socket

  for socket in "$WORK"/*.ssh; do
    close_socket "$socket"
  done
}

close_socket() {
  if [[ -S $1 ]]; then
    ssh -o "ControlPath=$1" -O exit unused.invalid &>/dev/null || true
  fi
}

# on_host HOST NAME [ARGUMENT...]
# Runs the function remote_NAME on a host that connect has reached.
on_host() {
  on_host_within 300 "$@"
}

# on_host_within SECONDS HOST NAME [ARGUMENT...]
on_host_within() {
  local seconds=$1 host=$2

  run_over_ssh "$seconds" "${socket_of[$host]}" "${target_of[$host]}" "${key_alias_of[$host]}" \
    "${@:3}"
}

# run_over_ssh SECONDS SOCKET TARGET KEY_ALIAS NAME [ARGUMENT...]
run_over_ssh() {
  local seconds=$1 socket=$2 target=$3 alias=$4
  # shellcheck disable=SC2016 # The host's shell expands this.
  local as_root='[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; export LC_ALL=C; exec "$@"'
  local command
  local -a ssh=(ssh -o BatchMode=yes)

  if gets_password "$target"; then
    as_root=$(script_that_calls sudo_with_password)
    # Before OpenSSH 8.4, ssh uses SSH_ASKPASS only if it has no terminal.
    ssh=(setsid ssh -x -o BatchMode=no -o NumberOfPasswordPrompts=1)
  fi
  if [[ $target == "$THIS_MACHINE" ]]; then
    # shellcheck disable=SC2016 # Like ssh, this gets the target and the command as arguments.
    ssh=(sh -c 'exec sh -c "$2"' sh)
  elif [[ -n ${ETCD_RENUMBER_SSH-} ]]; then
    read -ra ssh <<<"$ETCD_RENUMBER_SSH"
  else
    ssh+=(-T -o StrictHostKeyChecking=yes)
    # With "LogLevel QUIET" in the user's configuration, ssh would not print why it has failed.
    ssh+=(-o LogLevel=ERROR -o ConnectTimeout=10 -o ServerAliveInterval=5)
    ssh+=(-o ControlMaster=auto -o "ControlPath=$socket" -o ControlPersist=120)
    if [[ -n $alias ]]; then
      ssh+=(-o "HostKeyAlias=$alias")
    fi
    if [[ -n $known_hosts_file ]]; then
      ssh+=(-o "GlobalKnownHostsFile=\"$known_hosts_file\" $(global_known_hosts "$target")")
    fi
    ssh+=(--)
  fi
  command=$(quote_words sh -c "$as_root" sh bash -c "$(script_for_host)" run.sh "${@:5}")
  with_password "$target" timeout --foreground "$seconds" "${ssh[@]}" "$target" "$command" |
    skip_login_messages
}

# Prints the script that is sent to a host. Its first argument selects the function.
script_for_host() {
  local name

  echo 'set -o errexit -o nounset -o pipefail'
  echo 'umask 077'
  echo 'export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
  echo "STATE=$STATE"
  for name in completed_phases timestamp $(compgen -A function remote_); do
    declare -f "$name"
  done
  echo "echo '-- run.sh --'"
  echo '"remote_$@"'
}

# Drops what a login script has printed before the marker of script_for_host.
skip_login_messages() {
  local line

  while IFS= read -r line; do
    if [[ $line == '-- run.sh --' ]]; then
      break
    fi
  done
  cat
}

# Quotes each word for the login shell of the host, which need not be bash.
quote_words() {
  local quote="'" escaped_quote="'\\''"
  local word

  for word in "$@"; do
    printf "'%s' " "${word//$quote/$escaped_quote}"
  done
}
