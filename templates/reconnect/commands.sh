# --- Running commands and reporting errors ---

# run COMMAND...
# Prints a command and runs it. Every failure exits with status 1, because the command's own
# status could be mistaken for status 2 or 3 of this script.
run() {
  print_command "$@"
  "$@" || fail 1 command-failed "Command failed with status $?: $*" \
    'Fix the error above and run this script again.'
}

# run_optional COMMAND...
# Prints a command and runs it. A failure is only a warning.
run_optional() {
  print_command "$@"
  "$@" || warn optional-command-failed "Command failed with status $?: $*"
}

# print_command COMMAND...
print_command() {
  printf '# %s\n' "$*"
}

# query COMMAND...
# Runs a read-only command whose result is required.
query() {
  "$@" || fail 1 query-failed "Query failed with status $?: $*" \
    'Fix the error above and run this script again.'
}

# fail STATUS CODE MESSAGE [HINT...]
fail() {
  local status=$1

  report "${@:2}"
  exit "$status"
}

# warn CODE MESSAGE [HINT...]
warn() {
  local code=$1 message=$2

  report "$code" "warning: $message" "${@:3}"
}

# report CODE MESSAGE [HINT...]
report() {
  local code=$1 message=$2
  local hint

  printf 'reconnect.sh: %s [%s]\n' "${message//$'\n'/ }" "$code" >&2
  for hint in "${@:3}"; do
    printf 'reconnect.sh: hint: %s\n' "$hint" >&2
  done
}

# is_installed PROGRAM
is_installed() {
  command -v "$1" >/dev/null
}

# lines_of TEXT
# Prints the text. Unlike a here-string, it prints no line at all for an empty text.
lines_of() {
  local text=$1

  if [[ -n $text ]]; then
    printf '%s\n' "$text"
  fi
}
