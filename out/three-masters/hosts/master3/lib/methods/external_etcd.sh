# shellcheck shell=bash
# External etcd: kube-apiserver runs on other hosts, and lists the members in --etcd-servers.
# Its manifest has three versions:
#   reviewed   the old addresses
#   widened    the old and the new addresses
#   switched   the new addresses

# require_api_clients_on FROM TO
# Otherwise the wait at the end of the move could never succeed.
require_api_clients_on() {
  local from=$1 to=$2

  if is_running etcd && ! etcd_answers_on "$to"; then
    require 3 api_clients_are_connected "$from"
  fi
}

# A kube-apiserver that was refused tries again only after up to two minutes. If the members
# moved faster than that, it would lose all of them.
wait_for_api_clients() {
  wait_for_stable 180 "every kube-apiserver is connected to $1" api_clients_are_connected "$1"
}

# etcd_clients_on ADDRESS
# Prints the address of each client that is connected to this host's etcd on this address.
etcd_clients_on() {
  connections "sport = :$CLIENT_PORT" |
    awk -v here="$(url_host "$1"):$CLIENT_PORT" '$3 == here { print $4 }' | without_ports
}

api_clients_are_connected() {
  local address=$1
  local clients name

  if ! clients=$(etcd_clients_on "$address"); then
    ss_has_failed
    return 1
  fi
  for name in "${API_SERVERS[@]}"; do
    if ! grep -qFx "${API_ADDRESSES[$name]// /$'\n'}" <<<"$clients"; then
      problem api-not-connected "kube-apiserver on $name is not connected to etcd on $address"
      hint 'Check its --etcd-servers, and its address in the mapping.'
      return 1
    fi
  done
}

# ------------------------------------------------------------------------------ on an API server

# Sets HOST by its address. This host does not move, so OLD and NEW are both that address.
identify_api_server() {
  local name

  for name in "${API_SERVERS[@]}"; do
    if has_address "${API_ADDRESSES[$name]}"; then
      HOST=$name
      OLD=${API_ADDRESSES[$name]}
      NEW=$OLD
      CLIENT_TLS=("${API_CERTIFICATE[$name]}" "${API_KEY[$name]}" "${API_ETCD_CA[$name]}")
      return 0
    fi
  done
  problem wrong-host 'this host has none of the addresses of the API servers in this change'
  hint "Run this on one of: ${API_SERVERS[*]}"
  fail 4
}

api_manifest_version() {
  local version

  for version in reviewed widened switched; do
    if cmp -s "$MANIFESTS/kube-apiserver.yaml" "$HERE/$HOST/kube-apiserver.$version.yaml"; then
      printf '%s\n' "$version"
      return 0
    fi
  done
  echo unknown
}

require_reviewed_api_server() {
  require_intact_folder
  if [[ $(api_manifest_version) == unknown ]]; then
    problem file-changed "$MANIFESTS/kube-apiserver.yaml is none of the reviewed versions"
    hint 'Find out who changed it. Then collect, render and review again.'
    refuse 4
  fi
}

require_first_api_server() {
  if ! is_first_api_server; then
    problem wrong-host "the phase $PHASE runs once, on ${API_SERVERS[0]}"
    hint 'Run it there.'
    refuse 3
  fi
}

# This API server is about to stop, and must not be the last one that works.
require_other_external_api_servers_ready() {
  local name

  for name in "${API_SERVERS[@]}"; do
    if [[ $name != "$HOST" ]]; then
      require 3 api_is_ready "${API_ADDRESSES[$name]}"
    fi
  done
}

# require_members_reachable either|prepared|new|old
# Each member must answer this API server's certificate:
#   either     on its old or its new address
#   prepared   the same, with a certificate that contains its new address
#   new, old   on that address
require_members_reachable() {
  local name

  for name in "${active_members[@]}"; do
    require 3 member_is_reachable "$name" "$1"
  done
}

member_is_reachable() {
  local name=$1 where=$2
  local old=${OLD_ADDRESS[$name]} new=${NEW_ADDRESS[$name]}
  local errors=''

  case $where in
    either)
      etcd_answers_api_server "$old" && return
      errors=$(request_error)
      etcd_answers_api_server "$new" && return
      problem member-unreachable "etcd on $name answers this host neither on $old nor on $new"
      hint 'Check the firewalls, and the client certificate of kube-apiserver.'
      ;;
    prepared)
      etcd_answers_api_server "$old" "$new" && return
      errors=$(request_error)
      etcd_answers_api_server "$new" && return
      problem member-unreachable "etcd on $name presents no certificate with $new to this host"
      hint "First run on $name: bash runbook.sh apply prepare"
      ;;
    new)
      etcd_answers_api_server "$new" && return
      problem member-unreachable "etcd on $name does not answer this host on $new"
      hint "Complete the steps of $name first."
      ;;
    old)
      etcd_answers_api_server "$old" && return
      problem member-unreachable "etcd on $name does not answer this host on $old"
      hint "First run on $name: bash runbook.sh undo move"
      ;;
  esac
  problem_text+=$errors$(request_error)
  return 1
}

# etcd_answers_api_server ADDRESS [EXPECTED_IP]
etcd_answers_api_server() {
  https_get "$1" "$CLIENT_PORT" /version "${CLIENT_TLS[@]}" "${2-}" >/dev/null
}

# install_api_manifest VERSION FILE
# With kubelet stopped, the API server is down for about 15 s. Otherwise it would be 45 s.
install_api_manifest() {
  local version=$1 file=$2

  stage_copy "$HOST/kube-apiserver.$version.yaml" "$file"
  if has_staged_files || ! kubelet_is_active; then
    stop_kubelet
    stop_processes 3 kube-apiserver
    install_staged_files
    start_kubelet
  fi
  wait_for_stable 90 "kube-apiserver is ready with the $version manifest" api_is_ready "$NEW"
  discard_staged_files
}
