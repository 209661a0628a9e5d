# shellcheck shell=bash
# The addresses of this host.

# has_address ADDRESS
# An IPv6 address cannot be used while it is tentative. "inet A peer B" has no prefix after A.
has_address() {
  [[ $(address_lines "$1" -tentative) == *" $1"[/\ ]* ]]
}

require_address() {
  require 3 address_is_present "$1"
}

address_is_present() {
  local address=$1

  if has_address "$address"; then
    return 0
  fi
  problem address-missing "$address is not on this host"
  if has_own_phase reconnect && [[ $address == "$OLD" ]]; then
    hint 'Run: bash reconnect.sh on'
  else
    hint 'Add it as RUNBOOK.md describes, then run the same command again.'
  fi
  return 1
}

# require_address_removed ADDRESS
# The copy of the old address that reconnect.sh keeps on lo does not count.
require_address_removed() {
  local address=$1
  local found

  found=$(address_lines "$address")
  if [[ -n $found && $found != "$(reconnect_address_on_lo)" ]]; then
    problem address-still-present "$address is still on this host"
    hint 'Remove it as RUNBOOK.md describes, then run the same command again.'
    refuse 3
  fi
}

# require_address_unused ADDRESS [OWNER]
# Refuses if another machine answers on the address that this host, or OWNER, is going to get.
require_address_unused() {
  local address=$1 owner=${2:-this host}
  local state

  if has_address "$address"; then
    return 0
  fi
  solicit_neighbour "$address"
  state=$(port_state "$address" "${PEER_PORT:-$KUBELET_PORT}")
  if [[ $state == open ]] || is_neighbour "$address"; then
    problem address-in-use "another machine answers on $address, the new address of $owner"
    hint 'Choose a free address. If this is only a router with proxy ARP, add --confirm.'
    refuse_unless_confirmed
  elif [[ $state == refused ]]; then
    note "WARNING: connections to $address are refused, by a firewall or by a machine that" \
      'already has this address. Make sure that the address is free. [address-may-be-in-use]'
  fi
}

# keep_secondary_address ADDRESS
# When the first address of a subnet is deleted, the kernel by default deletes the later ones too.
keep_secondary_address() {
  local address=$1

  if [[ $(address_lines "$address") != *' secondary '* ]]; then
    return 0
  fi
  if [[ $(sysctl -n net.ipv4.conf.all.promote_secondaries) != 1 ]]; then
    run sysctl -qw net.ipv4.conf.all.promote_secondaries=1
  fi
}

own_addresses() {
  local address

  for address in "$OLD" "$NEW"; do
    if has_address "$address"; then
      printf '%s\n' "$address"
    fi
  done
}

# A worker of another cluster can have the same name, but hardly the same address too.
require_reviewed_node() {
  require_intact_folder
  if ! has_address "$OLD" && ! has_address "$NEW"; then
    problem wrong-host "this host has neither $OLD nor $NEW"
    hint "Run this on $HOST of $CLUSTER."
    refuse 4
  fi
}

# node_with_address ADDRESS
# Prints nothing for a machine outside the cluster.
node_with_address() {
  local address=$1
  local name

  # A connection from this host to its own VIP has that VIP as its source.
  if has_address "$address"; then
    printf '%s\n' "$HOST"
    return 0
  fi
  for name in "${NODES[@]}"; do
    if contains_word "$address" "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"; then
      printf '%s\n' "$name"
    fi
  done
}

# interface_with ADDRESS
interface_with() {
  address_lines "$1" | awk 'NR == 1 { print $2 }'
}

is_only_in_old_subnet() {
  is_in_subnet_of "$1" "$OLD" && ! is_in_subnet_of "$1" "$NEW"
}

# is_in_subnet_of ADDRESS OWN_ADDRESS
is_in_subnet_of() {
  local address=$1 own=$2
  local cidr

  # The fourth field of a line of "ip address" is the address with its prefix length.
  cidr=$(address_lines "$own" | awk 'NR == 1 { print $4 }')
  [[ $cidr == */* && $(address_lines "$address/${cidr#*/}") == *" $own/"* ]]
}

# address_is_usable ADDRESS
address_is_usable() {
  if has_address "$1"; then
    return 0
  elif [[ $(address_lines "$1") == *dadfailed* ]]; then
    problem address-in-use "another machine has $1"
    hint 'Free the address there. Delete it here with ip, then run the same command again.'
  else
    problem address-missing "$1 is missing, or duplicate address detection is still running"
  fi
  return 1
}
