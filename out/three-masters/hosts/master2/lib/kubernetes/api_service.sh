# shellcheck shell=bash
# Takes this host's API server out of the Service "kubernetes" before it stops.
#
# The API server does that itself, but closes its port before kube-proxy has noticed. Each API
# server renews a key in etcd every 10 s, and writes the addresses of all keys into the Service.
# So right after a renewal, this one can be taken out, and stays out until it has stopped.

readonly KUBERNETES_ENDPOINTS=/apis/discovery.k8s.io/v1/namespaces/default/endpointslices

# withdraw_from_kubernetes_service ADDRESS
# This only spares pods a refused connection, so a failure does not stop the phase.
withdraw_from_kubernetes_service() {
  local address=$1
  local key=/registry/masterleases/$address
  local others member
  local -a read_revision delete

  if ! is_changing || ! is_running kube-apiserver; then
    return 0
  fi
  if [[ $ROLE == member ]]; then
    read_revision=(revision_of_key)
    delete=(try_etcdctl 3 "$(local_endpoint)" del)
  elif member=$(gateway_with_key "$key"); then
    read_revision=(revision_through_gateway "$member")
    delete=(run_and_ignore_failure etcd_gateway "$member" deleterange)
  else
    note "NOTE: $address stays in the Service kubernetes until its API server stops, because" \
      "etcd's JSON gateway does not return $key."
    return 0
  fi
  wait_for_new_revision "${read_revision[@]}" "$key" || return 0
  others=$(other_kubernetes_endpoints "$address") || return 0
  if [[ -z $others ]]; then
    return 0
  fi

  heading "Take $address out of the Service kubernetes"
  "${delete[@]}" "$key"
  run_and_ignore_failure admin_api PATCH "$KUBERNETES_ENDPOINTS/kubernetes" \
    "{\"endpoints\":[$others]}"
  # kube-proxy needs up to a second to update its rules.
  sleep 2
}

# wait_for_new_revision COMMAND...
# The command prints the revision of a key.
wait_for_new_revision() {
  local deadline=$(($(uptime_seconds) + 12))
  local first latest

  first=$("$@") || return 1
  while [[ -n $first ]] && (($(uptime_seconds) < deadline)); do
    sleep 0.4
    if latest=$("$@") && [[ $latest != "$first" ]]; then
      return 0
    fi
  done
  return 1
}

# other_kubernetes_endpoints ADDRESS
# Prints the Service's other endpoints as the entries of a JSON array.
other_kubernetes_endpoints() {
  local own=$1
  local addresses address

  addresses=$(api_table admin_api "$KUBERNETES_ENDPOINTS?fieldSelector=metadata.name%3Dkubernetes" \
    endpoints.addresses) || return 1
  for address in ${addresses//,/ }; do
    if [[ $address != "$own" ]] && is_address "$address"; then
      printf '{"addresses":["%s"],"conditions":{"ready":true}}\n' "$address"
    fi
  done | paste -sd ,
}

# delete_api_server_leases ADDRESS...
# The Service leads to these addresses until their keys expire. In a snapshot, they never do.
delete_api_server_leases() {
  local address key

  for address in "$@"; do
    key=/registry/masterleases/$address
    if ! key_is_gone "$key"; then
      # This can time out while the members elect a leader.
      try_etcdctl 10 "$(local_endpoint)" del "$key"
      wait_for 30 "$key is gone" key_is_gone "$key"
    fi
  done
}

# key_is_gone KEY
key_is_gone() {
  local key=$1
  local revision

  if ! revision=$(revision_of_key "$key"); then
    problem not-checked "etcdctl cannot read $key$(request_error)"
    return 1
  elif [[ -n $revision ]]; then
    problem service-endpoints "etcd still has the key $key"
    return 1
  fi
}
