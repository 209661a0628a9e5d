# shellcheck shell=bash
# Checks the certificates that this host's etcd and API server accept and present.

# A server that is down or hangs passes this check, because a restore must be possible then.
require_tls_to_own_servers() {
  if [[ $ROLE == member ]]; then
    require 3 own_server_accepts etcd "$PEER_PORT" probe_etcd
  fi
  if runs_api_server; then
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

# wait_for_served_certificate ADDRESS
# Checks the certificate that etcd really presents, not only the file.
wait_for_served_certificate() {
  local address=$1

  if is_running etcd; then
    wait_for 60 "etcd presents a certificate with $address" etcd_presents_ip "$address"
  fi
}

etcd_presents_ip() {
  local address=$1
  local errors=''
  local listener

  for listener in "$OLD" "$address"; do
    if [[ -n $(members_at "$listener" "$address") ]]; then
      return 0
    fi
    errors+=$(request_error)
  done
  problem certificate-not-served "etcd on this host presents no certificate with $address$errors"
  return 1
}

# wait_for_certificates_without ADDRESS...
# kube-apiserver reads its certificate again within a minute.
wait_for_certificates_without() {
  wait_for_stable 90 'no certificate with an old address is presented' presents_none_of "$@"
}

presents_none_of() {
  local address

  for address in "$@"; do
    if [[ $ROLE == member && -n $(members_at "$NEW" "$address") ]] ||
      api_presents_ip "$address"; then
      problem certificate-not-served "etcd or kube-apiserver still presents $address"
      return 1
    fi
  done
  # The queries above also fail if a server is down, which would prove nothing.
  if runs_api_server; then
    api_is_ready "$NEW" || return 1
  fi
  [[ $ROLE != member ]] || members_are_healthy all
}

api_presents_ip() {
  runs_api_server && [[ -n $(api_get "$NEW" /readyz "$1") ]]
}
