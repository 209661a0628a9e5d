# shellcheck shell=bash
# Reads the VXLAN devices of a network plugin. DEVICES is a regular expression for their names.

# vxlan_devices_on DEVICES ADDRESS
# Prints the devices that have this source address.
vxlan_devices_on() {
  query ip -d -o link show type vxlan |
    awk -F ': ' -v devices="$1" -v source=" local $2 " '
      $2 ~ devices && index($0, source) { print $2 }
    '
}

# vxlan_devices_without_source DEVICES
vxlan_devices_without_source() {
  query ip -d -o link show type vxlan |
    awk -F ': ' -v devices="$1" '$2 ~ devices && !/ local / { print $2 }'
}

# vxlan_tunnels DEVICES
# Prints "NODE_ADDRESS INNER_ADDRESS" for the far end of each tunnel. The forwarding table can also
# have entries for devices that no longer exist, and no neighbour entry leads to those.
vxlan_tunnels() {
  {
    query ip neigh show
    query bridge fdb show
  } | awk -v devices="$1" '
    # Matches: 10.244.1.0 dev flannel.1 lladdr 5e:01:02:03:04:05 PERMANENT
    $3 ~ devices && $4 == "lladdr" && /PERMANENT/ { inner[$5] = $1 }
    # Matches: 5e:01:02:03:04:05 dev flannel.1 dst 192.0.2.1 self permanent
    $3 ~ devices && $4 == "dst" && $1 in inner { print $5, inner[$1] }
  '
}
