# shellcheck shell=bash
# Stops a phase for the references that the user must change, and prints how to change them.

# require_no_reference_due preflight|check-references|finish
require_no_reference_due() {
  local -a deadlines=(preflight) values

  # A reference that is still there after its edit has been changed back, or was not editable.
  if [[ $1 != preflight ]]; then
    deadlines+=(widen-objects switch-objects check-references)
  fi
  if [[ $1 == finish ]]; then
    deadlines+=(narrow-objects finish)
  fi

  read_references
  while IFS=$'\t' read -ra values; do
    if [[ ${values[0]-} == unsearched && ${values[1]} != other-files ]]; then
      blocking_reference "search:${values[1]}" "${values[1]} could not be searched: ${values[2]}"
    elif contains_word "${values[0]-}" "${deadlines[@]}"; then
      block_on_reference "${values[@]:1:2}" "${values[@]:4}"
    fi
  done <<<"$found_references"
  require_successful_queries
  refuse_blocking_references 'Change each one. The log and RUNBOOK.md describe how.'
  if [[ $1 == check-references ]]; then
    require_service_clients_confirmed
  fi
}

# Such a reference cannot be changed yet, because its Service gets the new address in the next step.
require_service_clients_confirmed() {
  local deadline id
  local waiting=''

  while IFS=$'\t' read -r deadline id _; do
    if [[ $deadline == finish && "$waiting " != *" $id "* ]] && ! is_allowed "$id"; then
      waiting+=" $id"
    fi
  done <<<"$found_references"
  if [[ -n $waiting ]]; then
    problem service-clients-remain 'narrow-objects will change the address of a LoadBalancer' \
      "Service, and these still contain the old one:$waiting"
    hint "Replace it with the Service's name. Or add --confirm, and replace it with the new" \
      'address directly after narrow-objects.'
    refuse_unless_confirmed
  fi
}

# block_on_reference ID NEW RULE KIND RESOURCE NAME FIELD ADDRESS OWNER
block_on_reference() {
  local id=$1 new=$2 rule=$3 kind=$4 resource=$5 name=$6 field=$7 address=$8 owner=$9
  local text="$kind $name contains $address"
  local earlier=$blocking_references

  # One object can have the same address in several fields.
  if [[ $earlier == *"$text (ID $id)"* ]]; then
    return 0
  fi
  blocking_reference "$id" "$text"
  if [[ $blocking_references == "$earlier" ]]; then
    return 0
  fi

  case $resource in
    file) heading "$text in line $field" ;;
    mount) heading "$text" ;;
    *) heading "$text in $field" ;;
  esac
  if [[ $new != - ]]; then
    note "The new address is $new."
  fi
  if [[ $owner != - ]]; then
    note "It is managed by $owner, so change its source too."
  fi
  print_remedy "$rule" "$resource" "$name" "$address" "$new"
}

# print_remedy RULE RESOURCE NAME OLD NEW
print_remedy() {
  local rule=$1 resource=$2 name=$3 old=$4 new=$5
  local object=$resource/${name#*/}
  local line
  local -a remedy

  if [[ $name == */* ]]; then
    object="-n ${name%/*} $object"
  fi
  # The advice is the tenth value of a rule, and the commands follow it.
  IFS=$'\t' read -ra remedy < <(grep "^$rule"$'\t' "$HERE/reference-rules.txt" | cut -f 10-)
  note "${remedy[0]}"
  if contains_word "$resource" file mount; then
    return 0
  fi
  for line in "${remedy[@]:1}"; do
    line=${line//'{object}'/$object}
    line=${line//'{name}'/${name#*/}}
    line=${line//'{old_pattern}'/${old//./[.]}}
    note "    ${line//'{new}'/$new}"
  done
}
