# shellcheck shell=bash
# The verb, the phase and the options of this run. main.sh sets them.

# The verb and the phase of this run.
VERB='' PHASE=''

# The options. active_members are the members that --without has not left out.
accept_outage=no
confirmed=no
active_members=()
left_out_hosts=()

# Succeeds if this run may change the host.
is_changing() {
  [[ $VERB == apply || $VERB == undo ]]
}

is_left_out() {
  contains_word "$1" ${left_out_hosts[@]+"${left_out_hosts[@]}"}
}

# is_first_active_of NAME...
# Succeeds if this host is the first of these members that --without has not left out.
is_first_active_of() {
  local name

  for name in "$@"; do
    if contains_word "$name" "${active_members[@]}"; then
      [[ $name == "$HOST" ]]
      return
    fi
  done
  return 1
}
