# --- Problems that redirecting addresses does not solve ---

# report_obstacles OLD NEW
report_obstacles() {
  local old=$1 new=$2

  report_unsupported_distribution
  report_firewalld "$old" "$new"
  report_expired_certificates
}

# Without a configured address, these take the new one, and etcd rejects them as before.
report_unsupported_distribution() {
  local service

  for service in "${UNSUPPORTED_SERVICES[@]}"; do
    if [[ $(systemctl is-enabled "$service" 2>/dev/null) == enabled ]]; then
      warn unsupported-distribution "This host runs $service, which is not supported." \
        "Run \"off\", and follow the vendor's procedure for changed IP addresses."
    fi
  done
}

# report_firewalld OLD NEW
# firewalld decides on a connection with a translated destination before it consults any zone.
report_firewalld() {
  local old=$1 new=$2
  local ports="$CLIENT_PORT and $PEER_PORT"

  if [[ $old != "$new" && $(systemctl is-active firewalld 2>/dev/null) == active ]]; then
    warn firewalld-bypassed \
      "While reconnect is on, firewalld's zones do not apply to the ports $ports on $new." \
      'Every source can connect to them, or none if firewalld.conf has StrictForwardPorts=yes.' \
      'Allow these ports from the new addresses before you make those addresses permanent.'
  fi
}

report_expired_certificates() {
  local pki=/etc/kubernetes/pki kubelet_conf=/etc/kubernetes/kubelet.conf
  local file
  local authorities='' others='' of_kubelet=''

  if ! is_installed openssl; then
    warn not-checked 'Could not check the expiry dates of certificates: openssl is missing.'
    return 0
  fi
  for file in "$pki"/*.crt "$pki"/etcd/*.crt; do
    case $file in
      */ca.crt | *-ca.crt) authorities+=$(name_if_expired "$file") ;;
      *) others+=$(name_if_expired "$file") ;;
    esac
  done
  for file in /etc/kubernetes/{admin,controller-manager,scheduler}.conf; do
    others+=$(name_if_expired "$file")
  done
  of_kubelet=$(name_if_expired /var/lib/kubelet/pki/kubelet-client-current.pem)
  of_kubelet=${of_kubelet:-$(name_if_expired "$kubelet_conf")}

  if [[ -n $authorities ]]; then
    warn ca-expired "These CA certificates have expired:$authorities" \
      'Check the clock. Then follow "Manual Rotation of CA Certificates" on kubernetes.io.'
  fi
  if [[ -n $others ]]; then
    warn certificate-expired "These certificates have expired:$others" \
      'Check the clock. Then run: kubeadm certs renew all' \
      'Afterwards, restart the static pods that are running, and run "on" again.'
  fi
  if [[ -n $of_kubelet ]]; then
    warn kubelet-certificate-expired "kubelet's client certificate has expired:$of_kubelet" \
      'Check the clock. Then run on a control plane node, with the Node name of this host:' \
      'kubeadm kubeconfig user --org system:nodes --client-name system:node:NODE' \
      "Save the output here as $kubelet_conf, and keep the line \"server:\" of the old file." \
      'Then delete /var/lib/kubelet/pki/kubelet-client-*, and run "on" again.'
  fi
}

# name_if_expired FILE
# Prints " FILE (EXPIRY DATE)" for an expired certificate, or for a kubeconfig that contains one.
name_if_expired() {
  local file=$1
  local result
  # Example: notAfter=Jan  1 00:00:00 2020 GMT, and "Certificate will expire" on the next line
  local expired_pattern='notAfter=([A-Za-z0-9: ]+).*will expire'

  if [[ ! -f $file ]]; then
    return 0
  fi
  # OpenSSL 1.0.2 prints no verdict, and reports it only in its exit status.
  result=$(openssl x509 -noout -enddate -checkend 0 2>&1 < <(certificate_in "$file")) ||
    result+=$'\nwill expire'
  if [[ $result =~ $expired_pattern ]]; then
    printf ' %s (%s)' "$file" "${BASH_REMATCH[1]}"
  fi
}

# certificate_in FILE
certificate_in() {
  local file=$1

  if [[ $file == *.conf ]]; then
    awk '$1 == "client-certificate-data:" { print $2 }' "$file" | base64 -d
  else
    cat "$file"
  fi
}
