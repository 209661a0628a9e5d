# shellcheck shell=bash
# Queries of this host that must not fail, such as those of its addresses, routes and processes.
#
# Bash drops the exit status of a command in [[ -z $(...) ]], in "for x in $(...)" and in <(...).
# A failed query would then mean "no such route" or "not running". So `query` records each failure
# in a file, and the phase stops before its next change, and before it reports success.
#
# Requests to other machines fail in normal operation. Their callers test the status and retry.

failed_queries=/dev/null

# query COMMAND...
query() {
  local status=0 broken_pipe=141

  "$@" || status=$?
  if ((status != 0 && status != broken_pipe)); then
    printf 'exit status %d from: %s\n' "$status" "$(quote_words "$@")" >>"$failed_queries"
  fi
  return "$status"
}

require_successful_queries() {
  if ! queries_have_succeeded; then
    refuse $((commands_run > 0 ? 5 : 3))
  fi
}

# Each failure is reported only once, because plan and verify continue after it.
queries_have_succeeded() {
  if [[ ! -s $failed_queries ]]; then
    return 0
  fi
  problem not-checked "the state of this host is unknown: $(head -n 1 "$failed_queries")"
  true >"$failed_queries"
  return 1
}

# open_scratch_file VARIABLE
# Sets the variable to the path of a file through which subshells can report to their parent. The
# file is deleted at once and stays open, so that even a run that is killed leaves nothing.
open_scratch_file() {
  local variable=$1
  local file descriptor

  # /dev/shm has room even if the disk is full.
  if file=$(mktemp -p /dev/shm 2>/dev/null || mktemp 2>/dev/null); then
    exec {descriptor}<>"$file"
    rm -f "$file"
    printf -v "$variable" /proc/self/fd/%d "$descriptor"
  fi
}
