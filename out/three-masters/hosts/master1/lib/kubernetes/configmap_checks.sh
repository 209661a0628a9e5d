# shellcheck shell=bash
# Checks the settings in kubeadm's ConfigMaps to which something connects. certSANs can stay.

# require_configmaps_without ADDRESS...
require_configmaps_without() {
  local name

  for name in "${KUBEADM_CONFIGMAPS[@]}"; do
    configmap_is_off admin_api "$name" "$@" || refuse 3
  done
}

# kube-proxy is about to restart, and reads its server from the ConfigMap then.
require_kube_proxy_configmap_updated() {
  if with_retries configmap_is_off node_api kube-system/kube-proxy "$(addresses_left new)"; then
    return 0
  fi
  if [[ $problem_code == configmap-not-updated ]]; then
    hint "Complete the earlier step on $(first_control_plane_node) that updates the ConfigMaps."
  fi
  refuse 3
}

# configmap_is_off API_FUNCTION NAMESPACE/NAME ADDRESS...
configmap_is_off() {
  local api=$1 name=$2
  local json address

  if ! json=$(configmap_json "$api" "$name"); then
    api_has_failed "the ConfigMap $name"
    return 1
  fi
  if address=$(first_mentioned "$(server_settings_in "$json")" "${@:3}"); then
    problem configmap-not-updated "the ConfigMap $name still contains $address"
    hint "Run: kubectl -n ${name%/*} edit configmap ${name#*/}$(restart_advice "$name")"
    return 1
  fi
}

# configmap_json API_FUNCTION NAMESPACE/NAME
# Prints nothing if it does not exist. The same applies if kubelet may not read it, because no pod
# of this node uses it then.
configmap_json() {
  local api=$1 name=$2
  local status=0

  "$api" GET "/api/v1/namespaces/${name%/*}/configmaps/${name#*/}" 2>/dev/null || status=$?
  [[ $status == 0 || $status == "$NOT_FOUND" || $api:$status == "node_api:$FORBIDDEN" ]]
}

# server_settings_in JSON
server_settings_in() {
  local json=$1
  # Matches 'server: https://', and '- https://' in a list of etcd endpoints.
  local url='(server:|-) +[\\"]*https://'
  # Matches 'advertiseAddress: ' and 'controlPlaneEndpoint: "'.
  local plain="(advertiseAddress|controlPlaneEndpoint): +[\\\\\"']*"

  grep -oiE "($url|$plain)[^ \\\\]+" <<<"$json" || true
}

restart_advice() {
  if [[ $1 == kube-system/kube-proxy ]]; then
    printf '; kubectl -n kube-system rollout restart daemonset/kube-proxy'
  fi
}
