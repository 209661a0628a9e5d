# shellcheck shell=bash
# The checks of the manual step for an endpoint that no file on a node configures: an external load
# balancer, a DNS name or a public address.

# require_names_switched DIRECTION
# A name must lose its former addresses now. Otherwise a client that restarts could pick one again.
require_names_switched() {
  local direction=$1
  local name port addresses former
  local -a left

  mapfile -t left < <(addresses_left "$direction")
  while read -r name port; do
    if is_address "$name" || hosts_file_is_rewritten_for "$name"; then
      continue
    elif ! addresses=$(resolve "$name"); then
      resolve_has_failed "$name"
      refuse_unless_confirmed
    elif former=$(first_mentioned "$addresses" "${left[@]}"); then
      problem endpoint-not-updated "$name still resolves to $former"
      hint "Replace it with $(switched_address "$direction" "$former")," \
        'and wait until the record has expired.'
      refuse 3
    else
      require_within 20 api_answers_at "$name" "$name" "$port"
    fi
  done < <(kubeconfig_endpoints)
}

# require_new_api_address ADDRESS
require_new_api_address() {
  local address=$1
  local port

  port=$(api_address_port)
  if [[ -n $port ]]; then
    require_within 20 api_answers_at "$address" "$address" "$port"
  elif with_retries api_answers_at "$address" "$address" "$API_PORT" ||
    api_answers_at "$address" "$address" 443; then
    note "ok: the API answers on $address"
  else
    # Many routers do not forward a public address for hosts on their inner side.
    problem not-checked "this node does not use $OLD_API_ADDRESS, and cannot reach $address"
    hint "Check from a client that the API answers on $address. Then add --confirm."
    refuse_unless_confirmed
  fi
}

# The backends of a load balancer on another machine cannot be read from here.
require_new_backends_confirmed() {
  local external

  external=$(external_servers | paste -sd ' ')
  if [[ -z $external && -n $(indirect_servers) ]]; then
    note "ok: the API's address leads straight to the nodes"
    return 0
  fi
  problem external-balancer \
    "the backends of ${external:-the load balancer} cannot be checked from this node"
  hint "Add the control plane's new addresses to them. Then run the same command with --confirm."
  refuse_unless_confirmed
}
