# shellcheck shell=bash
# The reviewed edits of "objects: all", their preconditions and their rollback.
#
# An edit is "ACTION RESOURCE NAME FIELD OLD NEW". patches.sh describes add, remove and replace.
# With assign, MetalLB gives a Service the new address. Its FIELD is the one in which the Service
# requests an address, or "-".
#
# Each edit is noted before it is made. A rollback reverts only those, so that it leaves alone what
# the user has changed.

readonly ASSIGNED_ADDRESS='/status/loadBalancer/ingress/*/ip'
ASSIGNMENT_SECONDS=120

# edit_object ACTION RESOURCE NAME FIELD OLD NEW
edit_object() {
  local action=$1 resource=$2 name=$3 field=$4 old=$5 new=$6
  local marker

  marker=$(marker_of "$@")
  if [[ $action == assign ]]; then
    if needs_patch replace services "$name" "$ASSIGNED_ADDRESS" "$old" "$new"; then
      remember "$marker" "$*"
    elif ! is_remembered "$marker"; then
      note "ok: the Service $name does not have $old"
      return 0
    fi
    assign_address "$name" "$field" "$old" "$new"
  elif needs_patch "$@"; then
    remember "$marker" "$*"
    run_patch "$@"
  else
    note "ok: nothing to $action for $old in $resource $name"
  fi
}

# revert_object ACTION RESOURCE NAME FIELD OLD NEW
revert_object() {
  local action=$1 resource=$2 name=$3 field=$4 old=$5 new=$6
  local marker

  marker=$(marker_of "$@")
  # If the first member is lost, so are its notes.
  if ! is_remembered "$marker" && ! takes_over_phase "$PHASE"; then
    note "This host has no edit of $old in $resource $name to revert."
    return 0
  fi
  case $action in
    add) patch_if_needed remove "$resource" "$name" "$field" "$new" "$old" ;;
    remove) patch_if_needed add "$resource" "$name" "$field" "$new" "$old" ;;
    replace) patch_if_needed replace "$resource" "$name" "$field" "$new" "$old" ;;
    assign) assign_address "$name" "$field" "$new" "$old" ;;
  esac
  require_reverted "$resource" "$name" "$old" "$new"
  forget "$marker"
}

# require_reverted RESOURCE NAME OLD NEW
# Somebody may have moved the value to another field, where the rollback does not find it.
require_reverted() {
  local resource=$1 name=$2 old=$3 new=$4
  local found

  if ! found=$(
    object_fields "$resource" "$name" | sed '/^[^\t]*last-applied/d; s/\\[nrt]/ /g; s/ - /-/' |
      { grep -owF -e "$old" -e "$new" || true; } | sort -u
  ); then
    object_is_unreadable "$resource" "$name"
    refuse 5
  fi
  if [[ $found == "$new" ]]; then
    blocking_reference "edit:$resource/$name" "$resource $name has $new in a field that has moved"
    refuse_blocking_references "Change it back to $old."
  fi
}

# marker_of EDIT...
marker_of() {
  printf 'edit-%.16s\n' "$(sha256sum <<<"$*")"
}

# needs_patch ACTION RESOURCE NAME FIELD FROM TO
needs_patch() {
  local patch

  if ! patch=$(with_retries patch_for "$@"); then
    object_is_unreadable "$2" "$3"
    refuse $((commands_run > 0 ? 5 : 3))
  fi
  [[ -n $patch ]]
}

patch_if_needed() {
  if needs_patch "$@"; then
    run_patch "$@"
  fi
}

# run_patch ACTION RESOURCE NAME FIELD FROM TO
run_patch() {
  # load_corefile needs this note, also after a kill.
  if [[ $2/$3 == configmaps/kube-system/coredns ]]; then
    remember corefile-edited yes
  fi
  run patch_object "$@"
}

# object_is_unreadable RESOURCE NAME
object_is_unreadable() {
  problem kubectl-failed "kubectl cannot read $1 $2$(request_error)"
}

# ------------------------------------------------------------------------- LoadBalancer addresses

# assign_address NAME FIELD FROM TO
assign_address() {
  local name=$1 field=$2 from=$3 to=$4

  if is_allowed "edit:services/$name" && ! service_has_address "$name" "$to"; then
    blocking_reference "edit:services/$name" "the Service $name does not get $to"
    remember "$(marker_of kept "$name" "$from")" "$from"
    # MetalLB takes the address from a Service whose request it cannot meet.
    request_address "$name" "$field" "$to" "$from"
    passes_within "$ASSIGNMENT_SECONDS" service_has_address "$name" "$from" || show_warning
    remove_temporary_request "$name" "$field" "$to" "$from"
  else
    request_address "$@"
    wait_for "$ASSIGNMENT_SECONDS" "the Service $name has the address $to" \
      service_has_address "$name" "$to"
    remove_temporary_request "$@"
    forget "$(marker_of kept "$name" "$from")"
  fi
}

