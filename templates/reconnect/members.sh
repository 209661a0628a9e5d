# --- Locating the members ---

# Prints "NAME OLD NEW" for the member on this host, or nothing on a worker.
find_local_member() {
  local entry name old new

  for entry in "${MEMBERS[@]}"; do
    read -r name old new <<<"$entry"
    if has_address "$new"; then
      printf '%s %s %s\n' "$name" "$old" "$new"
      return 0
    fi
  done

  # A host that has only its old address has not moved. A host without etcd is a worker that has
  # received this address, for example from DHCP.
  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if has_address "$old" && has_etcd; then
      printf '%s %s %s\n' "$name" "$old" "$old"
      return 0
    fi
  done
}

# flush_neighbour_cache OWN_NAME
# A stale ARP or NDP entry can make an old address appear to work.
flush_neighbour_cache() {
  local own_name=$1
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if [[ $name != "$own_name" ]]; then
      run ip neigh flush to "$old"
    fi
  done
}

# locate_other_members OWN_NAME
# Prints the list that other functions take as OTHERS: one line "NAME FROM TO RESPONSE" for each
# other member. FROM is its old address, TO is its current address, and RESPONSE is the result
# of probe_host.
locate_other_members() {
  local own_name=$1
  local entry name from to response

  for entry in "${MEMBERS[@]}"; do
    read -r name from to <<<"$entry"
    if [[ $name == "$own_name" ]]; then
      continue
    fi
    response=$(probe_host "$to")
    # A member that responds only on its old address has not moved.
    if [[ $response == none ]]; then
      response=$(probe_host "$from")
      if [[ $response != none ]]; then
        to=$from
      fi
    fi
    printf '%s %s %s %s\n' "$name" "$from" "$to" "$response"
  done
}

# moves_of OTHERS
# Prints MOVES. An unreachable member is included, because it is expected on its new address.
moves_of() {
  local others=$1
  local from to

  while read -r _ from to _; do
    if [[ $from != "$to" && -n $(next_hop "$to") ]]; then
      printf '%s=%s ' "$from" "$to"
    fi
  done < <(lines_of "$others")
}

# report_unreachable_members OTHERS
report_unreachable_members() {
  local others=$1
  local name to response

  while read -r name _ to response; do
    if [[ $response == none ]]; then
      warn member-unreachable "$name does not respond on its new address $to." \
        'Check that it is up. If it starts with its old address, run "off" and then "on" here.'
    fi
  done < <(lines_of "$others")
}

# count_responses OTHERS RESPONSE...
# Prints the number of members that gave one of these responses.
count_responses() {
  local others=$1 wanted=" ${*:2} "
  local response
  local count=0

  while read -r _ _ _ response; do
    if [[ $wanted == *" $response "* ]]; then
      count=$((count + 1))
    fi
  done < <(lines_of "$others")
  echo "$count"
}

# old_address_state FROM TO RESPONSE
# Prints "lost", "kept" or "unknown" for a member that gave RESPONSE on its new address TO.
# A response on FROM is not enough, because another machine may have taken that address.
old_address_state() {
  local from=$1 to=$2 new_response=$3
  local old_response api_state machines

  old_response=$(probe_host "$from")
  if [[ $old_response == none ]]; then
    echo lost
    return 0
  fi

  # kube-apiserver normally listens on all addresses of its host. If etcd is on the new address
  # and the old address has neither etcd nor an API, the old one belongs to another machine.
  if [[ $new_response == etcd && $old_response != etcd ]]; then
    api_state=$(probe_port "$from" "$API_PORT")
    if [[ $api_state == closed || $api_state == silent ]]; then
      echo lost
      return 0
    fi
  fi

  machines=$(compare_mac_addresses "$from" "$to") || exit
  if [[ $machines == different ]]; then
    echo lost
  elif [[ $machines == same ]]; then
    echo kept
  elif [[ $old_response == etcd && $new_response != etcd ]]; then
    echo kept
  else
    echo unknown
  fi
}

# compare_mac_addresses ADDRESS ADDRESS
# Prints "same" or "different" if both addresses are neighbours on one interface, and "unknown"
# otherwise. Probe both addresses first, so that the neighbour cache contains them.
compare_mac_addresses() {
  local address entry
  local -a interfaces=() macs=()
  # Example: 192.0.2.1 dev eth0 lladdr 02:00:00:00:00:01 REACHABLE
  local neighbour_pattern=' dev ([^ ]+) lladdr ([^ ]+)'

  for address in "$@"; do
    entry=$(query ip neigh show to "$address") || exit
    if [[ ! $entry =~ $neighbour_pattern ]]; then
      echo unknown
      return 0
    fi
    interfaces+=("${BASH_REMATCH[1]}")
    macs+=("${BASH_REMATCH[2]}")
  done

  if [[ ${interfaces[0]} != "${interfaces[1]}" ]]; then
    echo unknown
  elif [[ ${macs[0]} == "${macs[1]}" ]]; then
    echo same
  else
    echo different
  fi
}
