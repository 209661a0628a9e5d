# shellcheck shell=bash
# The addresses that change.

# address_pairs DIRECTION
# Prints "FROM TO" for each node that moves, and for the API's address.
address_pairs() {
  local direction=$1
  local name

  for name in "${NODES[@]}"; do
    print_pair "$direction" "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
  done
  print_pair "$direction" "$OLD_API_ADDRESS" "$NEW_API_ADDRESS"
}

# print_pair DIRECTION OLD NEW
print_pair() {
  local direction=$1 old=$2 new=$3

  if [[ $old == "$new" ]]; then
    return 0
  elif [[ $direction == new ]]; then
    printf '%s %s\n' "$old" "$new"
  else
    printf '%s %s\n' "$new" "$old"
  fi
}

# addresses_left DIRECTION
# Prints the addresses that nothing should use once all nodes have switched in this direction.
addresses_left() {
  if [[ $RECOVERS == yes ]]; then
    departed_addresses
  else
    address_pairs "$1" | cut -d ' ' -f 1
  fi
}

# Prints the old addresses that stop working in this change.
departing_addresses() {
  local name

  if [[ $RECOVERS == yes ]]; then
    departed_addresses
    return
  fi
  for name in "${NODES[@]}"; do
    if ! contains_word "$name" ${NODES_THAT_KEEP_OLD[@]+"${NODES_THAT_KEEP_OLD[@]}"}; then
      print_pair new "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
    fi
  done | cut -d ' ' -f 1
  if [[ -n $OLD_API_ADDRESS ]]; then
    printf '%s\n' "$OLD_API_ADDRESS"
  fi
}

# switched_address DIRECTION ADDRESS
# Prints the address that replaces this one, or the same one if it does not move.
switched_address() {
  local direction=$1 address=$2

  address_pairs "$direction" |
    awk -v address="$address" '$1 == address { found = $2 } END { print found ? found : address }'
}

# replace_addresses DIRECTION FILE
# Prints the file with every address that moves replaced. Comments are treated like other text.
replace_addresses() {
  local direction=$1 file=$2

  # shellcheck disable=SC2046 # One address per word.
  sed -E -f <(whole_address_script $(address_pairs "$direction")) "$file"
}

# Prints the old address of each member that moves, or of everything in a move of the whole cluster.
moving_old_addresses() {
  local name

  if [[ $MOVES_CLUSTER == yes ]]; then
    addresses_left new
    return
  fi
  for name in "${MEMBERS[@]}"; do
    if [[ ${OLD_ADDRESS[$name]} != "${NEW_ADDRESS[$name]}" ]]; then
      printf '%s\n' "${OLD_ADDRESS[$name]}"
    fi
  done
}

# former_addresses NODE
former_addresses() {
  local name=$1
  local address

  for address in "${OLD_ADDRESS[$name]}" ${EARLIER_ADDRESSES[$name]-}; do
    if [[ $address != "${NEW_ADDRESS[$name]}" ]]; then
      printf '%s\n' "$address"
    fi
  done
}

# former_pairs NODE...
# Prints "FORMER NEW" for each former address of these nodes.
former_pairs() {
  local name address

  for name in "$@"; do
    for address in $(former_addresses "$name"); do
      printf '%s %s\n' "$address" "${NEW_ADDRESS[$name]}"
    done
  done
}

# Prints "FORMER NEW" for each address at which clients used to reach the API.
api_pairs() {
  former_pairs "${MEMBERS[@]}"
  print_pair new "$OLD_API_ADDRESS" "$NEW_API_ADDRESS"
}

# Prints the former addresses that no node has now.
departed_addresses() {
  local address

  for address in $(former_pairs "${NODES[@]}" | cut -d ' ' -f 1) $OLD_API_ADDRESS; do
    if ! contains_word "$address" "${NEW_ADDRESS[@]}" "$NEW_API_ADDRESS"; then
      printf '%s\n' "$address"
    fi
  done
}

# Prints "FORMER NEW" for text that does not name its node. There, an address that a member or the
# API has or had is taken for theirs. If an address appears twice, the later line counts.
unnamed_pairs() {
  local former new name
  local -a of_servers=("$NEW_API_ADDRESS")

  for name in "${MEMBERS[@]}"; do
    of_servers+=("${NEW_ADDRESS[$name]}")
  done
  while read -r former new; do
    if ! contains_word "$former" "${of_servers[@]}"; then
      printf '%s %s\n' "$former" "$new"
    fi
  done < <(former_pairs ${WORKERS[@]+"${WORKERS[@]}"})
  api_pairs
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
