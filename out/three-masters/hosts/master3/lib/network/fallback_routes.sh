# shellcheck shell=bash
# Copies of the routes to other nodes' pods. The kernel uses one only while its original is missing.
#
# They are in a table of their own, because a routing daemon would delete or announce them in the
# main table. Nothing here survives a reboot.

readonly MAIN_TABLE=main
readonly FALLBACK_TABLE=149149
# The last priority before the main table. Rules with the same priority apply in the order in which
# they were added, so the host's own rules still come first.
readonly FALLBACK_PRIORITY=32765

# add_fallback_routes ROUTES
# Each line is "DESTINATION via GATEWAY dev DEVICE". An earlier copy stays.
add_fallback_routes() {
  local routes=$1
  local present route

  present=$'\n'$(fallback_routes)
  while read -r route; do
    if [[ -n $route && $present != *$'\n'"${route%% *} "* ]]; then
      replace_route "$route onlink table $FALLBACK_TABLE"
    fi
  done <<<"$routes"

  add_fallback_rule lookup "$MAIN_TABLE" suppress_prefixlength "$(longest_covering_prefix)"
  add_fallback_rule lookup "$FALLBACK_TABLE"
}

remove_fallback_routes() {
  delete_fallback_rule lookup "$FALLBACK_TABLE"
  delete_fallback_rule lookup "$MAIN_TABLE" suppress_prefixlength "$(longest_covering_prefix)"
  if [[ -n $(fallback_routes) ]]; then
    run ip "-$FAMILY" route flush table "$FALLBACK_TABLE"
  fi
}

# A query of the table alone would fail if the table does not exist.
fallback_routes() {
  all_routes | awk -v table=" table $FALLBACK_TABLE " 'index($0 " ", table)'
}

# Prints the gateways for which the main table has none of the copied destinations. One is enough,
# because a node can give up some of its pod ranges at any time.
gateways_only_in_fallback() {
  all_routes | awk -v table=" table $FALLBACK_TABLE " '
    index($0 " ", table) { gateway[$1] = $3 }
    !/ table / { in_main[$1] = 1 }
    END {
      for (range in gateway) routes[gateway[range]] += (range in in_main)
      for (address in routes) if (!routes[address]) print address
    }
  '
}

# A copy must win over the default route, and over a route such as 10.0.0.0/8. A node's pod range
# has a longer prefix than this.
longest_covering_prefix() {
  echo $((FAMILY == 6 ? 63 : 19))
}

# add_fallback_rule WORD...
add_fallback_rule() {
  if ! has_fallback_rule "$@"; then
    run ip "-$FAMILY" rule add priority "$FALLBACK_PRIORITY" "$@"
  fi
}

# delete_fallback_rule WORD...
delete_fallback_rule() {
  if has_fallback_rule "$@"; then
    run ip "-$FAMILY" rule delete priority "$FALLBACK_PRIORITY" "$@"
  fi
}

# has_fallback_rule WORD...
has_fallback_rule() {
  local rules

  rules=$(query ip "-$FAMILY" rule show | tr '\t\n' '  ')
  [[ $rules == *" $FALLBACK_PRIORITY: from all $* "* ]]
}
