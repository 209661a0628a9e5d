# ------------------------------------------------------------------------------------------- hosts

# The columns of HOSTS, by host name.
HOST_NAMES=()
declare -A FOLDER=() FOLDER_CHECKSUM=() MANIFEST=() MANIFEST_CHECKSUMS=()
declare -A OLD_ADDRESS=() NEW_ADDRESS=() SSH_TARGETS=()

# How each host was last reached, and what it reported then.
declare -A target_of=() key_alias_of=()
declare -A copy_checksum=() has_new_address=() has_old_address=() completed_on=()

# Why the latest call of connect has failed, and the exit status for that reason.
connection_error='' connection_code='' connection_status=255

# The hosts on which the latest call of for_each_host has failed, and the most specific reason.
failed_hosts='' failed_hosts_code='' failed_hosts_status=255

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
for_each_host() {
  local function=$1
  local host

  failed_hosts='' failed_hosts_code='' failed_hosts_status=255
  for host in "${HOST_NAMES[@]}"; do
    if ! is_selected "$host"; then
      continue
    elif ! connect "$host"; then
      problem "$connection_code" "$connection_error"
    elif "$function" "$host"; then
      continue
    fi
    print_for "$host" "$problem_text [$problem_code]"
    failed_hosts+=" $host"
    if ((failed_hosts_status == 255)); then
      failed_hosts_code=$problem_code
      failed_hosts_status=$connection_status
    fi
  done
  [[ -z $failed_hosts ]]
}

fail_for_hosts() {
  problem "$failed_hosts_code" "the command has failed for these hosts:$failed_hosts"
  hint 'Fix the causes above, then run the same command again.' \
    'If a host is permanently lost, add: --without NAME'
  fail "$failed_hosts_status"
}

show_target() {
  print_for "$1" "answers on ${target_of[$1]}"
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

# ------------------------------------------------------------------------------------- connections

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

# wait_for_host HOST [TARGETS]
# During the change, a host can be unreachable while one address goes and another comes.
wait_for_host() {
  local host=$1
  local deadline=$(($(uptime_seconds) + 900))

  if connect "$@"; then
    return 0
  fi
  print_for "$host" "No connection: $connection_error [$connection_code]." \
    'A phase that has started continues. Retrying for up to 900 s.'
  until connect "$@"; do
    if (($(uptime_seconds) >= deadline)); then
      problem "$connection_code" "cannot connect to $host: $connection_error"
      fail_step "$connection_status"
    fi
    sleep 2
  done
}

# connect HOST [TARGETS]
# Finds a target that has the right host key, gives root access and is the right host.
connect() {
  local host=$1
  local targets=${2-$(all_targets "$host")}
  local target

  connection_error='' connection_code=unreachable connection_status=255
  for target in $targets; do
    if try_target "$host" "$target"; then
      connection_error='' connection_status=255
      return 0
    fi
  done
  return 1
}

# try_target HOST TARGET
# A host key that is known for one address of the host is accepted for its other addresses.
try_target() {
  local host=$1 target=$2
  local error=''
  local alias answer

  for alias in '' ${SSH_TARGETS[$host]} "${OLD_ADDRESS[$host]}"; do
    answer=$(run_over_ssh 300 "$target" "$alias" describe_host "$host" "${MANIFEST[$host]}" \
      "${MANIFEST_CHECKSUMS[$host]}" "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}" 2>&1) || true
    if [[ ${answer##*$'\n'} == "host $host "* ]]; then
      target_of[$host]=$target
      key_alias_of[$host]=$alias
      store_description "$host" "${answer##*$'\n'}"
      return 0
    fi
    if [[ $answer != *'Host key verification failed'* ]]; then
      error=$answer
      break
    fi
    error=${error:-$answer}
  done
  add_connection_error "$host" "$target" "$error"
  return 1
}

# store_description HOST LINE
# The line comes from remote_describe_host.
store_description() {
  local host=$1 line=$2
  local checksum has_new has_old phases

  read -r _ _ checksum has_new has_old phases <<<"$line"
  copy_checksum[$host]=$checksum
  has_new_address[$host]=$has_new
  has_old_address[$host]=$has_old
  completed_on[$host]=" $phases "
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
      ;;
    *sudo*)
      connection_code='not-root'
      connection_status=2
      reason="this user must be allowed to run bash as root without a password: $reason"
      ;;
  esac
  connection_error+="${connection_error:+; }$target: $reason"
}

# on_host HOST NAME [ARGUMENT...]
# Runs the function remote_NAME on a host that connect has reached.
on_host() {
  on_host_within 300 "$@"
}

# on_host_within SECONDS HOST NAME [ARGUMENT...]
on_host_within() {
  local seconds=$1 host=$2

  run_over_ssh "$seconds" "${target_of[$host]}" "${key_alias_of[$host]}" "${@:3}"
}

# run_over_ssh SECONDS TARGET KEY_ALIAS NAME [ARGUMENT...]
run_over_ssh() {
  local seconds=$1 target=$2 alias=$3
  # shellcheck disable=SC2016 # The host's shell expands this.
  local as_root='[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"'
  local command
  local -a ssh

  if [[ -n ${ETCD_RENUMBER_SSH-} ]]; then
    read -ra ssh <<<"$ETCD_RENUMBER_SSH"
  else
    ssh=(ssh -T -o BatchMode=yes -o StrictHostKeyChecking=yes)
    ssh+=(-o ConnectTimeout=10 -o ServerAliveInterval=5)
    if [[ -n $alias ]]; then
      ssh+=(-o "HostKeyAlias=${alias##*@}")
    fi
    ssh+=(--)
  fi
  command=$(quote_words sh -c "$as_root" sh bash -c "$(script_for_host)" run.sh "${@:4}")
  timeout --foreground "$seconds" "${ssh[@]}" "$target" "$command" | skip_login_messages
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
