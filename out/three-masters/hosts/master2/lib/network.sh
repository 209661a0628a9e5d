# shellcheck shell=bash
# Addresses and connections.

# url_host ADDRESS
# Prints the address as URLs and ss need it: in brackets if it is an IPv6 address.
url_host() {
  if [[ $1 == *:* ]]; then
    printf '[%s]\n' "$1"
  else
    printf '%s\n' "$1"
  fi
}

# address_pattern ADDRESS...
# Prints a regular expression for these addresses in any spelling. For fd00::a it also matches
# fd00:0:0:0:0:0:0:000a, as openssl prints it. The caller must match without regard to case.
address_pattern() {
  printf '%s\n' "$@" |
    sed -E '
      /:/!s/[.]/[.]/g
      /:/ {
        s/::/:_/
        s/([0-9a-f]+)/0*\1/g
        s/_/(0*:)+/
      }' |
    paste -sd '|'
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

# ------------------------------------------------------------------------- addresses of this host

# has_address ADDRESS
# An IPv6 address cannot be used while it is tentative. "inet A peer B" has no prefix after A.
has_address() {
  [[ $(ip -o address show to "$1" -tentative) == *" $1"[/\ ]* ]]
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

  found=$(ip -o address show to "$address")
  if [[ -n $found && $found != "$(reconnect_address_on_lo)" ]]; then
    problem address-still-present "$address is still on this host"
    hint 'Remove it as RUNBOOK.md describes, then run the same command again.'
    refuse 3
  fi
}

# require_address_unused ADDRESS
# Refuses if another machine answers on the address that this host is going to get.
require_address_unused() {
  local address=$1
  local state

  if has_address "$address"; then
    return 0
  fi
  solicit_neighbour "$address"
  state=$(port_state "$address" "${PEER_PORT:-$KUBELET_PORT}")
  if [[ $state == open ]] || is_neighbour "$address"; then
    problem address-in-use "another machine answers on $address, the new address of this host"
    hint 'Choose a free address. If this is only a router with proxy ARP, add --confirm.'
    refuse_unless_confirmed
  elif [[ $state == refused ]]; then
    note "WARNING: connections to $address are refused, by a firewall or by a machine that" \
      'already has this address. Make sure that the address is free. [address-may-be-in-use]'
  fi
}

# solicit_neighbour ADDRESS
# Sends an ARP or NDP request on the old address's link, even if the host has no address in that
# subnet yet. It touches only the kernel's neighbour cache. iproute2 before 5.x cannot do this.
solicit_neighbour() {
  local address=$1
  local interface

  interface=$(ip -o address show to "$OLD" | awk 'NR == 1 { print $2 }')
  ip neigh flush to "$address" >/dev/null 2>&1 || true
  if ip neigh add "$address" dev "$interface" use 2>/dev/null; then
    sleep 0.3
  fi
}

# is_neighbour ADDRESS
# Succeeds if a machine on one of this host's links has answered ARP or NDP for the address.
is_neighbour() {
  [[ $(ip neigh show "$1") == *lladdr* ]]
}

# keep_secondary_address ADDRESS
# When the first address of a subnet is deleted, the kernel by default deletes the later ones too.
keep_secondary_address() {
  local address=$1

  if [[ $(ip -o address show to "$address") != *' secondary '* ]]; then
    return 0
  fi
  if [[ $(sysctl -n net.ipv4.conf.all.promote_secondaries) != 1 ]]; then
    run sysctl -qw net.ipv4.conf.all.promote_secondaries=1
  fi
}

# ------------------------------------------------------------------------------------ connections

# connections [FILTER]
# Prints established TCP connections as "RECV-Q SEND-Q LOCAL PEER".
connections() {
  ss -Htn state established "$@" | with_usual_addresses
}

# connections_with_processes [FILTER]
connections_with_processes() {
  ss -Htnp state established "$@" | with_usual_addresses
}

# listeners_on PORT
# Prints ADDRESS:PORT for each socket that listens on this TCP port.
listeners_on() {
  ss -Hltn "sport = :$1" | with_usual_addresses | awk '{ print $4 }'
}

# Reads the output of ss, and prints its addresses as url_host does.
with_usual_addresses() {
  # Matches " fd00::1:2380". Before iproute2 4.13, ss prints no brackets.
  local bare_ipv6='([[:space:]])([0-9a-f]*:[0-9a-f:.]*):([0-9]+)'
  # Matches [::ffff:192.0.2.1], as a socket that listens on all addresses shows 192.0.2.1.
  local mapped_ipv4='\[::ffff:([0-9.]+)\]'

  sed -E "s/$bare_ipv6/\\1[\\2]:\\3/g; s/$mapped_ipv4/\\1/g"
}

# has_wildcard LISTENERS
# Succeeds if one of these lines of listeners_on stands for all addresses of the host.
has_wildcard() {
  # Matches *:2380, 0.0.0.0:2380 and [::]:2380 at the start of a line.
  local wildcard=$'\n''([*]|0[.]0[.]0[.]0|\[::\]):'

  [[ $'\n'$1 =~ $wildcard ]]
}

# A failed query must never be taken for "no connections".
ss_has_failed() {
  problem not-checked 'ss has failed, so the connections of this host were not checked'
  hint 'Run ss -Htn to see its error.'
}

# port_state ADDRESS PORT
# Prints one word:
#   open      A program accepts the connection.
#   refused   Nothing listens there yet, or a firewall rejects the connection.
#   filtered  A machine on this link has the address, but a firewall drops the packets.
#   silent    No machine has the address, or the packets are dropped on the way.
port_state() {
  local address=$1 port=$2
  local error

  if error=$(connect_to "$address" "$port" 2>&1); then
    echo open
  elif [[ $error == *refused* ]]; then
    echo refused
  elif is_neighbour "$address"; then
    echo filtered
  else
    echo silent
  fi
}

# connect_to ADDRESS PORT
# Opens a TCP connection and closes it. If that fails, it prints the system's error to stderr.
connect_to() {
  local address=$1 port=$2
  local output

  # shellcheck disable=SC2016 # The inner bash expands these.
  if output=$(timeout 1 bash -c 'exec 3<>"/dev/tcp/$1/$2"' probe "$address" "$port" 2>&1); then
    return 0
  fi
  # Flatcar's bash is built without /dev/tcp. openssl needs more processor time, so it comes second.
  if [[ $output == *'No such file or directory'* ]]; then
    output=$(timeout 2 openssl s_client -state -connect "$(url_host "$address"):$port" \
      </dev/null 2>&1 >/dev/null) || true
    # The handshake begins once the connection is open, whatever protocol the server uses.
    if [[ $output == *SSL_connect:* ]]; then
      return 0
    fi
  fi
  printf '%s\n' "$output" >&2
  return 1
}

# resolve NAME
# Prints the addresses of a host name in the cluster's IP version. An address resolves to itself.
resolve() {
  getent "ahostsv$FAMILY" "$1" | awk '{ print $1 }' | sort -u || true
}
