# shellcheck shell=bash
# The table of moves, from which every list of changing addresses is derived.
#
# A node's "former" addresses are its old one and, in a recovery, any earlier ones. After DHCP, a
# worker may have the former address of a member, so an address alone does not identify a node.
#
# Many functions take a DIRECTION. It is "new" in a phase and "old" in its undo.

# The name of the row for the API's own address. No node can have it.
readonly API_ROW='(api)'

# list_moves DIRECTION [NAME...]
# Prints "NAME FROM TO" for each former address of these rows. By default, it prints all rows.
list_moves() {
  local direction=$1
  local name former new address
  local -a names=("${@:2}")

  if (($# == 1)); then
    names=("${NODES[@]}" "$API_ROW")
  fi
  for name in "${names[@]}"; do
    if [[ $name == "$API_ROW" ]]; then
      former=$OLD_API_ADDRESS
      new=$NEW_API_ADDRESS
    else
      former="${OLD_ADDRESS[$name]} ${EARLIER_ADDRESSES[$name]-}"
      new=${NEW_ADDRESS[$name]}
    fi
    for address in $former; do
      if [[ $address == "$new" ]]; then
        continue
      elif [[ $direction == new ]]; then
        printf '%s %s %s\n' "$name" "$address" "$new"
      else
        printf '%s %s %s\n' "$name" "$new" "$address"
      fi
    done
  done
}

# address_pairs DIRECTION [NAME...]
# Prints lines of "FROM TO".
address_pairs() {
  list_moves "$@" | cut -d ' ' -f 2,3
}

# api_pairs DIRECTION
# Prints the pairs of the addresses at which clients reach the API or etcd.
api_pairs() {
  address_pairs "$1" "${SERVERS[@]}" "$API_ROW"
}

# unnamed_pairs DIRECTION
# Prints the pairs for text that does not name its node. There, an address that a server or the API
# has or had is taken for theirs. If an address appears twice, the later line counts.
unnamed_pairs() {
  local direction=$1
  local name

  address_pairs "$direction"
  if [[ $direction == new ]]; then
    for name in "${SERVERS[@]}"; do
      printf '%s %s\n' "${NEW_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
    done
    printf '%s %s\n' "$NEW_API_ADDRESS" "$NEW_API_ADDRESS"
  fi
  api_pairs "$direction"
}

# awk_with_repairs [-v NAME=VALUE]... PROGRAM FILE
awk_with_repairs() {
  awk_with_addresses "$(unnamed_pairs new)" -v new_vip="$NEW_API_ADDRESS" "$@"
}

# without_former_addresses [-v NAME=VALUE]... FILE
without_former_addresses() {
  # shellcheck disable=SC2016 # This is awk.
  awk_with_repairs "${@:1:$#-1}" '{ print renumber($0) }' "${!#}"
}

# former_addresses [NAME...]
former_addresses() {
  list_moves new "$@" | cut -d ' ' -f 2
}

# addresses_left DIRECTION
# Prints the addresses that nothing should use once all nodes have switched in this direction.
addresses_left() {
  if [[ $1 == new ]]; then
    former_addresses | without_lines "${NEW_ADDRESS[@]}" "$NEW_API_ADDRESS"
  else
    list_moves old | cut -d ' ' -f 2
  fi
}

# Prints the former addresses that stop working in this change.
departing_addresses() {
  local name
  local -a kept=()

  for name in ${NODES_THAT_KEEP_OLD[@]+"${NODES_THAT_KEEP_OLD[@]}"}; do
    kept+=("${OLD_ADDRESS[$name]}")
  done
  addresses_left new | without_lines ${kept[@]+"${kept[@]}"}
}

# switched_address DIRECTION ADDRESS
# Prints the address that replaces this one, or the same one if it does not move.
switched_address() {
  local direction=$1 address=$2

  address_pairs "$direction" |
    awk -v address="$address" '$1 == address { found = $2 } END { print found ? found : address }'
}

# The workers' runbook has the steps for a new address even if only some of them get one.
this_node_stays() {
  [[ $OLD == "$NEW" ]]
}

addresses_of_other_members() {
  local name

  for name in "${active_members[@]}"; do
    if [[ $name != "$HOST" ]]; then
      printf '%s\n' "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
    fi
  done | uniq
}
