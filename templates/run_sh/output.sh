# ------------------------------------------------------------------------------- output and errors

# Matches any character that is neither printable nor a tab, such as ESC.
readonly CONTROL_CHARACTER=$'[^[:print:]\t]'
readonly BOLD=$'\e[1m' RED=$'\e[31m' PLAIN=$'\e[0m'
readonly ERASE_LINE=$'\r\e[K' WRAP_OFF=$'\e[?7l' WRAP_ON=$'\e[?7h'

HAS_TERMINAL=no
if [[ -t 1 && ${TERM:-dumb} != dumb ]]; then
  HAS_TERMINAL=yes
fi
readonly HAS_TERMINAL

log_file=/dev/null

# The latest problem. The code is stable across releases; the words are not.
problem_code='' problem_text='' problem_hint=''

# problem CODE WORDS...
problem() {
  problem_code=$1
  problem_text=${*:2}
}

# hint WORDS...
# Records what the operator should do about the latest problem.
hint() {
  problem_hint=$*
}

# fail STATUS
# Prints the latest problem and exits.
fail() {
  print_problem
  exit "$1"
}

print_problem() {
  print_line '' >&2
  print_styled "$RED" "run.sh: $problem_text [$problem_code]" >&2
  print_line "run.sh: hint: $problem_hint" >&2
}

# print_line WORDS...
print_line() {
  print_styled '' "$*"
}

# print_styled STYLE TEXT
# Control characters are replaced, because text from a host could clear the screen.
print_styled() {
  local style=$1 text=${2//$CONTROL_CHARACTER/?}

  log_line "$text"
  if [[ $HAS_TERMINAL == yes && -t 1 ]]; then
    if [[ -n $style && -z ${NO_COLOR-} ]]; then
      text=$style$text$PLAIN
    fi
    text=$ERASE_LINE$text
  fi
  printf '%s\n' "$text"
}

# The next line replaces this one. That would fail if it had wrapped.
show_status_line() {
  if [[ $HAS_TERMINAL == yes ]]; then
    printf '%s' "$ERASE_LINE$WRAP_OFF${1//$CONTROL_CHARACTER/?} $WRAP_ON"$'\r'
  fi
}

# trace PRINT_FUNCTION ARGUMENT...
# Without --verbose, the output goes only to the log.
trace() {
  if [[ $is_verbose == yes ]]; then
    "$@"
  else
    "$@" >/dev/null
  fi
}

# A log that cannot be written must not stop a step.
log_line() {
  printf '%(%FT%T%z)T %s\n' -1 "$1" 2>/dev/null >>"$log_file" || true
}

# Until a step runs, the log is temporary, because evidence would mark the change as begun.
start_log() {
  log_file=$WORK/trace.log
  log_line "== $VERB$repeated_options, by $OPERATOR"
}

keep_log() {
  if [[ $log_file != "$EVIDENCE/trace.log" ]]; then
    mkdir -p "$EVIDENCE"
    cat "$log_file" >>"$EVIDENCE/trace.log" || true
    log_file=$EVIDENCE/trace.log
  fi
}

# print_field LABEL PARAGRAPH...
# Wraps the text to 80 columns.
print_field() {
  local label=$1
  local paragraph line

  for paragraph in "${@:2}"; do
    while read -r line; do
      print_unwrapped_field "$label" "$line"
      label=''
    done < <(fold -s -w 70 <<<"$paragraph")
  done
}

# print_unwrapped_field LABEL TEXT
# A command or a path stays on one line, so that it can be copied.
print_unwrapped_field() {
  print_line "$(printf '%-9s %s' "$1" "$2")"
}

# print_for HOST WORDS...
print_for() {
  local prefix

  printf -v prefix '%-12s' "$1"
  print_line "$prefix | ${*:2}"
}

# print_lines_for HOST TEXT
# Each line of the text ends with a newline.
print_lines_for() {
  local host=$1 text=$2
  local line

  if [[ -z $text ]]; then
    return 0
  fi
  while IFS= read -r line; do
    print_for "$host" "$line"
  done <<<"${text%$'\n'}"
}

# print_stream_for HOST
print_stream_for() {
  local line

  while IFS= read -r line || [[ -n $line ]]; do
    print_for "$1" "$line"
  done
}

# ------------------------------------------------------------------ shared with the hosts' library
