# shellcheck shell=bash
# Refusals that the operator can override, with --confirm or with --allow-reference.

# The IDs from the command line.
allowed_references=()

# The IDs from allow_references in the mapping.
accepted_references=()

# accepted_reference ID
accepted_reference() {
  accepted_references+=("$1")
}

# Refuses with the latest problem, unless the operator has confirmed this step, now or earlier.
# This is for what a host cannot find out. A manual step that is known to be open uses refuse.
refuse_unless_confirmed() {
  if is_confirmed; then
    note "Confirmed by the operator: $problem_text"
    phase_result=confirmed
    return 0
  fi
  problem_text+=" [$problem_code]"
  problem_code=confirmation-required
  refuse 3
}

# An earlier run counts only if the operator confirmed it. One that simply passed does not.
is_confirmed() {
  local entry="\"phase\":\"$PHASE\",\"step\":\"\",\"result\":\"confirmed\",\"exit\":0,"

  if [[ $confirmed == yes ]]; then
    return 0
  fi
  [[ $completed_before == *" $PHASE "* ]] && grep -qsF "$entry" "$STATE/journal.jsonl"
}

# is_allowed ID
# Succeeds if blocking_reference would only warn about this ID.
is_allowed() {
  contains_word "$1" ${accepted_references[@]+"${accepted_references[@]}"} ||
    contains_word "$1" ${allowed_references[@]+"${allowed_references[@]}"} ||
    grep -qsFx -- "$1" "$STATE/allowed-references"
}

# blocking_reference ID TEXT
blocking_reference() {
  local id=$1 text=$2

  if contains_word "$id" ${accepted_references[@]+"${accepted_references[@]}"}; then
    note "WARNING: accepted in the mapping: $text [$id]"
  elif contains_word "$id" ${allowed_references[@]+"${allowed_references[@]}"}; then
    note "WARNING: allowed by the operator: $text [$id]"
    phase_result=confirmed
    append_to_state_file "$STATE/allowed-references" "$id"
  elif grep -qsFx -- "$id" "$STATE/allowed-references"; then
    note "WARNING: allowed by the operator earlier: $text [$id]"
  else
    blocking_references+="${blocking_references:+; }$text (ID $id)"
  fi
}

# refuse_blocking_references ADVICE
refuse_blocking_references() {
  if [[ -n $blocking_references ]]; then
    problem blocking-reference "$blocking_references"
    hint "$1 To continue in spite of one, add: --allow-reference ID"
    blocking_references=''
    refuse 3
  fi
}
