# shellcheck shell=bash
# Checks which node addresses Cilium uses. An agent reads its own from the Node when it starts.
#
# A kubelet may not read CiliumNodes, so a single node is judged by its agent's state files.

CILIUM_STATE=/var/run/cilium/state
CILIUM_CNI_FILES='/etc/cni/net.d/*cilium.conf*'

register_hook local_addresses cilium_local_addresses
register_hook api_clients cilium_api_clients
register_hook object_faults cilium_object_faults

# The state files stay until a reboot, even if another plugin has replaced Cilium.
node_has_cilium() {
  compgen -G "$CILIUM_CNI_FILES" >/dev/null
}

cilium_local_addresses() {
  local file=$CILIUM_STATE/globals/node_config.h

  if node_has_cilium && [[ -e $file ]]; then
    # Matches: cilium.v4.external.str 192.0.2.1
    query sed -nE 's/^ *cilium[.]v[46][.]external[.]str ([0-9a-f.:]+)$/\1/p' "$file"
  fi
}

cilium_api_clients() {
  printf '%s\n' cilium-agent cilium-operator
}

# The other agents send to the address in a node's CiliumNode.
cilium_object_faults() {
  local cilium_nodes name addresses

  if ! node_has_cilium; then
    return 0
  fi
  if ! cilium_nodes=$(cilium_nodes_with_other_address); then
    echo 'cilium-nodes the CiliumNodes cannot be compared with the Nodes'
    return 0
  fi
  while read -r name addresses; do
    if [[ -n $name ]] && ! is_left_out "$name"; then
      echo "cilium-node:$name the CiliumNode $name has $addresses, which its Node does not report"
    fi
  done <<<"$cilium_nodes"
}

# Prints lines of "NAME ADDRESS".
cilium_nodes_with_other_address() {
  local internal='addresses[?(@.type=="InternalIP")]'
  local fields="{.kind} {.metadata.name} {.status.$internal.address} {.spec.$internal.ip}"

  kubectl_get "jsonpath={range .items[*]}$fields{\"\\n\"}{end}" nodes,ciliumnodes.cilium.io | awk '
    $1 == "Node" { reported[$2] = $0 " " }
    $1 == "CiliumNode" && $2 in reported {
      for (n = 3; n <= NF; n++) if (!index(reported[$2], " " $n " ")) print $2, $n
    }
  '
}

# cilium_require_paths DIRECTION
# After an outage of the API, an agent can take a minute to learn the other nodes' addresses. It
# saves them at most once a minute, and its first list after a start is empty.
cilium_require_paths() {
  if ((${#NODES[@]} == 1)); then
    return 0
  fi
  if [[ -e $CILIUM_STATE/nodes.json ]] && passes_within 70 cilium_has_peers; then
    require_within 150 cilium_peers_have_switched "$1"
  else
    note "WARNING: Cilium lists no other node in $CILIUM_STATE/nodes.json. [not-checked]"
  fi
}

cilium_has_peers() {
  [[ -n $(cilium_peers) ]]
}

# cilium_peers_have_switched DIRECTION
cilium_peers_have_switched() {
  destinations_have_switched "$1" "$(cilium_peers)"
}

cilium_peers() {
  # Matches: {"Type":"InternalIP","IP":"192.0.2.1"}
  # shellcheck disable=SC2016 # This is awk.
  query awk -v 'RS={' -F '"' '$4 == "InternalIP" { print $8 }' "$CILIUM_STATE/nodes.json"
}
