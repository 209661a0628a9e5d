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
  print_styled "$RED" "run.sh: $problem_text [$problem_code]" 8 >&2
  print_styled '' "run.sh: hint: $problem_hint" 8 >&2
}

# print_line WORDS...
print_line() {
  print_styled '' "$*"
}

# print_prose WORDS...
print_prose() {
  print_styled '' "$*" 0
}

# print_styled STYLE TEXT [INDENT]
# With INDENT, a terminal gets the text wrapped. Pipes and the log keep one line for each message.
# Control characters are replaced, because text from a host could clear the screen.
print_styled() {
  local style=$1 text=${2//$CONTROL_CHARACTER/?} indent=${3-}

  log_line "$text"
  if [[ $HAS_TERMINAL == yes && -t 1 ]]; then
    if [[ -n $indent ]] && ((${#text} > 80)); then
      text=$(wrap_prose "$indent" <<<"$text")
    fi
    if [[ -n $style && -z ${NO_COLOR-} ]]; then
      text=$style$text$PLAIN
    fi
    text=$ERASE_LINE$text
  fi
  printf '%s\n' "$text"
}

# wrap_prose INDENT
# Wraps one line to 80 columns. A command in it is never split, so that it can be pasted.
wrap_prose() {
  # Matches the first word of a command or of its options, such as "kubectl" or "--without".
  local command_start='^"?(bash|chattr|etcd-renumber|install|ip|kubeadm|[a-z]+ctl|--.+|[A-Z_]+=.*)$'

  awk -F '[ ]' -v indent="$(printf '%*s' "$1" '')" -v command_start="$command_start" '{
    line = $1
    for (n = 2; n <= NF; n++) {
      unit = $n
      # A command follows a colon or is in quotes, and ends with its sentence or its quotes.
      if (unit ~ command_start && ($(n - 1) ~ /:$/ || unit ~ /^"/)) {
        last_word = unit ~ /^"/ ? "\"[.,]?$" : "[.]$"
        while (n < NF && $n !~ last_word) unit = unit " " $(++n)
      }
      if (length(line " " unit) > 80) {
        print line
        line = indent unit
      } else {
        line = line " " unit
      }
    }
    print line
  }'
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
  print_host_line "$1" "${*:2}" 15
}

# print_host_line HOST TEXT [INDENT]
print_host_line() {
  local prefix

  printf -v prefix '%-12s' "$1"
  print_styled '' "$prefix | $2" "${3-}"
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
    print_host_line "$host" "$line"
  done <<<"${text%$'\n'}"
}

# print_stream_for HOST
print_stream_for() {
  local line

  while IFS= read -r line || [[ -n $line ]]; do
    print_host_line "$1" "$line"
  done
}

# ------------------------------------------------------------------ shared with the hosts' library
