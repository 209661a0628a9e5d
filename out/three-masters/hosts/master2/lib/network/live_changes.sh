# shellcheck shell=bash
# "host_network: auto": the addresses and the gateway of the running host.

# Finds in preflight what would stop a later phase.
require_editable_network() {
  if [[ $OLD == "$NEW" ]]; then
    return 0
  fi
  require_programs systemd-run xargs
  require_network_versions both new-gateway new-only
  require_writable_resolver_files
  require_lasting_changes
  if [[ $(address_lines "$OLD") == *' dynamic '* ]]; then
    problem network-not-editable "$OLD comes from DHCP or from a router advertisement"
    hint 'Set "host_network: manual" in the mapping, and render again.'
    refuse 4
  fi
  if has_own_phase gateway; then
    require_known_default_route
  fi
  if has_own_phase remove-address; then
    check_name_servers
    find_stranded_routes
    refuse_blocking_references 'Change or remove it, then collect and render again.'
  fi
}

# --------------------------------------------------------------------------------------- addresses

# By default, the kernel deletes the later addresses of a subnet together with the first one.
promote_secondary_addresses() {
  if [[ $FAMILY == 4 && $(sysctl -n net.ipv4.conf.all.promote_secondaries) != 1 ]]; then
    run sysctl -qw net.ipv4.conf.all.promote_secondaries=1
  fi
}

# add_live_address CIDR INTERFACE
add_live_address() {
  local cidr=$1 interface=$2
  local address=${cidr%/*}

  if [[ -z $(address_lines "$address") ]]; then
    # shellcheck disable=SC2046 # One option per word.
    run ip address add "$cidr" dev "$interface" $(broadcast_option)
  fi
  wait_for 10 "$address can be used" address_is_usable "$address"
}

# The network managers set a broadcast address. systemd-networkd does not recognise an address
# without one as its own.
broadcast_option() {
  if [[ $FAMILY == 4 ]]; then
    echo 'broadcast +'
  fi
}

# delete_live_address CIDR INTERFACE REMAINING_ADDRESS
# Routes that start from the address would be deleted with it, so they get the remaining one first.
delete_live_address() {
  local cidr=$1 interface=$2 remaining=$3
  local address=${cidr%/*}

  if [[ -n $(address_lines "$address") ]]; then
    promote_secondary_addresses
    switch_routes - - "$address" "$remaining"
    run ip address del "$cidr" dev "$interface"
  fi
  pin_source_address "$remaining"
}

# remove_address_under_timer CIDR INTERFACE
remove_address_under_timer() {
  local cidr=$1 interface=$2
  local add_again="address add $cidr dev $interface"

  # A route cannot start from an IPv6 address until duplicate address detection has finished.
  if [[ $FAMILY == 6 ]]; then
    add_again+=' nodad'
  else
    add_again+=" $(broadcast_option)"
  fi
  if ! network_files_have_reached forward new-only; then
    arm_rollback_timer remove-address \
      "$add_again"$'\n'"$(static_routes_using - "$OLD" | sed 's/^/route replace /')"
  fi
  delete_live_address "$cidr" "$interface" "$NEW"
  apply_unsaved_profile new-only
}

# lacks_address ADDRESS
lacks_address() {
  ! has_address "$1"
}

require_nothing_needs_old_subnet() {
  if has_own_phase confirm-gateway; then
    require_completed confirm-gateway
    require 3 default_route_is_via "$NEW_GATEWAY"
  fi
  find_stranded_routes
  find_routes_of_daemons_from_old_address
  refuse_blocking_references 'Change or remove it.'
}

# The old address may have been given to another machine since it was removed here.
require_old_address_free() {
  if ! has_address "$OLD" && answers_on_link "$OLD"; then
    problem address-in-use "another machine answers on $OLD"
    hint 'Free the address. If this is only a router with proxy ARP, add --confirm.'
    refuse_unless_confirmed
  fi
}

# ----------------------------------------------------------------------------------------- gateway

# switch_gateway_under_timer FROM TO
switch_gateway_under_timer() {
  local from=$1 to=$2

  if ! network_files_have_reached forward new-gateway; then
    arm_rollback_timer gateway "$(static_routes_using "$from" "$OLD" | sed 's/^/route replace /')"
  fi
  switch_routes "$from" "$to" "$OLD" "$NEW"
  apply_unsaved_profile new-gateway
}

require_known_default_route() {
  if ! has_default_route_via "$OLD_GATEWAY" && ! has_default_route_via "$NEW_GATEWAY"; then
    problem default-route-changed "there is no default route via $OLD_GATEWAY on $OLD_INTERFACE"
    hint 'See "ip route". A route with several next hops needs "host_network: manual".'
    refuse 4
  fi
}

# default_route_is_via GATEWAY
default_route_is_via() {
  if ! has_default_route_via "$1"; then
    problem wrong-gateway "the default route does not go through $1"
    hint 'Apply or undo the phase gateway first.'
    return 1
  fi
}

# A phase that was killed does not count as applied, but it may have switched the gateway.
require_old_gateway_in_use() {
  if [[ $OLD_GATEWAY != - ]]; then
    require 3 default_route_is_via "$OLD_GATEWAY"
  fi
}

# require_gateway_answers GATEWAY
require_gateway_answers() {
  require 3 gateway_answers "$1"
}

# A host without a default route has nothing to check.
require_current_gateway_answers() {
  local gateway

  gateway=$(current_gateway)
  if [[ -n $gateway ]]; then
    require_gateway_answers "$gateway"
  fi
}

# gateway_answers GATEWAY
gateway_answers() {
  if ! answers_on_link "$1"; then
    problem gateway-unreachable "the gateway $1 does not answer ARP or NDP on $NEW_INTERFACE"
    hint 'Check the gateway in the mapping, and that its subnet is on this link or VLAN.'
    return 1
  fi
}
