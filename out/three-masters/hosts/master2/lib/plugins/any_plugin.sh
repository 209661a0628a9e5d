# shellcheck shell=bash
# Restarts the network plugin of one node, and checks which address it uses.

# What network_plugin_is_off has found on the Node. It stays empty for an unknown plugin.
plugin_addresses=''

restart_network_plugin() {
  if ! this_node_stays; then
    restart_own_pod "$PLUGIN_SELECTOR"
  fi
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
  fi
}

# network_plugin_is_off ADDRESS...
# flannel and Calico publish their address on the Node. Others are judged by their tunnel devices.
network_plugin_is_off() {
  local published address

  if ! published=$(own_node "metadata.annotations.$(flannel_annotation public-ip)" \
    "metadata.annotations.$(calico_address_annotation)"); then
    api_has_failed "the Node $(node_name)"
    return 1
  fi
  read -r plugin_addresses <<<"${published//-/}"
  if address=$(first_mentioned "$plugin_addresses $(tunnel_sources)" "$@"); then
    problem plugin-not-restarted "the network plugin still uses $address"
    hint "See the log of its pod on this node. The pod has the label $PLUGIN_SELECTOR."
    return 1
  fi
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
        "and give the new pod some seconds to start. For flannel: $(plugin_restart_command)"
    fi
    refuse 3
  elif [[ -z $plugin_addresses ]]; then
    problem unknown-plugin 'the network plugin is neither flannel nor Calico, and cannot be checked'
    hint 'Restart its pod on this node, and test that a pod here can be reached from another' \
      'node. Then run the same command with --confirm.'
    refuse_unless_confirmed
  else
    note "ok: the network plugin has published $plugin_addresses"
  fi
}

# Prints the source address of each VXLAN or IP-in-IP device.
tunnel_sources() {
  query ip -d -o link show | sed -nE 's/.* local ([0-9a-f.:]+) .*/\1/p'
}

plugin_restart_command() {
  printf 'kubectl delete pod -A -l app=flannel --field-selector spec.nodeName=%s\n' "$(node_name)"
}
