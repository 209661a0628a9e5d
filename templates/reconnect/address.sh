# --- The old address of this host ---
# Some hosts have their own address on lo, for example with BGP, and "off" must not delete it.
# IPv6 addresses have no labels, so "on" records the address that it adds as a marker route. The
# marker is in a separate routing table that no rule refers to, so it affects no traffic.

readonly MARKER_TABLE=148148

# add_old_address OLD NEW
# etcd cannot listen on its old address unless the host has that address.
add_old_address() {
  local old=$1 new=$2

  if [[ $old == "$new" ]] || has_address "$old"; then
    return 0
  fi
  # Another machine may have the old address by now, so this host must not use it in ARP.
  if [[ $FAMILY == 4 ]]; then
    run sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
  fi
  # The marker comes first, so that "off" can clean up after an interruption at any point.
  run ip route replace "$old" dev lo table "$MARKER_TABLE" proto "$ROUTE_PROTOCOL"
  run ip address add "$old/$PREFIX_LENGTH" dev lo
}

# remove_old_address OLD NEW
remove_old_address() {
  local old=$1 new=$2

  if has_address_marker "$old"; then
    # The phase "release" of runbook.sh may have deleted the address already.
    if has_address "$old" dev lo; then
      run ip address del "$old/$PREFIX_LENGTH" dev lo
    fi
    run ip route del "$old" table "$MARKER_TABLE" proto "$ROUTE_PROTOCOL"
  elif [[ $old != "$new" ]] && has_address "$old" dev lo; then
    warn address-kept "$old stays on lo, because there is no record that \"on\" added it." \
      "If this host does not need it: ip address del $old/$PREFIX_LENGTH dev lo"
  fi
}

# has_address_marker OLD
has_address_marker() {
  local old=$1
  local marker

  if [[ -z $old ]]; then
    return 1
  fi
  # All tables are listed, because listing a table that does not exist is an error.
  marker=$(query ip "-$FAMILY" route show "$old" dev lo table all proto "$ROUTE_PROTOCOL") || exit
  [[ -n $marker ]]
}

# has_address ADDRESS [dev INTERFACE]
has_address() {
  local listing

  listing=$(query ip -o address show to "$@") || exit
  [[ -n $listing ]]
}
