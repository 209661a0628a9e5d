# shellcheck shell=bash
# Tests whether another machine answers.

readonly KUBELET_PORT=10250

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
# It fails for a name that has no address in either version, as if the name server is down.
resolve() {
  local name=$1
  local other_version

  if getent "ahostsv$FAMILY" "$name" | awk '{ print $1 }' | sort -u; then
    return 0
  fi
  if is_address "$name"; then
    return 0
  fi
  # getent also prints IPv4 addresses as ::ffff:192.0.2.1. Then the first query should have worked.
  other_version=$(getent "ahostsv$((FAMILY == 4 ? 6 : 4))" "$name") || return 1
  [[ $other_version != ::ffff:* ]]
}

# resolve_has_failed NAME
resolve_has_failed() {
  problem not-checked "$1 cannot be resolved, so its addresses were not checked"
  hint 'Repair the name server or /etc/hosts. If nothing uses this name, add --confirm.'
}

# answers ADDRESS PORT
# A refusal also shows that packets get there and back.
answers() {
  contains_word "$(port_state "$1" "$2")" open refused
}

# answers_on_link ADDRESS [INTERFACE]
# Routers often ignore ping, but they must answer ARP or NDP. This touches only the kernel's
# neighbour cache. Packets to the address are queued until the answer arrives.
answers_on_link() {
  local address=$1 interface=${2-$NEW_INTERFACE}

  ip neigh flush to "$address" dev "$interface" >/dev/null 2>&1 || true
  # iproute2 before 5.x lacks "use". A datagram to the discard port causes a request too.
  if ! ip neigh replace "$address" dev "$interface" use 2>/dev/null; then
    { echo >"/dev/udp/$address/9"; } 2>/dev/null || true
  fi
  for _ in {1..12}; do
    if [[ $(query ip neigh show to "$address" dev "$interface") == *lladdr* ]]; then
      return 0
    fi
    sleep 0.1
  done
  return 1
}

# solicit_neighbour ADDRESS
# Sends an ARP or NDP request on the old address's link, even if the host has no address in that
# subnet yet. It touches only the kernel's neighbour cache. iproute2 before 5.x cannot do this.
solicit_neighbour() {
  local address=$1
  local interface

  interface=$(address_lines "$OLD" | awk 'NR == 1 { print $2 }')
  ip neigh flush to "$address" >/dev/null 2>&1 || true
  if ip neigh add "$address" dev "$interface" use 2>/dev/null; then
    sleep 0.3
  fi
}

# is_neighbour ADDRESS
# Succeeds if a machine on one of this host's links has answered ARP or NDP for the address.
is_neighbour() {
  [[ $(query ip neigh show "$1") == *lladdr* ]]
}
