# shellcheck shell=bash
# Messages, and the problems that checks find.

PROGRAM=runbook.sh

# The latest problem that a check has found.
problem_code='' problem_text='' problem_hint=''
problem_explainer=(true)

# The status with which the script has decided to exit.
exit_status=''

failed_checks=0

# print_line TEXT
# Control characters are replaced, because text from another host could clear the screen.
# A full disk or a closed terminal must not stop a phase halfway, so errors are ignored.
print_line() {
  printf '%s\n' "${1//[^[:print:]]/?}" || true
}

print_error() {
  print_line "$PROGRAM: $1" >&2
}

heading() {
  print_line ''
  print_line "==> $*"
}

note() {
  print_line "    $*"
}

# ---------------------------------------------------------------------------------------- problems

# problem CODE WORDS...
# Records what a check has found. The code is stable across releases; the words are not.
problem() {
  problem_code=$1
  problem_text=${*:2}
  problem_hint='Fix the cause, then run the same command again.'
  problem_explainer=(true)
}

# hint WORDS...
# Records what the operator should do about the latest problem.
hint() {
  problem_hint=$*
}

# explain_with COMMAND...
# Records a query that prints the cause of the latest problem. It runs only if a wait times out.
explain_with() {
  problem_explainer=("$@")
}

# fail STATUS
# Prints the latest problem and exits.
fail() {
  exit_status=$1

  print_line '' >&2
  print_error "$problem_text [$problem_code]"
  print_error "hint: $problem_hint"
  exit "$exit_status"
}

# refuse STATUS
# Like fail, but plan and verify only report the problem and continue.
refuse() {
  if is_changing; then
    fail "$1"
  fi
  note "NO: $problem_text [$problem_code]. $problem_hint"
  failed_checks=$((failed_checks + 1))
}

# Prints the latest problem without stopping.
show_warning() {
  note "WARNING: $problem_text [$problem_code]"
}
