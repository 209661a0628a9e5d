# shellcheck shell=bash
# Finds the programs that reload their files, lets them check a configuration, and reloads them.
# Each can be a service of the host or a static pod.

# main_processes_of KIND
# Prints each main process that can see a reviewed file. An ingress controller cannot.
main_processes_of() {
  local kind=$1
  local pids pid parent file

  pids=$(processes_of "$kind")
  for pid in $pids; do
    parent=$(awk '$1 == "PPid:" { print $2 }' "/proc/$pid/status" 2>/dev/null) || continue
    if [[ " $pids " == *" $parent "* ]]; then
      continue
    fi
    while IFS= read -r file; do
      if [[ -n $(path_for_process "$pid" "$file") ]]; then
        printf '%s\n' "$pid"
        break
      fi
    done < <(config_files "$kind")
  done
}

is_in_container() {
  [[ ! /proc/$1/root -ef / ]]
}

# path_for_process PID FILE
# Prints the path under which the process sees this file of the host, if it does.
path_for_process() {
  local pid=$1 file=$2
  local mount_point part

  if ! is_in_container "$pid"; then
    printf '%s\n' "$file"
    return 0
  fi
  # The container may have mounted the file, or a directory above it.
  for mount_point in $(mount_points_of "$pid"); do
    part=$file
    while [[ -n $part ]]; do
      if [[ /proc/$pid/root$mount_point -ef $part ]]; then
        printf '%s\n' "$mount_point${file#"$part"}"
        return 0
      fi
      part=${part%/*}
    done
  done
}

mount_points_of() {
  awk '{ print $5 }' "/proc/$1/mountinfo" 2>/dev/null || true
}

# is_mounted_in_container FILE
is_mounted_in_container() {
  local file=$1
  local pid mount_point

  for pid in $(processes_of "${RELOADING_KINDS[@]}"); do
    for mount_point in $(mount_points_of "$pid"); do
      if [[ /proc/$pid/root$mount_point -ef $file ]]; then
        return 0
      fi
    done
  done
  return 1
}

# service_of PID
# Prints nothing for a process in a container, or one that another service such as sshd has started.
service_of() {
  local names own_service

  names=$(process_names_of "${RELOADING_KINDS[@]}" | paste -sd '|')
  # Matches the end of "0::/system.slice/haproxy.service".
  own_service="/([^/]*($names)[^/]*[.]service)\$"
  if ! is_in_container "$1"; then
    sed -nE "s#.*$own_service#\\1#p" "/proc/$1/cgroup" | tail -n 1
  fi
}

# ---------------------------------------------------------------------------------------- checking

# require_valid_staged_files KIND
require_valid_staged_files() {
  local kind=$1
  local pids pid

  pids=$(main_processes_of "$kind")
  if [[ -z $pids ]]; then
    problem program-not-running "no $kind runs with these files:" \
      "$(config_files "$kind" | paste -sd ' ')"
    hint 'Start it. If it is meant to be off, add --confirm to change its files without a check.'
    refuse_unless_confirmed
  fi
  for pid in $pids; do
    endpoint_hook "$kind" require_reloadable "$pid"
    if ! endpoint_hook "$kind" can_check "$pid"; then
      problem not-checked "this version of $kind cannot check a file before it loads it"
      hint 'Add --confirm to install the new files without a check.'
      refuse_unless_confirmed
    elif is_changing; then
      require_accepted_by "$kind" "$pid"
    fi
  done
}

# require_accepted_by KIND PID
require_accepted_by() {
  local kind=$1 pid=$2
  local log=$STATE/$kind-check
  local -a files

  mapfile -t files < <(staged_files_of "$kind")
  case $(judge_configuration "$kind" "$pid" staged_path "${files[@]}") in
    accepted) note "ok: $kind accepts the new configuration" ;;
    as-before)
      note "ok: $kind has the same warnings for the new configuration as for the current one"
      ;;
    rejected)
      discard_staged_files
      problem invalid-configuration "$kind rejects the new configuration. Nothing was installed"
      hint "Its messages are in $log.new. The rejected files are $STATE/config/*.written."
      refuse 3
      ;;
    *)
      problem not-checked "$kind fails to check even its current configuration"
      hint "Its messages are in $log.current. If the configuration is fine, add --confirm."
      refuse_unless_confirmed
      ;;
  esac
}

# judge_configuration KIND PID PATH_FUNCTION FILE...
# Prints "accepted", "as-before", "rejected" or "unknown" for the new versions of these files.
# The program's messages stay on this host, because they can quote a secret.
judge_configuration() {
  local kind=$1 pid=$2
  local log=$STATE/$kind-check
  local new=0 current=0

  check_configuration "$@" >"$log.new" 2>&1 || new=$?
  if ((new != 0)); then
    check_configuration "$kind" "$pid" echo "${@:4}" >"$log.current" 2>&1 || current=$?
  fi

  if ((new == 0)); then
    echo accepted
  elif ((new == current)) && endpoint_hook "$kind" runs_despite "$new" &&
    [[ -z $(comm -23 <(message_kinds "$log.new") <(message_kinds "$log.current")) ]]; then
    echo as-before
  elif ((current == 0)) || endpoint_hook "$kind" runs_despite "$current"; then
    echo rejected
  else
    echo unknown
  fi
}

# message_kinds FILE
# Prints the messages without line numbers and without the names of files and instances.
message_kinds() {
  sed -E 's/\([^)]*\)//g; s/_new\b//g; s/[0-9]+//g' "$1" | sort -u
}

# check_configuration KIND PID PATH_FUNCTION FILE...
# Runs the process's own program. "PATH_FUNCTION FILE" prints the version to read in place of FILE.
check_configuration() {
  local kind=$1 pid=$2 path_of=$3
  local program file
  local -a words checker replacements=()

  program=$(readlink "/proc/$pid/exe")
  # nginx joins its arguments with spaces.
  read -ra words <<<"$(tr '\0' ' ' <"/proc/$pid/cmdline")"
  mapfile -t checker < <(endpoint_hook "$kind" check_options "$pid" "${words[@]}")
  checker=("${program% (deleted)}" "${checker[@]}")

  for file in "${@:4}"; do
    replacements+=("$("$path_of" "$file")" "$file")
  done
  if is_in_container "$pid"; then
    check_in_container "$pid" "${replacements[@]}" -- "${checker[@]}"
  else
    (
      # The command line can have relative paths.
      cd "$(readlink "/proc/$pid/cwd")" || true
      check_on_host "${replacements[@]}" -- "${checker[@]}"
    )
  fi 9>&-
}

# options_with_values PATTERN WORD...
# Prints those options of a command line that match the pattern, each with the word after it.
options_with_values() {
  local option="^($1)\$"
  local word previous=''

  for word in "${@:2}"; do
    if [[ $previous =~ $option ]]; then
      printf '%s\n' "$previous" "$word"
    fi
    previous=$word
  done
}

# check_on_host [SOURCE FILE]... -- COMMAND...
# The checker sees each SOURCE in place of its FILE, also through an include. Nothing else does.
check_on_host() {
  # shellcheck disable=SC2016 # The inner bash expands these.
  timeout -k 1 30 unshare --mount bash -c '
    mount --make-rprivate / || exit
    while [[ $1 != -- ]]; do
      mount --bind "$1" "$2" || exit
      shift 2
    done
    exec "${@:2}"
  ' check "$@" </dev/null
}

# check_in_container PID [SOURCE FILE]... -- COMMAND...
# The container cannot see a staged file, so the checker reads it from standard input. That works
# only for a file on its command line, so the hook check_options must name even the default file.
# Each of these programs refuses to load a faulty include.
check_in_container() {
  local pid=$1
  local index inside word
  local -a source_files=() files=() checker
  shift

  while [[ $1 != -- ]]; do
    source_files+=("$1")
    files+=("$2")
    shift 2
  done
  shift
  for index in "${!source_files[@]}"; do
    inside=$(path_for_process "$pid" "${files[index]}")
    checker=()
    for word in "$@"; do
      if [[ $word == "$inside" ]]; then
        word=/proc/self/fd/0
      fi
      checker+=("$word")
    done
    timeout -k 1 30 nsenter --target "$pid" --mount --pid "${checker[@]}" \
      <"${source_files[index]}" || return
  done
}

# --------------------------------------------------------------------------------------- reloading

# reload_program KIND
reload_program() {
  local kind=$1
  local pid

  for pid in $(main_processes_of "$kind"); do
    heading "Reload $kind"
    refresh_hosts_file_of "$kind" "$pid"
    endpoint_hook "$kind" reload "$pid"
  done
}

reload_programs_with_moving_names() {
  local kind

  for kind in $(kinds_with_moving_names); do
    reload_program "$kind"
  done
}

# reload_process PID SIGNAL
reload_process() {
  local pid=$1 signal=$2
  local service

  service=$(service_of "$pid")
  if [[ -n $service ]]; then
    run systemctl reload "$service"
  else
    run kill "-$signal" "$pid"
  fi
}

# reload_balancer KIND PID SIGNAL
# The former workers keep their connections, and new workers take new ones.
reload_balancer() {
  local kind=$1 pid=$2 signal=$3
  local before

  before=$(processes_of "$kind")
  reload_process "$pid" "$signal"
  if is_changing; then
    wait_for 30 "$kind has loaded its configuration" has_new_worker "$kind" "$pid" "$before"
  fi
}

# has_new_worker KIND MAIN_PID EARLIER_PIDS
# A reload that fails leaves the former workers running, and starts none.
has_new_worker() {
  local kind=$1 main=$2 earlier=$3
  local pid candidates

  # Without a master process, a reload replaces the main process itself.
  candidates="$(pgrep -P "$main") $(main_processes_of "$kind")"
  for pid in $candidates; do
    if [[ " $earlier " != *" $pid "* ]]; then
      return 0
    fi
  done
  problem not-reloaded "$kind has started no new process"
  hint 'See its log.'
  return 1
}

# staged_files_of KIND
staged_files_of() {
  local file

  while IFS= read -r file; do
    file=$(readlink -f "$file")
    if contains_word "$file" ${staged_files[@]+"${staged_files[@]}"}; then
      printf '%s\n' "$file"
    fi
  done < <(config_files "$1")
}
