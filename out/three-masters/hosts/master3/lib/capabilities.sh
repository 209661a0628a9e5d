# shellcheck shell=bash
# preflight tries here what later phases rely on, so that a failure shows before anything stops.

# Older versions, and BusyBox, lack these options.
require_program_options() {
  require_command_works 0 ss -Hltn
  require_command_works 0 ip -o address show to "$OLD" -tentative
  # The exit status is 1 if no process matches.
  require_command_works 1 pgrep -x --ns 1 --nslist net etcd
}

# require_command_works HIGHEST_STATUS COMMAND...
require_command_works() {
  local highest=$1
  local error
  local status=0
  shift

  error=$("$@" 2>&1 >/dev/null) || status=$?
  if ((status > highest)); then
    problem program-unusable "exit status $status from: $*: ${error%%$'\n'*}"
    hint "Install a version of $1 that has these options."
    refuse 3
  fi
}

# A server that is down or hangs passes this check, because a restore must be possible then.
require_tls_to_own_servers() {
  require 3 own_server_accepts etcd "$PEER_PORT" probe_etcd
  if [[ -n $API_PORT ]]; then
    require 3 own_server_accepts kube-apiserver "$API_PORT" probe_api
  fi
}

# own_server_accepts NAME PORT PROBE_FUNCTION
own_server_accepts() {
  local name=$1 port=$2 probe=$3
  local address
  local status=0

  for address in $(own_addresses); do
    if [[ $(port_state "$address" "$port") == open ]]; then
      "$probe" "$address" >/dev/null || status=$?
      break
    fi
  done
  if ((status == REJECTED)); then
    problem tls-failed "this host cannot query its own $name$(request_error)"
    hint 'Check the certificates and admin.conf: kubeadm certs check-expiration. If the crypto' \
      'policy of this host forbids them, make an exception in /etc/etcd-renumber/openssl.cnf.'
    return 1
  fi
}

# The addresses in the certificates do not matter yet: prepare adds the new one.
probe_etcd() {
  https_get "$1" "$PEER_PORT" /version "${PEER_TLS[@]}" -
}

probe_api() {
  api_get "$1" /readyz -
}
