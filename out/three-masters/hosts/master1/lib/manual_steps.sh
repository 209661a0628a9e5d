# shellcheck shell=bash
# The checks behind the manual steps of RUNBOOK.md. They change nothing. Each has three outcomes:
#   - The step is done, or this cluster does not need it.
#   - The step is not done: exit status 3.
#   - This host cannot find out: exit status 3, unless the operator adds --confirm.

# Refuses with the latest problem, unless the operator has confirmed this step, now or earlier.
refuse_unless_confirmed() {
  if is_confirmed; then
    note "Confirmed by the operator: $problem_text"
    phase_result=confirmed
    return 0
  fi
  problem_text+=" [$problem_code]"
  problem_code=confirmation-required
  refuse 3
}

# An earlier run counts only if the operator confirmed it. One that simply passed does not.
is_confirmed() {
  local entry="\"phase\":\"$PHASE\",\"step\":\"\",\"result\":\"confirmed\",\"exit\":0,"

  if [[ $confirmed == yes ]]; then
    return 0
  fi
  [[ $completed_before == *" $PHASE "* ]] && grep -qsF "$entry" "$STATE/journal.jsonl"
}

# ---------------------------------------------------------------------------------- load balancers

# Prints the configuration files of load balancers on this host, including static pods. Files
# without any address, such as error pages, are left out.
balancer_files() {
  # Matches "192.0.2.1", "fd00::1" and "fd00:0:0:0:0:0:0:1".
  local any_address='[0-9]+([.][0-9]+){3}|::|([0-9a-f]+:){7}'
  local file

  while IFS= read -r -d '' file; do
    if is_balancer_file "$file" && ! is_backup_file "$file" &&
      grep -qsiE "$any_address" "$file"; then
      printf '%s\n' "$file"
    fi
  done < <(
    find -H /etc /opt /usr/local -maxdepth 5 -xtype f -size -1024k \
      ! -name '*.key' ! -name '*.log' -print0 2>/dev/null
  )
}

# Prints each server that this host's kubeconfigs reach through a name or a load balancer.
indirect_servers() {
  local server

  for server in $(kubeconfig_hosts "$KUBERNETES"/{admin,kubelet}.conf); do
    if ! contains_word "$server" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      printf '%s\n' "$server"
    fi
  done
}

# require_endpoint_leads_to_new_addresses [BACKEND_PORT]
# Checks DNS names, and the load balancers on this host. With BACKEND_PORT, only addresses with
# that port count as backends.
require_endpoint_leads_to_new_addresses() {
  local port=${1-}
  local server file

  for server in $(indirect_servers); do
    require_new_beside_old "$server" "$(addresses_behind_name "$server")" ''
  done
  while IFS= read -r file; do
    # The runbook itself rewrites the reviewed manifests.
    if ! is_reviewed_file "$file"; then
      require_new_beside_old "$file" "$(without_comments "$file")" "$port"
    fi
  done < <(balancer_files)
}

without_comments() {
  tr -d '\0' <"$1" | sed 's/#.*//'
}

# addresses_behind_name NAME
addresses_behind_name() {
  local name=$1
  local listed

  # getent returns only the first entry of /etc/hosts.
  listed=$(without_comments /etc/hosts | grep -wF "$name" | awk '{ print $1 }') || true
  if [[ -z $listed ]]; then
    resolve "$name"
  elif [[ $UPDATES_HOSTS_FILE == no || $listed != "$OLD" ]]; then
    printf '%s\n' "$listed"
  fi
}

# require_new_beside_old PLACE TEXT PORT
# If the text has the old address of a member, it must have the new one too.
require_new_beside_old() {
  local place=$1 text=$2 port=$3
  local name old new

  for name in "${active_members[@]}"; do
    old=${OLD_ADDRESS[$name]}
    new=${NEW_ADDRESS[$name]}
    if mentions "$text" "$old" "$port" && ! mentions "$text" "$new" "$port"; then
      problem endpoint-not-updated "$place leads to $old, but not to $new"
      hint "Add $new there, and reload the program that reads it."
      refuse 3
    fi
  done
}

# mentions TEXT ADDRESS [PORT]
# With a port, it matches 192.0.2.1:6443, [fd00::1]:6443 and "192.0.2.1 6443".
mentions() {
  local text=$1 address=$2 port=${3-}

  grep -qwiE "$(address_pattern "$address")${port:+]?[: ]+$port}" <<<"$text"
}

# The backends of a load balancer on another machine cannot be read from here.
require_external_balancers_confirmed() {
  local server

  for server in $(external_servers); do
    problem external-balancer "$server may be an external load balancer, which cannot be checked"
    hint 'Add the new addresses to its backends. Then run the same command with --confirm.'
    refuse_unless_confirmed
  done
}

