# shellcheck shell=bash
# kube-proxy's setting nodePortAddresses, which limits the addresses on which NodePorts answer.
#
# Without it, kube-proxy in nftables mode answers only on the address that the Node had when
# kube-proxy started. During the change, the setting contains the old and the new subnets.

readonly KUBE_PROXY=kube-system/kube-proxy

# require_reviewed_node_port_addresses ENTRY...
# Refuses if the setting has any other entry. That entry would be lost.
require_reviewed_node_port_addresses() {
  local entry

  require_readable_configmaps "$KUBE_PROXY"
  if [[ ${configmap_text[$KUBE_PROXY]-} != *$'\nkind: KubeProxyConfiguration\x02'* ]]; then
    problem node-ports-unknown-format "the ConfigMap $KUBE_PROXY does not have kubeadm's format"
    hint 'Give it a KubeProxyConfiguration in YAML, as kubeadm writes it.'
    refuse 4
  fi
  for entry in $(node_port_addresses); do
    if ! contains_word "$entry" "$@"; then
      problem node-ports-changed "nodePortAddresses in $KUBE_PROXY has the unknown entry $entry"
      hint 'Find out who added it. Remove it for now, or collect and render again.'
      refuse 4
    fi
  done
}

# require_admitted_node_port_addresses ENTRY...
require_admitted_node_port_addresses() {
  require_readable_configmaps "$KUBE_PROXY"
  require_admitted configmap_is_admitted "$ADMISSION_SECONDS" "$KUBE_PROXY" \
    "$(with_node_port_addresses "${configmap_text[$KUBE_PROXY]-}" "$@")"
}

# Prints the entries of the setting, from what read_configmaps has found.
node_port_addresses() {
  without_json_marks <<<"${configmap_text[$KUBE_PROXY]-}" |
    awk '
      { sub(/#.*/, "") }
      /^[^ -]/ || /^ *"/ { inside = sub(/^nodePortAddresses:/, "") }
      inside {
        # Only the entries remain of "[a, b]", of "- a" and of quotes around them.
        gsub(/[^0-9a-zA-Z.:\/]+/, " ")
        for (i = 1; i <= NF; i++) if ($i != "null") print $i
      }
    '
}

# with_node_port_addresses TEXT [ENTRY...]
# Prints this output of read_configmaps with another value of the setting.
with_node_port_addresses() {
  local text=$1
  local kind=$'\nkind: KubeProxyConfiguration\x02\n'

  if [[ $text != *$'\nnodePortAddresses:'* ]]; then
    text=${text/"$kind"/$kind$'nodePortAddresses:\x02\n'}
  fi
  awk -v entries="${*:2}" '
    /^[^ -]/ || /^ *"/ { inside = /^nodePortAddresses:/ }
    /^nodePortAddresses:/ {
      count = split(entries, list, " ")
      print "nodePortAddresses:" (count ? "" : " null") "\002"
      for (i = 1; i <= count; i++) print "- " list[i] "\002"
    }
    # The last line of the file also ends the JSON string.
    inside && !/\002$/ { print (/,$/ ? "\"," : "\"") }
    !inside { print }
  ' <<<"$text"
}

# set_node_port_addresses [ENTRY...]
# It takes effect when kube-proxy restarts.
set_node_port_addresses() {
  local text=${configmap_text[$KUBE_PROXY]-}

  if [[ $(node_port_addresses | paste -sd ' ') != "$*" ]]; then
    remember kube-proxies-restarted-for nothing
    replace_configmap "$KUBE_PROXY" "$text" "$(with_node_port_addresses "$text" "$@")"
  fi
}

# restart_kube_proxies_for old|both|new
# The argument names the addresses for which this restart is, so that it happens only once.
restart_kube_proxies_for() {
  local addresses=$1

  if [[ $(remembered kube-proxies-restarted-for old) != "$addresses" ]]; then
    restart_kube_proxy_on_all_nodes
    remember kube-proxies-restarted-for "$addresses"
  fi
}

# The restarts would stop at the first pod that is not available.
require_available_kube_proxies() {
  if ! is_remembered kube-proxies-restarted-for; then
    require 3 is_rolled_out kube-system kube-proxy
  fi
}
