# shellcheck shell=bash
# The default route and the other static routes, which follow the host to its new gateway.

# Prints the routes of all tables in the form that "ip route replace" accepts.
all_routes() {
  # Matches the states that ip prints but does not accept, such as " linkdown".
  local state=' (linkdown|dead|offload|trap|rt_offload|rt_trap)\b'

  query ip "-$FAMILY" -o route show table all | sed -E "s/$state//g; s/ +/ /g; s/ \$//"
}

# is_static_route ROUTE
# Routes of the kernel and of routing daemons, and routes with several next hops, are not changed.
is_static_route() {
  local line="$1 "

  if [[ $line == *' nexthop '* || $line == *' nhid '* ]]; then
    return 1
  fi
  [[ $line != *' proto '* || $line == *' proto static '* || $line == *" proto $OUR_ROUTES "* ]]
}

# static_routes_using GATEWAY SOURCE
# Prints the routes that go through this gateway or start from this address. GATEWAY can be "-".
static_routes_using() {
  local gateway=$1 source=$2
  local route

  while IFS= read -r route; do
    if [[ "$route " == *" via $gateway dev $OLD_INTERFACE "* || "$route " == *" src $source "* ]] &&
      is_static_route "$route"; then
      printf '%s\n' "$route"
    fi
  done < <(all_routes)
}

# switch_routes FROM_GATEWAY TO_GATEWAY FROM_SOURCE TO_SOURCE
# Each route is replaced in one step, and keeps its metric and its other settings.
switch_routes() {
  local from_gateway=$1 to_gateway=$2 from_source=$3 to_source=$4
  local route

  while IFS= read -r route; do
    route="$route "
    route=${route/ via $from_gateway dev $OLD_INTERFACE / via $to_gateway dev $OLD_INTERFACE }
    replace_route "${route/ src $from_source / src $to_source }"
  done < <(static_routes_using "$from_gateway" "$from_source")
}

# replace_route ROUTE
replace_route() {
  local -a words

  read -ra words <<<"$1"
  run ip "-$FAMILY" route replace "${words[@]}"
}

# restore_routes PHASE
# A route that has been deleted since that phase stays deleted.
restore_routes() {
  local current route

  current=$'\n'$(all_routes)$'\n'
  while IFS= read -r route; do
    if [[ $current == *$'\n'"${route%% *} "* && $current != *$'\n'"$route"$'\n'* ]]; then
      replace_route "$route"
    fi
  done < <(recorded_routes "$1")
}

# has_default_route_via GATEWAY
has_default_route_via() {
  [[ $(query ip "-$FAMILY" -o route show default) == *"default via $1 dev $OLD_INTERFACE "* ]]
}

# Prints the gateway of the first default route on the node's interface, or nothing.
current_gateway() {
  query ip "-$FAMILY" -o route show default dev "$NEW_INTERFACE" |
    awk '$2 == "via" && $3 != "inet6" && !printed++ { print $3 }'
}

