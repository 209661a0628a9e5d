# shellcheck shell=bash
# Checks that this host is the one that was reviewed, and its processes.

readonly -a REQUIRED_PROGRAMS=(
  awk base64 cmp comm diff du find findmnt flock getent grep install ip mktemp od openssl pgrep
  sed ss sync sysctl systemctl timeout xargs
)

# Prints "SHA256  PATH" for each manifest, and each file of etcd's service, as it was reviewed.
# For a manifest with secrets, it is the checksum of the masked text.
reviewed_files() {
  cat "$HERE/reviewed.sha256"
}

# current_path_of FILE
# During a restore, a manifest may be in the directory of the stopped ones.
current_path_of() {
  local file=$1

  if [[ ! -e $file && -n $STOPPED_MANIFESTS ]]; then
    file=$STOPPED_MANIFESTS/${file##*/}
  fi
  printf '%s\n' "$file"
}

# version_of FILE REVIEWED_SHA256
# Prints "old" if the file is as it was reviewed, "new" if it is the rendered one, or "unknown".
version_of() {
  local file=$1 reviewed=$2
  local original

  file=$(current_path_of "$file")
  original=$(original_manifest_of "$file")
  if is_new_version "$file" "$original"; then
    echo new
  elif is_reviewed_version "$file" "$reviewed" "$original"; then
    echo old
  elif is_own_manifest "$file"; then
    echo new
  else
    echo unknown
  fi
}

# checksum_of FILE
# Prints nothing if the file cannot be read.
checksum_of() {
  sha256sum "$1" 2>/dev/null | cut -d ' ' -f 1 || true
}

# The checksum of etcd's manifest also proves that this folder is on the right host.
require_reviewed_files() {
  require_intact_folder
  if ! files_are_as_reviewed || ! has_no_unreviewed_manifest || ! has_reviewed_ca; then
    hint "If this is $HOST, find out who changed it. Then collect, render and review again."
    refuse 4
  fi
}

require_intact_folder() {
  local report

  if ! report=$(sha256sum --quiet --check SHA256SUMS 2>&1); then
    problem folder-changed "this folder differs from its SHA256SUMS: ${report%%$'\n'*}"
    hint 'Copy the reviewed folder to this host again.'
    refuse 4
  fi
}

files_are_as_reviewed() {
  local checksum file

  while read -r checksum file; do
    if [[ $(version_of "$file" "$checksum") == unknown ]]; then
      problem file-changed "$file is neither the reviewed version nor the new one"
      return 1
    fi
  done < <(reviewed_files)
}

# kubelet runs every file in its directory. A copy such as etcd.yaml.bak would replace etcd's pod.
has_no_unreviewed_manifest() {
  local file

  for file in "$MANIFESTS"/*; do
    if [[ -e $file ]] && ! is_reviewed_file "$file" && ! is_own_manifest "$file"; then
      problem unreviewed-manifest "$file was not reviewed, and kubelet runs every file there"
      return 1
    fi
  done
}

is_reviewed_file() {
  [[ -f $HERE/reviewed.sha256 && $(reviewed_files)$'\n' == *"  $1"$'\n'* ]]
}

# A clone of the cluster can have the same names and addresses, but not the same CA.
has_reviewed_ca() {
  local ca=${PEER_TLS[2]}
  local fingerprint

  if [[ -z $CA_FINGERPRINT ]]; then
    return 0
  fi
  fingerprint=$(openssl x509 -noout -fingerprint -sha256 -in "$ca" | tr -d :)
  if [[ $fingerprint != *"=$CA_FINGERPRINT" ]]; then
    problem wrong-ca "$ca is the CA of another cluster"
    return 1
  fi
}

# require_programs [MORE_PROGRAMS...]
require_programs() {
  local missing

  missing=$(missing_programs "$@")
  if [[ -n $missing ]]; then
    problem program-missing "these programs are not installed on this host: $missing"
    hint 'Install them. kubectl must have the same version as the cluster.'
    refuse 3
  fi
}

# missing_programs [MORE_PROGRAMS...]
missing_programs() {
  local program
  local missing=''

  for program in "${REQUIRED_PROGRAMS[@]}" "$@"; do
    if [[ ! -x $(type -P "$program") ]]; then
      missing+=${missing:+ }$program
    fi
  done
  printf '%s\n' "$missing"
}

# require_free_space DIRECTORY MIB
# kubelet evicts pods when less than 15 % of a file system is free.
require_free_space() {
  local directory=$1 needed=$2
  local size=0 free=0

  # If the directory does not exist yet, df reports only on /var/lib.
  read -r size free < <(
    df -Pk "$directory" /var/lib 2>/dev/null |
      awk 'NR == 2 { print int($2 / 1024), int($4 / 1024) }'
  ) || true
  if ((free - needed <= size * 15 / 100)); then
    problem disk-full "$directory has $free MiB free of $size MiB." \
      "$needed MiB are needed, and 15 % must stay free or kubelet evicts pods"
    hint 'Free some disk space there.'
    refuse 3
  fi
}

# size_in_mib FILE...
# Prints the size of the largest of these files that exists, or 0.
size_in_mib() {
  { du -Lk "$@" 2>/dev/null || true; } | sort -n | awk 'END { print int($1 / 1024) }'
}

# --------------------------------------------------------------------------------------- processes

# pids_of NAME...
# Finds processes in the host's network namespace only, so an etcd in an ordinary pod is left out.
# The kernel keeps 15 characters of a name: kube-controller-manager is "kube-controller".
pids_of() {
  local name

  for name in "$@"; do
    pgrep -x --ns 1 --nslist net "$name" || true
  done | paste -sd ' '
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
