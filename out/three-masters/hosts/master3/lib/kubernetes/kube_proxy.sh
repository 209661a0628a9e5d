# shellcheck shell=bash
# Restarts of kube-proxy. Its rules stay in the kernel, so Services keep working meanwhile.

readonly KUBE_PROXY_LABEL=k8s-app=kube-proxy

# kube-proxy reads its server, /etc/hosts and the Node's address only when it starts.
restart_kube_proxy() {
  # In a rollback, the ConfigMap is restored later, and all pods are replaced then.
  if [[ $VERB != undo ]]; then
    wait_for 120 "kube-proxy's volume has the current ConfigMap" kube_proxy_volume_is_current
  fi
  delete_unused_endpoint_chains
  restart_own_pod "$KUBE_PROXY_LABEL"
}

# kubelet updates a ConfigMap's volume when it starts, and otherwise about once a minute.
kube_proxy_volume_is_current() {
  local pid file address

  for pid in $(pids_of kube-proxy); do
    file=/proc/$pid/root/var/lib/kube-proxy/kubeconfig.conf
    if address=$(first_mentioned "$(grep -s server: "$file")" "$(addresses_left new)"); then
      problem volume-not-updated "the kubeconfig in kube-proxy's pod still contains $address"
      hint "See kubelet's log: journalctl -u kubelet."
      return 1
    fi
  done
}

wait_for_kube_proxy() {
  wait_for 60 'kube-proxy is connected to the API' client_has_switched kube-proxy new
}

restart_kube_proxy_on_all_nodes() {
  replace_pods kube-system "$KUBE_PROXY_LABEL"
}

require_replaceable_kube_proxy() {
  require_admitted pods_are_replaceable kube-system "$KUBE_PROXY_LABEL"
}

# require_node_ports_have_left ADDRESS
# In nftables mode, kube-proxy serves NodePorts only on the address that the Node had when
# kube-proxy started. Once that address is removed, the set of such addresses becomes empty.
require_node_ports_have_left() {
  local address=$1
  local tables addresses

  if ! tables=$(kube_proxy_tables); then
    problem not-checked "NodePorts were not checked, because $tables"
    hint "If kube-proxy is not in nftables mode, or a NodePort answers on $NEW, add --confirm."
    refuse_unless_confirmed
    return 0
  fi
  # The set does not exist in the other modes, or if NodePorts are served on all addresses.
  addresses=$(
    awk -v family="ip${FAMILY#4}" '
      $1 == "table" { in_family = ($2 == family) }
      $1 == "set" && $2 == "nodeport-ips" { in_set = in_family }
      in_set { print }
      $1 == "}" { in_set = 0 }
    ' <<<"$tables"
  )
  if [[ -z $addresses ]] || mentions "$addresses" "$NEW"; then
    return 0
  fi
  if [[ $addresses != *elements* ]] || mentions "$addresses" "$address"; then
    problem node-ports-not-moved "kube-proxy does not serve NodePorts on $NEW"
    hint 'Run: kubectl -n kube-system delete pod -l k8s-app=kube-proxy' \
      "--field-selector spec.nodeName=$(node_name). If its nodePortAddresses exclude $NEW on" \
      'purpose, run the same command with --confirm.'
    refuse_unless_confirmed
  fi
}

# A pod has its own copy of /etc/hosts, made when it starts. If the API's name is in that file,
# kube-proxy keeps the old address, and Services are no longer updated once that is removed.
require_kube_proxy_follows_hosts_file() {
  local name

  for name in $(indirect_servers); do
    if [[ -n $(addresses_in_hosts_file /etc/hosts "$name") ]] && is_running kube-proxy; then
      require 3 kube_proxy_follows_hosts_file "$name"
    fi
  done
}

# kube_proxy_follows_hosts_file NAME
# The copy is checked too, because kube-proxy may have no connection just after an API restart.
kube_proxy_follows_hosts_file() {
  local name=$1
  local pid copy servers

  if ! servers=$(api_connections_of kube-proxy); then
    ss_has_failed
    return 1
  fi
  read -r pid _ <<<"$(pids_of kube-proxy)"
  copy=$(addresses_in_hosts_file "/proc/$pid/root/etc/hosts" "$name")

  if mentions "$copy" "$OLD" && mentions "$copy" "$NEW"; then
    # It falls back to the new address by itself.
    return 0
  elif mentions "$copy $servers" "$OLD"; then
    problem kube-proxy-not-restarted "kube-proxy on this host still uses $OLD for $name"
    hint "Make sure that /etc/hosts leads $name to $NEW on every node that had $OLD there." \
      'Then run: kubectl -n kube-system rollout restart daemonset/kube-proxy.' \
      'Other host-network pods that use this name must restart too.'
    return 1
  fi
}

