# shellcheck shell=bash
# Restarts the network plugin of one node, and checks which address it uses.

# What network_plugin_is_off has found. It stays empty for an unknown plugin.
plugin_addresses=''

restart_network_plugin() {
  if ! this_node_stays; then
    restart_own_pod "$PLUGIN_SELECTOR"
  fi
}

# A plugin that cannot be told its address sends to the old address of each node that still has it.
# The subnets may have no router between them, so these routes use that node's new address.
add_routes_to_old_addresses() {
  local name old new

  if is_applied finish; then
    return 0
  fi
  for name in "${NODES[@]}"; do
    old=${OLD_ADDRESS[$name]}
    new=${NEW_ADDRESS[$name]}
    if [[ $new != "$NEW" && $(path_to "$old" "$NEW") != "via $new "* ]] &&
      is_in_subnet_of "$new" "$NEW" && ! is_in_subnet_of "$old" "$NEW"; then
      put_route "$old" via "$new" dev "$(interface_with "$NEW")" onlink src "$NEW"
    fi
  done
}

remove_routes_to_old_addresses() {
  local -a route

  while read -ra route; do
    if [[ ${route[1]} == via && ${route[2]} == "$(switched_address new "${route[0]}")" ]]; then
      run ip route del "${route[@]}" proto "$OUR_ROUTES"
    fi
  done < <(our_routes_from "$NEW")
}

# restart_network_plugin_if_on ADDRESS
# For a plugin that cannot be told its address. It finds the new one only if the old one is gone.
restart_network_plugin_if_on() {
  local address=$1

  if ! this_node_stays && ! network_plugin_is_off "$address"; then
    restart_network_plugin
    wait_for_own_pod "$PLUGIN_SELECTOR" ready
  fi
  wait_for_network_plugin "$address"
}

# wait_for_network_plugin FORMER_ADDRESS
wait_for_network_plugin() {
  if ! this_node_stays; then
    wait_for 120 "the network plugin no longer uses $1" network_plugin_is_off "$1"
    run_hooks announce
  fi
}

# network_plugin_is_off ADDRESS...
# Some plugins publish their address on the Node. Others are judged by their files or tunnels.
network_plugin_is_off() {
  local published address
  local -a names

  mapfile -t names < <(run_hooks published_annotation)
  if ! published=$(own_node "${names[@]/#/metadata.annotations.}"); then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
  read -r plugin_addresses <<<"${published//-/} $(run_hooks local_addresses | paste -sd ' ')"
  if address=$(first_mentioned "$plugin_addresses $(tunnel_sources)" "$@"); then
    problem plugin-not-restarted "the network plugin still uses $address"
    hint "See the log of its pod on this node. The pod has the label $PLUGIN_SELECTOR."
    return 1
  fi
}

# destinations_have_switched DIRECTION ADDRESSES
# The addresses are those to which the plugin sends the packets for other nodes, one on each line.
destinations_have_switched() {
  local direction=$1 addresses=$2
  local address
  local stale=''

  while read -r address; do
    if ! is_left_out "$(node_with_address "$address")"; then
      stale+=" $address"
    fi
  done < <(addresses_left "$direction" | grep -Fx -f <(echo "$addresses"))
  if [[ -n $stale ]]; then
    problem tunnel-not-switched "the network plugin on this node still sends to:$stale"
    hint 'Complete the earlier steps on those nodes. If they are done, delete the pod with the' \
      "label $PLUGIN_SELECTOR on this node."
    return 1
  fi
}

# Passes on the lines that start with an address of a node which --without has not left out.
of_active_nodes() {
  local name address rest
  local -A is_active=()

  for name in "${NODES[@]}"; do
    if ! is_left_out "$name"; then
      is_active[${OLD_ADDRESS[$name]}]=yes
      is_active[${NEW_ADDRESS[$name]}]=yes
    fi
  done
  while read -r address rest; do
    if [[ -n ${is_active[${address:--}]-} ]]; then
      printf '%s\n' "$address${rest:+ $rest}"
    fi
  done
}

# require_network_plugin_has_left ADDRESS
# A plugin keeps its address until its pod restarts. Until then, no other node can reach the pods
# of this host.
require_network_plugin_has_left() {
  local address=$1

  if ! compgen -G '/etc/cni/net.d/*' >/dev/null; then
    note 'ok: this host has no network plugin in /etc/cni/net.d'
  elif ! network_plugin_is_off "$address"; then
    if [[ $problem_code == plugin-not-restarted ]]; then
      hint 'Pods on this host cannot be reached from other nodes. Restart its pod on this node,' \
        "and give the new pod some seconds to start. $(run_hooks restart_advice)"
    fi
    refuse 3
  elif [[ -z $plugin_addresses ]]; then
    problem unknown-plugin 'the network plugin publishes no known address, and cannot be checked'
    hint 'Restart its pod on this node, and test that a pod here can be reached from another' \
      'node. Then run the same command with --confirm.'
    refuse_unless_confirmed
  else
    note "ok: the network plugin has published $plugin_addresses"
    run_hooks announce
  fi
}

# Prints the source address of each VXLAN or IP-in-IP device.
tunnel_sources() {
  query ip -d -o link show | sed -nE 's/.* local ([0-9a-f.:]+) .*/\1/p'
}
