# shellcheck shell=bash
# The programs and the disk space that the phases need.

readonly -a REQUIRED_PROGRAMS=(
  awk base64 cmp comm diff du find findmnt flock getent grep install ip mktemp od openssl pgrep
  sed ss sync sysctl systemctl timeout xargs
)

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

# Older versions, and BusyBox, lack these options.
require_program_options() {
  require_command_works 0 ss -Hltn
  require_command_works 0 ip -o address show to "$OLD" -tentative
  # The exit status is 1 if no process matches.
  require_command_works 1 pgrep -x --ns 1 --nslist net etcd
}

# require_command_works HIGHEST_STATUS COMMAND...
require_command_works() {
  local highest=$1
  local error
  local status=0
  shift

  error=$("$@" 2>&1 >/dev/null) || status=$?
  if ((status > highest)); then
    problem program-unusable "exit status $status from: $*: ${error%%$'\n'*}"
    hint "Install a version of $1 that has these options."
    refuse 3
  fi
}