# Prints the indirect servers that neither lead straight to members nor are configured here.
external_servers() {
  local server

  for server in $(indirect_servers); do
    if ! is_configured_here "$server"; then
      printf '%s\n' "$server"
    fi
  done
}

is_configured_here() {
  local server=$1
  local address file

  for address in $(resolve "$server"); do
    if contains_word "$address" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      return 0
    fi
    while IFS= read -r file; do
      if mentions "$(without_comments "$file")" "$address"; then
        return 0
      fi
    done < <(balancer_files)
  done
  return 1
}

# -------------------------------------------------------------------------------------- kube-proxy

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

# addresses_in_hosts_file FILE NAME
addresses_in_hosts_file() {
  local file=$1 name=$2

  if [[ -r $file ]]; then
    without_comments "$file" |
      awk -v name="$name" '{ for (i = 2; i <= NF; i++) if ($i == name) print $1 }'
  fi
}

# ------------------------------------------------------------------------------------------ routes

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

  all=$(ip "-$FAMILY" -o route show default | wc -l)
  dependent=$(routes_that_need_old_address | grep -c '^default') || true
  ((all > 0 && all == dependent))
}

# -------------------------------------------------------------------------------------- ConfigMaps

# require_configmaps_without ADDRESS...
# Checks the settings in kubeadm's ConfigMaps to which something connects. certSANs can stay.
require_configmaps_without() {
  local api name json status

  if ! api=$(ready_api_address); then
    problem not-checked 'kube-apiserver is not ready on this host, so nothing was checked'
    refuse 3
    return 0
  fi
  for name in "${KUBEADM_CONFIGMAPS[@]}"; do
    status=0
    json=$(api_get "$api" "/api/v1/namespaces/${name%/*}/configmaps/${name#*/}") || status=$?
    if ((status == NOT_FOUND)); then
      continue
    elif ((status != 0)); then
      problem not-checked "the ConfigMap $name cannot be read$(request_error)"
      refuse 3
    elif has_server_setting_with "$json" "$@"; then
      problem configmap-not-updated "the ConfigMap $name still contains $*"
      hint "Run: kubectl -n ${name%/*} edit configmap ${name#*/}$(restart_advice "$name")"
      refuse 3
    fi
  done
}