# pin_source_address ADDRESS
# The kernel promotes the oldest remaining address of a subnet, which can be a VIP. Connections
# that start from a VIP break when it moves to another host.
pin_source_address() {
  local address=$1
  local cidr primary route

  if [[ $(address_lines "$address") != *' secondary '* ]]; then
    return 0
  fi
  cidr=$(address_lines "$address" | awk 'NR == 1 { print $4 }')
  primary=$(query ip -o address show dev "$NEW_INTERFACE" to "$cidr" primary | awk '{ print $4 }')
  primary=${primary%%/*}

  while IFS= read -r route; do
    if [[ "$route " == *" dev $NEW_INTERFACE proto kernel scope link src $primary "* ]]; then
      pin_subnet_route "${route%% *}" "$address"
    elif [[ "$route " == *" via "*" dev $NEW_INTERFACE "* && $route != *' src '* ]] &&
      is_static_route "$route"; then
      replace_route "$route src $address"
    fi
  done < <(all_routes | grep -v ' table local ')
  note "WARNING: $primary is the first address of $NEW_INTERFACE until it is removed or the host" \
    "reboots. The host's connections start from $address, but NAT for pods uses $primary." \
    '[other-primary-address]'
}

# pin_subnet_route SUBNET SOURCE
pin_subnet_route() {
  if [[ $(query ip -o route show "$1" proto static) != *" src $2 "* ]]; then
    run ip route prepend "$1" dev "$NEW_INTERFACE" proto static src "$2"
  fi
}

# -------------------------------------------------------------------------- what cannot be switched

# leaves_link ADDRESS
# Succeeds if only the old address makes this one a direct neighbour of the host.
leaves_link() {
  if has_address "$NEW"; then
    is_only_in_old_subnet "$1"
  else
    is_in_subnet_of "$1" "$OLD" && ! is_in_subnet_of "$NEW" "$OLD"
  fi
}

# The network plugin switches its own routes to other nodes, so those do not count.
find_stranded_routes() {
  # Matches the gateway in "10.0.0.0/8 via 192.0.2.254 dev eth0".
  local through_gateway=' via ([0-9a-f.:]+) '
  local route router rule

  while IFS= read -r route; do
    [[ $route =~ $through_gateway ]] || continue
    router=${BASH_REMATCH[1]}
    if contains_word "$router" "${OLD_ADDRESS[@]}"; then
      continue
    elif [[ $router == "$OLD_GATEWAY" ]] && is_static_route "$route"; then
      continue
    elif leaves_link "$router"; then
      blocking_reference "route:${route%% *}" "the route '$route' needs the old subnet"
    fi
  done < <(all_routes)

  while IFS= read -r rule; do
    blocking_reference routing-rule "the routing rule '$rule' applies to $OLD, but not to $NEW"
  done < <(stranded_rules)
}

# Prints each rule that selects the old address, unless an equal rule selects the new one.
stranded_rules() {
  # shellcheck disable=SC2016 # This is awk.
  query ip "-$FAMILY" rule show | query awk -v old="$OLD" -v new="$NEW" "$AWK_SPANS"'
    function is_selected(address) {
      return span_first <= address_bits(address) && address_bits(address) <= span_last
    }
    # Example: 32765: from 192.0.2.0/24 lookup 102 proto static
    {
      sub(/^[0-9]+:[ \t]*/, "")
      sub(/ proto [^ ]+/, "")
      rule = $0
      for (n = 2; n <= NF; n++) {
        if ($(n - 1) !~ /^(from|to)$/ || !parse_span($n, 1)) continue
        $n = "*"
        if (is_selected(old)) for_old[$0] = rule
        if (is_selected(new)) for_new[$0] = 1
        $0 = rule
      }
    }
    END { for (shape in for_old) if (!(shape in for_new)) print for_old[shape] }'
}

# The kernel deletes a route together with its source address.
find_routes_of_daemons_from_old_address() {
  local route

  while IFS= read -r route; do
    if [[ "$route " == *" src $OLD "* && $route != *' proto kernel '* ]] &&
      ! is_static_route "$route"; then
      blocking_reference "route:${route%% *}" "the route '$route' starts from $OLD"
    fi
  done < <(all_routes)
}

# Without a default route, the host is cut off from everything outside its own networks.
require_default_route_without_old_address() {
  if default_route_needs_old_address; then
    problem default-route-not-updated "the default route depends on $OLD"
    hint 'Run: ip route replace default via NEW-GATEWAY. If something else replaces the route' \
      'when the address is removed, run the same command with --confirm.'
    refuse_unless_confirmed
  fi
}

default_route_needs_old_address() {
  local all dependent

  all=$(query ip "-$FAMILY" -o route show default | wc -l)
  dependent=$(routes_that_need_old_address | grep -c '^default') || true
  ((all > 0 && all == dependent))
}

# Prints the routes that have the old address as their source, or that reach their gateway from it.
routes_that_need_old_address() {
  # Matches the gateway in "default via 192.0.2.1 dev eth0".
  local gateway=' via ([0-9a-f.:]+) '
  local route

  while read -r route; do
    if [[ "$route " == *" src $OLD "* ]]; then
      printf '%s\n' "$route"
    elif [[ $route =~ $gateway ]] && is_only_in_old_subnet "${BASH_REMATCH[1]}"; then
      printf '%s\n' "$route"
    fi
  done < <(query ip "-$FAMILY" -o route show | grep -vE " proto (kernel|$OUR_ROUTES)")
}
