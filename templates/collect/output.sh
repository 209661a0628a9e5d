# --- Output ---

# print_fact FIELD...
print_fact() {
  local IFS=$'\t'

  printf '%s\n' "$*"
}

# not_checked QUERY REASON
# Records that a query failed, so that nobody takes its result for an empty one.
not_checked() {
  local query=$1 reason=${2//[^[:print:]]/?}

  print_fact not-checked "$query" "${reason:0:200}"
  warn "Could not check $query: $reason"
}

# limit_lines KIND COUNT
# Passes on at most COUNT facts of this kind, because the size of host.txt is limited.
limit_lines() {
  awk -F '\t' -v kind="$1" -v limit="$2" '
    $1 != kind || ++count <= limit { print }
    END { if (count > limit) print "not-checked\t" kind "\tonly the first " limit " are listed" }
  '
}

# record_failure QUERY COMMAND...
# Runs a command that prints whole facts. If it fails, the facts record that.
record_failure() {
  local query=$1

  "${@:2}" || not_checked "$query" "Query failed with status $?: ${*:2}"
}

# optional COMMAND...
# Runs a query for one value, which is empty if it is unknown. A failure is only a warning.
optional() {
  "$@" || warn "Query failed with status $?: $*"
}

# warn MESSAGE
warn() {
  local message=$1

  printf 'collect.sh: warning: %s [not-checked]\n' "$message" >&2
}

# fail CODE MESSAGE
# "etcd-renumber collect" shows only the last line of stderr, and identifies this script by the
# prefix. The message must therefore be a single line that includes the advice.
fail() {
  local code=$1 message=$2

  printf 'collect.sh: %s [%s]\n' "$message" "$code" >&2
  exit 3
}

# Prints the comment at the top of this file.
print_help() {
  local line

  while IFS= read -r line; do
    case $line in
      '#!'*) ;;
      '#'*) printf '%s\n' "${line:2}" ;;
      *) break ;;
    esac
  done <"$0"
}