# has_server_setting_with JSON ADDRESS...
has_server_setting_with() {
  local json=$1
  # Matches 'server: https://', and '- https://' in a list of etcd endpoints.
  local url='(server:|-) +[\\"]*https://'
  # Matches 'advertiseAddress: ' and 'controlPlaneEndpoint: "'.
  local plain="(advertiseAddress|controlPlaneEndpoint): +[\\\\\"']*"

  # Without an address, the pattern would match any server.
  (($# > 1)) || return 1
  grep -qiE -f <(echo "($url|$plain)\\[?($(address_pattern "${@:2}"))([^0-9a-f.]|\$)") <<<"$json"
}

restart_advice() {
  if [[ $1 == kube-system/kube-proxy ]]; then
    printf '; kubectl -n kube-system rollout restart daemonset/kube-proxy'
  fi
}

# ---------------------------------------------------------------------------------- network plugin

# require_network_plugin_has_left ADDRESS
# flannel and Calico publish their tunnel address in an annotation of the Node. They keep it until
# their pod restarts. Until then, no other node can reach the pods of this host.
require_network_plugin_has_left() {
  local address=$1
  # Matches: "flannel.alpha.coreos.com/public-ip":"192.0.2.1"
  local annotation='"(flannel[.a-z]*/public-ip(v6)?|projectcalico[.]org/IPv[46]Address)":"[^"]*"'
  local node published

  if ! compgen -G '/etc/cni/net.d/*' >/dev/null; then
    note 'ok: this host has no network plugin in /etc/cni/net.d'
    return 0
  fi
  if ! node=$(api_get "$NEW" "/api/v1/nodes/$(node_name)"); then
    problem not-checked \
      "the Node $(node_name) cannot be read from the API server on $NEW$(request_error)"
    refuse 3
    return 0
  fi
  published=$(grep -oE "$annotation" <<<"$node" | paste -sd ' ') || true

  if mentions "$published $(tunnel_sources)" "$address"; then
    problem plugin-not-restarted "the network plugin still uses $address." \
      'Pods on this host cannot be reached from other nodes'
    hint 'Restart its pod on this node, and give the new pod some seconds to start.' \
      "For flannel: $(plugin_restart_command)"
    refuse 3
  elif [[ -z $published ]]; then
    problem unknown-plugin 'the network plugin is neither flannel nor Calico, and cannot be checked'
    hint 'Restart its pod on this node, and test that a pod here can be reached from another' \
      'node. Then run the same command with --confirm.'
    refuse_unless_confirmed
  else
    note "ok: the network plugin has published $published"
  fi
}

# Prints the source address of each VXLAN or IP-in-IP device.
tunnel_sources() {
  ip -d -o link show | sed -nE 's/.* local ([0-9a-f.:]+) .*/\1/p'
}

plugin_restart_command() {
  printf 'kubectl delete pod -A -l app=flannel --field-selector spec.nodeName=%s\n' "$(node_name)"
}

# ------------------------------------------------------------------------------------- other nodes

# Prints "NODE TIME" for the Lease of every Node, or fails if the Leases cannot be read.
node_leases() {
  local api json
  local status=0

  api=$(ready_api_address) || return 1
  json=$(api_get "$api" "$LEASES/kube-node-lease/leases") || status=$?
  if ((status != 0 && status != NOT_FOUND)); then
    return 1
  fi
  # Each item of the list begins with its name.
  json=${json//'{"metadata":{"name":"'/$'\n'}
  sed -nE 's/^([^"]*)".*"renewTime":"([^"]*)".*/\1 \2/p' <<<"$json"
}

# A Node stays Ready for a while after its kubelet is cut off, so the Leases are checked.
require_all_nodes_connected() {
  local deadline=$(($(uptime_seconds) + 45))

  until all_nodes_are_connected; do
    if is_confirmed || ! is_changing || (($(uptime_seconds) >= deadline)); then
      hint 'Run "bash reconnect.sh on" on those nodes, and on the load balancers.' \
        'To continue without them, run the same command with --confirm.'
      refuse_unless_confirmed
      return 0
    fi
    sleep 2
  done
  note 'ok: every Node renews its Lease'
}

all_nodes_are_connected() {
  local leases silent

  if ! leases=$(node_leases); then
    problem not-checked \
      "the Leases of the Nodes cannot be read from the API server on this host$(request_error)"
    return 1
  fi
  silent=$(older_than 20 <<<"$leases" | cut -d ' ' -f 1 | paste -sd ' ')
  if [[ -n $silent ]]; then
    problem nodes-not-connected "these Nodes do not renew their Lease: $silent"
    return 1
  fi
}

# A kubelet that still used the old address is cut off now, and its pods would be evicted in five
# minutes. So every Node must renew its Lease once more, unless it was down before this change.
require_no_node_cut_off() {
  local deadline=$(($(uptime_seconds) + 60))
  local waiting leases

  if ! waiting=$(leases_of_live_nodes); then
    problem not-checked \
      "the Leases of the Nodes cannot be read from the API server on this host$(request_error)"
    refuse 3
    return 0
  fi
  while [[ -n $waiting && $VERB != plan ]]; do
    if (($(uptime_seconds) >= deadline)); then
      problem node-cut-off 'these Nodes have not renewed their Lease for 60 s:' \
        "$(cut -d ' ' -f 1 <<<"$waiting" | paste -sd ' ')"
      hint "Point their kubelets or load balancers to $NEW. If a Node has failed for another" \
        'reason, repair it or delete it with kubectl. Then run the same command again.'
      refuse 3
      return 0
    fi
    sleep 1
    if leases=$(node_leases); then
      waiting=$(comm -12 <(sort <<<"$waiting") <(sort <<<"$leases"))
    fi
  done
  note 'ok: every Node has renewed its Lease'
}

# Like node_leases, but without lost members, and without Nodes that have been silent since a
# minute before this change began.
leases_of_live_nodes() {
  local leases began cutoff name time

  leases=$(node_leases) || return 1
  began=$(awk -F '"' 'NR == 1 { print $4 }' "$STATE/journal.jsonl" 2>/dev/null) || true
  cutoff=$(date -u -d "@$(($(date -d "${began:-now}" +%s) - 60))" +%FT%T) || return 1
  while read -r name time; do
    if [[ $time > $cutoff ]] && ! is_left_out "$name"; then
      printf '%s %s\n' "$name" "$time"
    fi
  done <<<"$leases"
}

is_left_out() {
  contains_word "$1" ${left_out_hosts[@]+"${left_out_hosts[@]}"}
}

require_reconnect_off_elsewhere() {
  local leases

  if leases=$(node_leases) && [[ -z $(external_servers) ]] &&
    (($(wc -l <<<"$leases") <= ${#MEMBERS[@]})); then
    note 'ok: the cluster has no other node and no external load balancer'
    return 0
  fi
  problem other-machines 'reconnect.sh on workers and load balancers cannot be checked from here'
  hint 'Run "bash reconnect.sh off" wherever you have switched it on.' \
    'Then run the same command with --confirm.'
  refuse_unless_confirmed
}
