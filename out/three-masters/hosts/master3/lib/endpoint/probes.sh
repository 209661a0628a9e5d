# shellcheck shell=bash
# Checks that the API answers at its endpoint.

wait_for_current_endpoint() {
  wait_for_stable 60 "the API answers at the server in this node's kubeconfigs" endpoint_answers
}

endpoint_answers() {
  local name port

  has_kubeconfig_endpoint || return 1
  while read -r name port; do
    api_answers_at "$name" "$name" "$port" || return 1
  done < <(kubeconfig_endpoints)
}

# Prints the port on which this node's kubeconfigs use the API's own address, if they do.
api_address_port() {
  local name port

  while read -r name port; do
    if mentions "$(resolve "$name")" "$OLD_API_ADDRESS" ||
      mentions "$(resolve "$name")" "$NEW_API_ADDRESS"; then
      printf '%s\n' "$port"
      return 0
    fi
  done < <(kubeconfig_endpoints)
}

# api_address_answers ADDRESS
api_address_answers() {
  local address=$1
  local port

  port=$(api_address_port)
  if [[ -n $port ]]; then
    api_answers_at "$address" "$address" "$port"
  elif ! answers "$address" "$API_PORT"; then
    problem vip-unreachable "no machine answers on $address"
    hint 'See the log of the VIP manager on each control plane node.'
    return 1
  fi
}

# require_api_servers DIRECTION
# The load balancers are about to use these addresses, and their clients the API's own address.
require_api_servers() {
  local direction=$1
  local name address expected

  for name in $(active_control_plane); do
    if [[ $direction == new ]]; then
      address=${NEW_ADDRESS[$name]}
      expected=${NEW_API_ADDRESS:-$address}
    else
      address=${OLD_ADDRESS[$name]}
      expected=$address
    fi
    require_within 20 api_answers_at "$expected" "$address" "$API_PORT"
  done
}

# require_endpoint DIRECTION
# Checks the server that kubelet and kubectl will use after the switch in this direction.
require_endpoint() {
  local direction=$1
  local name port addresses address

  has_kubeconfig_endpoint || refuse 3
  while read -r name port; do
    if ! addresses=$(resolve "$name"); then
      resolve_has_failed "$name"
      refuse_unless_confirmed
    fi
    for address in $addresses; do
      require_within 20 api_answers_at "$(switched_address "$direction" "$name")" \
        "$(switched_address "$direction" "$address")" "$port"
    done
  done < <(kubeconfig_endpoints)
}
