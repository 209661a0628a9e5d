# shellcheck shell=bash
# Checks that this node reaches the new addresses, before anything depends on them.

require_paths_to_new_addresses() {
  local name results blocked unchecked

  results=$(
    for name in "${NODES[@]}"; do
      if [[ $name != "$HOST" ]] && ! is_left_out "$name"; then
        printf '%s\n' "$name"
      fi
    done | for_each_line test_path_to
  )
  blocked=$(sed -n 's/^blocked //p' <<<"$results" | sort | paste -sd ' ')
  unchecked=$(sed -n 's/^unchecked //p' <<<"$results" | sort | paste -sd ' ')

  if [[ -n $unchecked ]]; then
    note "WARNING: not checked, because the old address does not answer either: $unchecked" \
      '[not-checked]'
  fi
  if [[ -n $blocked ]]; then
    problem new-address-unreachable "no answer on port $KUBELET_PORT from: $blocked"
    hint 'Check that these nodes have their new address, and the routes and firewalls to it.'
    refuse 3
  else
    note 'ok: the other nodes answer on their new addresses'
  fi
}

# test_path_to NODE
# A firewall may have blocked this port before the change. That says nothing about the new address.
test_path_to() {
  local name=$1
  local new=${NEW_ADDRESS[$name]}

  if with_retries answers "$new" "$KUBELET_PORT"; then
    return 0
  elif answers "${OLD_ADDRESS[$name]}" "$KUBELET_PORT"; then
    printf 'blocked %s (%s)\n' "$name" "$new"
  elif ! is_neighbour "$new"; then
    printf 'unchecked %s\n' "$name"
  fi
}

# Pods reach the API servers directly, through the Service "kubernetes".
require_api_servers_on_new_addresses() {
  local name address

  for name in $(active_control_plane); do
    address=${NEW_ADDRESS[$name]}
    require_within 20 api_answers_at "$address" "$address" "$API_PORT"
  done
}
