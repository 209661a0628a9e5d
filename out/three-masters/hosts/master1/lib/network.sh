# shellcheck shell=bash
# Addresses, connections and HTTPS requests.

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
# Prints established TCP connections as "RECV-Q SEND-Q LOCAL PEER", with IPv4 in its usual form.
connections() {
  ss -Htn state established "$@" | without_ipv4_mapping
}

# connections_with_processes [FILTER]
connections_with_processes() {
  ss -Htnp state established "$@" | without_ipv4_mapping
}

# A socket that listens on all addresses shows 192.0.2.1 as [::ffff:192.0.2.1].
without_ipv4_mapping() {
  sed -E 's/\[::ffff:([0-9.]+)\]/\1/g'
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

  # shellcheck disable=SC2016 # The inner bash expands these.
  if error=$(timeout 1 bash -c 'exec 3<>"/dev/tcp/$1/$2"' probe "$address" "$port" 2>&1); then
    echo open
  elif [[ $error == *refused* ]]; then
    echo refused
  elif is_neighbour "$address"; then
    echo filtered
  else
    echo silent
  fi
}

# resolve NAME
# Prints the addresses of a host name in the cluster's IP version. An address resolves to itself.
resolve() {
  getent "ahostsv$FAMILY" "$1" | awk '{ print $1 }' | sort -u || true
}

# ------------------------------------------------------------------------------------------ HTTPS

# https_request ADDRESS PORT PATH CERTIFICATE KEY CA [EXPECTED_IP]
# Prints the whole response to a GET request, or nothing if there is none. The certificate of the
# server must contain EXPECTED_IP, which is ADDRESS by default.
#
# This uses openssl because not every host has curl. HTTP/1.0 avoids chunked responses. The
# request announces a body that never comes: etcd then closes at once instead of after 5 s.
https_request() {
  local address=$1 port=$2 path=$3 certificate=$4 key=$5 ca=$6
  local expected_ip=${7:-$1}
  local request='GET %s HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n'

  # No pipeline here: bash 4.2 would close a certificate or key that was passed as <(...).
  # shellcheck disable=SC2059 # The format is the constant above.
  timeout -k 1 3 openssl s_client -quiet -connect "$(url_host "$address"):$port" \
    -verify_return_error -verify_ip "$expected_ip" -CAfile "$ca" \
    -cert "$certificate" -key "$key" \
    < <(printf "$request" "$path") 2>/dev/null 9>&- || true
}

# The status of https_get for an object that does not exist.
readonly NOT_FOUND=4

# https_get ADDRESS PORT PATH CERTIFICATE KEY CA [EXPECTED_IP]
# Prints the body of a successful response. Otherwise it fails, with NOT_FOUND for HTTP status 404.
https_get() {
  local response headers

  response=$(https_request "$@")
  headers=${response%%$'\r\n\r\n'*}
  case $headers in
    *HTTP/1.?' 200 '*) printf '%s\n' "${response:${#headers}+4}" ;;
    *HTTP/1.?' 404 '*) return "$NOT_FOUND" ;;
    *) return 1 ;;
  esac
}