# request_address NAME FIELD FROM TO
request_address() {
  local name=$1 field=$2 from=$3 to=$4

  if [[ $field != - ]]; then
    patch_if_needed replace services "$name" "$field" "$from" "$to"
  elif ! service_has_address "$name" "$to" ||
    needs_patch replace services "$name" /spec/loadBalancerIP "$from" "$to"; then
    patch_if_needed set services "$name" /spec/loadBalancerIP "$from" "$to"
  fi
}

# remove_temporary_request NAME FIELD FROM TO
# A Service keeps its address for as long as a pool contains it.
remove_temporary_request() {
  if [[ $2 == - ]]; then
    patch_if_needed unset services "$1" /spec/loadBalancerIP "$3" "$4"
  fi
}

# no_service_keeps NAME=ADDRESS...
# MetalLB would give such a Service an arbitrary address if its range were removed.
no_service_keeps() {
  local pair

  for pair in "$@"; do
    if is_remembered "$(marker_of kept "${pair%=*}" "${pair#*=}")"; then
      note "WARNING: the range of ${pair#*=} stays in its pool, because the Service ${pair%=*}" \
        'keeps that address. [range-kept]'
      return 1
    fi
  done
}

# service_has_address NAME ADDRESS
# It also succeeds for a Service that has been deleted, or is no longer a LoadBalancer.
service_has_address() {
  local name=$1 address=$2
  local assigned

  if ! assigned=$(kubectl_on get services "$name" --ignore-not-found \
    --output='jsonpath={.spec.type} {.status.loadBalancer.ingress[*].ip}'); then
    object_is_unreadable services "$name"
    return 1
  fi
  if [[ $assigned == LoadBalancer* ]] && ! mentions "$assigned" "$address"; then
    problem service-address-not-assigned "MetalLB has not assigned $address to the Service $name"
    hint "See why: kubectl describe service -n ${name/\// }. To leave it as it is, add:" \
      "--allow-reference edit:services/$name"
    return 1
  fi
}

# require_unused_service_address NAME ADDRESS
require_unused_service_address() {
  local name=$1 address=$2

  if contains_word "$address" "${NEW_ADDRESS[@]}" || service_has_address "$name" "$address"; then
    return 0
  fi
  require_address_unused "$address" "the Service $name"
}

# ----------------------------------------------------------------------------------- preconditions

# require_editable_objects RESOURCE NAME...
# After an outage, a webhook may still be starting.
require_editable_objects() {
  local name

  for name in "${@:2}"; do
    require_within 30 is_editable "$1" "$name"
  done
}

# is_editable RESOURCE NAME
# An object that has been deleted needs no edit.
is_editable() {
  local resource=$1 name=$2
  local found

  if edit_is_admitted 20 "$resource" "$name"; then
    return 0
  fi
  found=$(kubectl_on get "$resource" "$name" --ignore-not-found --output=name) && [[ -z $found ]]
}

# edit_is_admitted SECONDS RESOURCE NAME
edit_is_admitted() {
  local seconds=$1 resource=$2 name=$3

  kubectl_is_admitted "$seconds" "an edit of $resource $name" patch "$resource/${name#*/}" \
    --namespace="$(namespace_of "$name")" --type=merge --patch='{}'
}

# require_listening_endpoint RESOURCE NAME FIELD OLD NEW
require_listening_endpoint() {
  local resource=$1 name=$2 field=$3 new=$5
  local id=listener:$resource/$name
  local endpoint_ports fault

  if ! needs_patch replace "$@"; then
    return 0
  fi
  if ! endpoint_ports=$(with_retries ports_of_endpoint "$resource" "$name" "$field"); then
    object_is_unreadable "$resource" "$name"
    refuse 3
  fi
  while read -r fault; do
    blocking_reference "$id" "$fault"
  done < <(listener_faults "$resource $name" "$new" <<<"$endpoint_ports")
  refuse_blocking_references "Make the server listen on $new too, and check its firewall."
}

# listener_faults DESCRIPTION ADDRESS
# Reads lines of "PORT PROTOCOL". Prints a line for each port that is not known to answer.
listener_faults() {
  local description=$1 address=$2
  local port protocol

  while read -r port protocol; do
    if [[ -z $protocol ]]; then
      continue
    elif [[ $protocol != TCP ]]; then
      echo "port $port/$protocol of $description cannot be tested on $address"
    elif [[ $(port_state "$address" "$port") != open ]]; then
      echo "the server of $description does not answer on $address, port $port"
    fi
  done
}

# ports_of_endpoint RESOURCE NAME FIELD
# Prints "PORT PROTOCOL". In an Endpoints object, each subset has its own ports.
ports_of_endpoint() {
  local parent=''

  if [[ $3 =~ ^/subsets/([0-9]+)/ ]]; then
    parent=".subsets[${BASH_REMATCH[1]}]"
  fi
  kubectl_on get "$1" "$2" \
    --output="jsonpath={range $parent.ports[*]}{.port} {.protocol}{\"\\n\"}{end}"
}
