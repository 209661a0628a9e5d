# shellcheck shell=bash
# Host routes that choose the source address of this host's connections.
#
# A connection that starts from the old address breaks when that address is removed, and etcd 3.5
# needs minutes to notice. So connections must start from the new address before etcd restarts.

# The routes of this change carry this protocol number, so that they can be found again.
readonly OUR_ROUTES=147

# add_routes_from SOURCE
# Covers this host itself, the other members, and the servers in the kubeconfigs.
add_routes_from() {
  local source=$1
  local destination

  add_route_to_self "$source"
  for destination in $(addresses_of_other_members) $(kubeconfig_server_addresses); do
    add_route_to "$destination" "$source"
  done
}

kubeconfig_server_addresses() {
  local server

  for server in $(kubeconfig_hosts "$KUBERNETES"/{kubelet,controller-manager,scheduler}.conf); do
    resolve "$server" || true
  done | sort -u
}

# add_route_to_self ADDRESS
# With two addresses in one subnet, a connection to the second one starts from the first one.
add_route_to_self() {
  local address=$1
  local interface

  if uses_source "$address" "$address"; then
    return 0
  fi
  interface=$(interface_with "$address")

  # "prepend" keeps the kernel's own route. Without it, the host would continue to answer on the
  # address after the address is deleted.
  run ip route prepend local "$address" dev "$interface" table local scope host \
    src "$address" proto "$OUR_ROUTES"
}

# add_route_to DESTINATION SOURCE
# Adds a route that takes the path that the host would take anyway, but starts from SOURCE.
add_route_to() {
  local destination=$1 source=$2
  local current
  local -a next_hop

  # The health check that follows reports a member to which there is no route.
  if ! current=$(ip -o route get "$destination" 2>/dev/null); then
    return 0
  fi
  # A virtual IP may be on this host itself.
  if [[ $current == 'local '* || $current == *" src $source "* ]]; then
    return 0
  fi
  if ! read -ra next_hop < <(path_to "$destination" "$source"); then
    return 0
  fi

  # IPv6 routes of other programs have a metric of 1024 by default, so this one wins beside them.
  if [[ $FAMILY == 6 ]]; then
    next_hop+=(metric 1)
  fi
  put_route "$destination" "${next_hop[@]}" src "$source"
}

# put_route DESTINATION WORDS...
# Never overwrites a route that this change did not create. That route applies again when ours
# is removed.
put_route() {
  local destination=$1
  local all_routes our_routes

  all_routes=$(query ip "-$FAMILY" route show "$destination")
  our_routes=$(query ip "-$FAMILY" route show "$destination" proto "$OUR_ROUTES")
  # "replace" overwrites the first route to the destination, which is ours if we have one.
  if [[ $FAMILY == 4 && -n $all_routes && -z $our_routes ]]; then
    run ip route prepend "$@" proto "$OUR_ROUTES"
  else
    run ip route replace "$@" proto "$OUR_ROUTES"
  fi
}

# path_to DESTINATION SOURCE
# Prints "via GATEWAY dev INTERFACE onlink", or "dev INTERFACE", or nothing if there is no route.
path_to() {
  local destination=$1 source=$2
  # Matches "via 192.0.2.1 dev eth0", and "via inet6 fe80::1 dev eth0" of unnumbered BGP.
  local through_gateway=' (via (inet6 )?[^ ]+) +(dev [^ ]+)'
  # Matches "dev eth0".
  local direct=' (dev [^ ]+)'
  local route

  route=$(ip -o route get "$destination" from "$source" 2>/dev/null) || return 0
  # "ip route get" never prints onlink, although the gateway may need it.
  if [[ $route =~ $through_gateway ]]; then
    printf '%s %s onlink\n' "${BASH_REMATCH[1]}" "${BASH_REMATCH[3]}"
  elif [[ $route =~ $direct ]]; then
    printf '%s\n' "${BASH_REMATCH[1]}"
  fi
}

# remove_routes_from SOURCE
remove_routes_from() {
  local source=$1
  local -a route

  while read -ra route; do
    run ip route del "${route[@]}" proto "$OUR_ROUTES"
  done < <(our_routes_from "$source")
}

# remove_unneeded_routes_from SOURCE
# Keeps a route if connections would start from another address without it. The only way to find
# that out is to delete the route, so the result is remembered for later runs.
remove_unneeded_routes_from() {
  local source=$1
  local destination
  local -a route

  # A reboot, or a run that was killed, may have dropped a route that must be kept.
  add_routes_from "$source"

  heading 'Remove the temporary routes of this change'
  while read -ra route; do
    destination=${route[0]}
    if ! grep -qsFx "$destination" "$STATE/kept-routes"; then
      run ip route del "${route[@]}" proto "$OUR_ROUTES"
      if ! is_changing || ! route_is_needed "$destination" "$source"; then
        continue
      fi
      put_route "${route[@]}"
      append_to_state_file "$STATE/kept-routes" "$destination"
    fi
    note "KEPT: this route is still needed. Make it permanent: ip route add ${route[*]}"
  done < <(our_routes_from "$source")
}

# route_is_needed DESTINATION SOURCE
route_is_needed() {
  local destination=$1 source=$2

  # shellcheck disable=SC2046 # One address per word.
  if contains_word "$destination" local $(former_addresses); then
    return 1
  fi
  ! uses_source "$destination" "$source"
}

# our_routes_from SOURCE
# "linkdown" is a state that ip prints but does not accept as input.
our_routes_from() {
  local source=$1

  query ip "-$FAMILY" -o route show table all proto "$OUR_ROUTES" |
    sed -n -e 's/ linkdown//' -e "/ src $source /p"
}

# uses_source DESTINATION SOURCE
uses_source() {
  [[ $(ip -o route get "$1" 2>/dev/null) == *" src $2 "* ]]
}
