# --- Routes ---

# add_routes OLD NEW MOVES
# The kernel looks up a route before it applies NAT, so each old address needs one.
add_routes() {
  local old=$1 new=$2 moves=$3
  local move from to
  local -a hop

  for move in $moves; do
    IFS='=' read -r from to <<<"$move"
    if ! read -ra hop < <(next_hop "$to"); then
      continue
    fi
    if [[ $old != "$new" ]]; then
      hop+=(src "$new")
    fi
    run ip route replace "$from" "${hop[@]}" proto "$ROUTE_PROTOCOL" metric 4096
  done
}

remove_routes() {
  run ip "-$FAMILY" route flush proto "$ROUTE_PROTOCOL"
}

# has_routes [DESTINATION]
# Succeeds if the main routing table contains a route that "on" added.
has_routes() {
  local routes

  routes=$(query ip "-$FAMILY" route show "$@" proto "$ROUTE_PROTOCOL") || exit
  [[ -n $routes ]]
}

# Prints MOVES as an earlier "on" left them in the routing table.
routed_moves() {
  local entry from to

  for entry in "${MEMBERS[@]}"; do
    read -r _ from to <<<"$entry"
    if has_routes "$from"; then
      printf '%s=%s ' "$from" "$to"
    fi
  done
}

# next_hop ADDRESS
# Prints "via GATEWAY dev INTERFACE onlink", or only a warning if there is no route. An address
# on a directly connected network is its own gateway.
next_hop() {
  local address=$1
  local route
  # Example: 192.0.2.1 via 198.51.100.1 dev eth0 src 198.51.100.2
  # Example: 192.0.2.1 via inet6 fe80::1 dev eth0 src 198.51.100.2
  local gateway_pattern=' via ((inet6? )?[^ ]+) +dev ([^ ]+)'
  # Example: 192.0.2.1 dev eth0 src 192.0.2.2
  local direct_pattern=' dev ([^ ]+)'

  if ! route=$(ip -o route get "$address" 2>&1); then
    warn no-route "Found no route to $address: $route"
  elif [[ $route =~ $gateway_pattern ]]; then
    printf 'via %s dev %s onlink\n' "${BASH_REMATCH[1]}" "${BASH_REMATCH[3]}"
  elif [[ $route =~ $direct_pattern ]]; then
    printf 'via %s dev %s onlink\n' "$address" "${BASH_REMATCH[1]}"
  fi
}
