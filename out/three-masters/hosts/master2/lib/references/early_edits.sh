# shellcheck shell=bash
# In a cut-over, edits Endpoints and LoadBalancer Services before the pods start.
#
# This only shortens the outage, so it never stops the run. narrow-objects and switch-objects have
# the same edits. They make those that are left, and report what prevents one.

# The pod network waits for this phase. After this time, no further edit begins.
readonly EARLY_EDIT_SECONDS=15
early_edit_deadline=''

# edit_object_early assign|replace RESOURCE NAME FIELD OLD NEW
edit_object_early() {
  local resource=$2 name=$3 field=$4 old=$5 new=$6

  if [[ $VERB == verify ]]; then
    return 0
  fi
  early_edit_deadline=${early_edit_deadline:-$(($(uptime_seconds) + EARLY_EDIT_SECONDS))}
  if (($(uptime_seconds) >= early_edit_deadline)) || ! is_ready_for_early_edit "$@"; then
    note "A later step will check $resource $name."
    return 0
  fi

  remember "$(marker_of "$@")" "$*"
  if [[ $field == - ]]; then
    run_and_ignore_failure patch_object set services "$name" /spec/loadBalancerIP "$old" "$new"
  else
    run_and_ignore_failure patch_object replace "${@:2}"
  fi
}

# is_ready_for_early_edit assign|replace RESOURCE NAME FIELD OLD NEW
is_ready_for_early_edit() {
  local action=$1 resource=$2 name=$3 field=$4 old=$5 new=$6
  local endpoint_ports

  if [[ $action == assign ]]; then
    if is_allowed "edit:services/$name"; then
      return 1
    fi
    field=$ASSIGNED_ADDRESS
  elif ! endpoint_ports=$(ports_of_endpoint "$resource" "$name" "$field") ||
    [[ -n $(listener_faults "$resource $name" "$new" <<<"$endpoint_ports") ]]; then
    return 1
  fi
  if [[ -z $(patch_for replace "$resource" "$name" "$field" "$old" "$new") ]]; then
    return 1
  fi
  edit_is_admitted 3 "$resource" "$name"
}