# --------------------------------------------- a fault of kube-proxy 1.33 to 1.35 in nftables mode
#
# When a pod stops being ready, kube-proxy empties the chain that leads to it, and deletes that
# chain later. If kube-proxy restarts in between and the pod is ready again, the new process takes
# the empty chain for complete. Connections that are sent to that pod then fail, for up to an hour.

# Called just before kube-proxy restarts. The kernel refuses to delete a chain that is in use.
delete_unused_endpoint_chains() {
  local pid tables family chain

  read -r pid _ <<<"$(pids_of kube-proxy)"
  if ! tables=$(kube_proxy_tables); then
    note "WARNING: not checked, because $tables [not-checked]"
    return 0
  fi
  while read -r family chain; do
    run_and_ignore_failure nsenter --target "$pid" --mount \
      nft delete chain "$family" kube-proxy "$chain"
  done < <(empty_endpoint_chains unused <<<"$tables")
}

# Prints a fault for each empty chain that is in use. See health.sh for the format.
endpoint_chain_faults() {
  local tables chain

  if ! tables=$(kube_proxy_tables); then
    echo "kube-proxy-rules $tables"
    return 0
  fi
  while read -r _ chain; do
    echo "chain:$chain kube-proxy has an empty nftables chain for ${chain#endpoint-*-}:" \
      'delete one pod of that Service, so that kube-proxy writes its rules again'
  done < <(empty_endpoint_chains used <<<"$tables")
}

# Prints kube-proxy's nftables tables, or nothing in the other modes. If the query fails, it prints
# the reason on one line instead, and fails.
kube_proxy_tables() {
  local pid names family table
  local tables='' status=0 not_found=127

  read -r pid _ <<<"$(pids_of kube-proxy)"
  if [[ -z $pid ]]; then
    return 0
  fi
  names=$(nft_of_process "$pid" list tables) || status=$?
  # The images of older releases have no nft, and no such mode.
  if ((status == not_found)) && command -v nsenter >/dev/null; then
    return 0
  elif ((status != 0)); then
    describe_nft_failure "$status" "$names"
    return 1
  fi

  for family in ip ip6; do
    if grep -qFx "table $family kube-proxy" <<<"$names"; then
      table=$(nft_of_process "$pid" list table "$family" kube-proxy) || status=$?
      if ((status != 0)); then
        describe_nft_failure "$status" "$table"
        return 1
      fi
      tables+=$table$'\n'
    fi
  done
  printf '%s' "$tables"
}

# nft_of_process PID ARGUMENT...
# The host need not have nft, because kube-proxy's image has it.
nft_of_process() {
  timeout 60 nsenter --target "$1" --mount nft "${@:2}" 2>&1 9>&-
}

# describe_nft_failure STATUS OUTPUT
describe_nft_failure() {
  local status=$1 first_line=${2%%$'\n'*}

  echo "kube-proxy's nftables rules cannot be read (status $status): ${first_line:-no message}"
}

# empty_endpoint_chains used|unused
# Reads the output of "nft list table", and prints "FAMILY CHAIN" for each such chain.
empty_endpoint_chains() {
  awk -v wanted="$1" '
    $1 == "table" { family = $2 }
    $1 == "}" && opened != "" { empty[family " " opened] = 1 }
    { opened = "" }
    # Matches: chain endpoint-X33CZ57A-kube-system/kube-dns/udp/dns__10.244.2.4/53 {
    $1 == "chain" && $2 ~ /^endpoint-[A-Za-z0-9\/._-]+$/ { opened = $2 }
    {
      for (i = 1; i < NF; i++) {
        if ($i == "goto") {
          target = $(i + 1)
          sub(/,$/, "", target)
          used[family " " target] = 1
        }
      }
    }
    END {
      for (chain in empty) {
        if ((chain in used ? "used" : "unused") == wanted) print chain
      }
    }
  ' | sort
}
