# ------------------------------------------------------------------------------- output and errors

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
  print_line '' >&2
  print_line "run.sh: $problem_text [$problem_code]" >&2
  print_line "run.sh: hint: $problem_hint" >&2
  exit "$1"
}

# Control characters are replaced, because text from a host could clear the screen.
print_line() {
  # Matches any character that is neither printable nor a tab, such as ESC.
  local control_character=$'[^[:print:]\t]'

  printf '%s\n' "${1//$control_character/?}"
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
