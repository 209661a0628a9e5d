# --- Facts about etcd ---

# print_etcd_facts DIR CA_FILE
print_etcd_facts() {
  local dir=$1 ca=$2

  print_fact etcd "$(optional etcd_version)"
  if [[ -f ${ca%.*}.key || -f ${ca%.*}-key.pem ]]; then
    print_fact ca-key here
  else
    print_fact ca-key elsewhere
  fi
  print_fact space "$(optional free_kibibytes)" "$(optional database_kibibytes "$dir")"
  record_failure certificates print_certificate "$(etcd_path "$dir" cert-file)"
  record_failure certificates print_certificate "$(etcd_path "$dir" peer-cert-file)"
  record_failure callers print_etcd_clients "$dir"
}

# print_etcd_ca DIR
# A host of external etcd lacks Kubernetes' CA. This one shows to which API servers it belongs.
print_etcd_ca() {
  local dir=$1
  local file

  file=$(etcd_flag "$dir" etcd-cafile)
  file=${file:-$(etcd_path "$dir" trusted-ca-file)}
  if [[ -f $file ]]; then
    print_fingerprint etcd-ca "$file"
  fi
}

# print_members DIR CA_FILE
# An etcd that is in a restart loop may have a process, but does not answer.
print_members() {
  local dir=$1 ca=$2

  if [[ -z $(pid_of etcd) ]] || ! print_etcd_members "$dir" "$ca"; then
    print_stored_members "$dir"
  fi
}

# Runs the binary of the running etcd, which may exist only inside a container.
etcd_version() {
  local pid
  # Example: etcd Version: 3.5.21
  local version_pattern='^etcd Version: (.*)'

  pid=$(pid_of etcd)
  if [[ -n $pid ]]; then
    timeout 5 "/proc/$pid/exe" --version | sed -nE "s/$version_pattern/\1/p"
  fi
}

free_kibibytes() {
  df -Pk /var/lib | awk 'NR == 2 { print $4 }'
}

# database_kibibytes DIR
database_kibibytes() {
  local dir=$1

  du -sk "$(etcd_path "$dir" data-dir)/member/snap/db" | cut -f 1
}

# print_certificate FILE
# Prints the subject alternative names of a certificate, if the file exists.
print_certificate() {
  local file=$1
  local text
  local names='' status=0
  # Example: "X509v3 Subject Alternative Name:", then "DNS:a, IP Address:192.0.2.1" on a new line
  local names_pattern=$'Subject Alternative Name[^\n]*\n *([^\n]*)'

  if [[ ! -f $file ]]; then
    return 0
  fi
  text=$(openssl x509 -noout -text -in "$file") || status=$?
  if [[ $text =~ $names_pattern ]]; then
    names=${BASH_REMATCH[1]}
  fi
  print_fact certificate "$file" "$names"
  return "$status"
}

# print_etcd_clients DIR
print_etcd_clients() {
  local dir=$1
  local url client

  url=$(etcd_flag "$dir" advertise-client-urls)
  ss -Htn state established "sport = :${url##*:}" |
    while read -r _ _ _ client _; do
      print_fact caller "${client%:*}"
    done |
    sort -u
}

# print_etcd_members DIR CA_FILE
# Queries the peer port, because it replies even without quorum.
print_etcd_members() {
  local dir=$1 ca=$2
  local errors=$dir/../openssl-errors
  local url certificate response members
  local -a client
  # Example: "id":1,"peerURLs":["https://192.0.2.1:2380"],"name":"master1"
  local member_pattern='.*"peerURLs":\["([^"]*)".*"name":"([^"]*)".*'
  # The request announces a body that never comes: etcd then closes at once instead of after 5 s.
  local request=$'GET /members HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n'

  url=$(etcd_flag "$dir" initial-advertise-peer-urls)
  certificate=$(etcd_path "$dir" peer-cert-file)
  # The CA may be an intermediate one, and the certificate's file may continue with a chain.
  client=(
    openssl s_client -quiet -verify 9 -verify_return_error -partial_chain
    -connect "${url#https://}"
    -CAfile "$ca"
    -cert "$certificate"
    -cert_chain "$certificate"
    -key "$(etcd_path "$dir" peer-key-file)"
  )
  # The administrator's exception from the crypto policy of this host.
  if [[ -f /etc/etcd-renumber/openssl.cnf ]]; then
    local -x OPENSSL_CONF=/etc/etcd-renumber/openssl.cnf
  fi
  # s_client can fail after a complete response, so its exit status is ignored.
  response=$(printf '%s' "$request" | timeout 5 "${client[@]}" 2>"$errors") || true
  members=$(tr '{' '\n' <<<"$response" | sed -nE "s/$member_pattern/member\t\2\t\1/p")
  if [[ -z $members ]]; then
    not_checked members "Could not list the members on $url: $(openssl_error "$errors")"
    return 1
  fi
  sort <<<"$members"
}

# openssl_error FILE
# Prints the first error among the messages of s_client, which also logs a successful handshake.
openssl_error() {
  local error

  error=$(grep -i -m 1 error "$1") || true
  error=${error:-no usable response}
  printf '%s\n' "${error//[^[:print:]]/?}"
}
