# shellcheck shell=bash
# Tests whether a VXLAN tunnel would work with another address of its far end. IPv4 only.
#
# An open UDP port is as silent as a blocked one. So the datagram carries an ARP request, which the
# other node answers through the existing tunnel. A firewall for IP does not filter ARP.

# vxlan_answers_at DEVICE ADDRESS
# ADDRESS belongs to the other node. This touches only the kernel's neighbour cache.
vxlan_answers_at() {
  local device=$1 address=$2
  # Matches: link/ether 5e:01:02:03:04:05 ... vxlan id 1 local 192.0.2.1 ... dstport 8472
  local settings='link/ether ([0-9a-f:]+) .* vxlan id ([0-9]+) .* dstport ([0-9]+)'
  local inner port request
  local status=1

  inner=$(query ip -4 -o address show dev "$device" | awk 'NR == 1 { print $4 }')
  [[ -n $inner && $(query ip -d -o link show dev "$device") =~ $settings ]] || return 1
  port=${BASH_REMATCH[3]}
  request=$(arp_request_in_vxlan "${BASH_REMATCH[2]}" "${BASH_REMATCH[1]}" "${inner%/*}" "$address")

  # The kernel records an answer only in an entry that exists.
  ip neigh replace "$address" dev "$device" nud none || return 1
  for _ in {1..10}; do
    # printf alone would end the datagram at a byte that is a line feed.
    { printf %b "$request" | dd obs=512 >"/dev/udp/$address/$port"; } 2>/dev/null || true
    sleep 0.2
    if [[ $(query ip neigh show to "$address" dev "$device") == *lladdr* ]]; then
      status=0
      break
    fi
  done
  ip neigh delete "$address" dev "$device" || true
  return "$status"
}

# arp_request_in_vxlan NETWORK_ID SENDER_MAC SENDER_ADDRESS WANTED_ADDRESS
# Prints the bytes as escapes for printf: the headers of VXLAN (RFC 7348) and Ethernet, then ARP.
arp_request_in_vxlan() {
  local id=$1 mac=${2//:/} sender=$3 wanted=$4

  # shellcheck disable=SC2086 # One byte per word.
  {
    printf '08000000 %06x 00' "$id"
    printf 'ffffffffffff %s 0806' "$mac"
    printf '0001 0800 06 04 0001'
    printf '%s %02x%02x%02x%02x' "$mac" ${sender//./ } 000000000000 ${wanted//./ }
  } | sed 's/ //g; s/../\\x&/g'
}
