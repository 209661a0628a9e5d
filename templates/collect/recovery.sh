# --- What can keep a cluster down ---
# These facts need no running process, because etcd and kubelet may be unable to start.

readonly KUBELET_KUBECONFIG=/etc/kubernetes/kubelet.conf

print_node_state() {
  local name

  name=$(uname -n)
  print_fact host-name "${name,,}"
  print_fact hostname-override "$(configured_kubelet_flag hostname-override)"
  print_fact configured-node-ip "$(configured_kubelet_flag node-ip)"
  if [[ -f /etc/kubernetes/pki/ca.crt ]]; then
    record_failure cluster-ca print_fingerprint cluster-ca /etc/kubernetes/pki/ca.crt
  fi
  print_ssh_keys
  print_distribution
  print_expired_certificates
  record_failure reconnect print_reconnect_state
  record_failure earlier-changes print_earlier_changes /var/lib/etcd-renumber
  print_advertised_addresses /etc/kubernetes
}

# print_earlier_changes STATE_ROOT
# Prints "NODE OLD NEW" for each address in the folders that run.sh has copied to this host. NODE
# is "(api)" for the API's own address, and "(service)" for that of a LoadBalancer Service.
print_earlier_changes() {
  local runbook
  # shellcheck disable=SC2016 # This is awk.
  local program='
    sub(/\\$/, "") { start = start $0; next }
    { $0 = start $0; start = ""; gsub(/\047/, "") }
    $1 ~ /^(etcd_member|control_plane_node|cluster_worker)$/ { new_of[$2] = $4; report($2, $3, $4) }
    $1 == "earlier_addresses" { for (n = 3; n <= NF; n++) report($2, $n, new_of[$2]) }
    $1 == "api_address" { report("(api)", $2, $3) }
    $1 == "edit_object" && $2 == "assign" { report("(service)", $6, $7) }

    function report(owner, old, new) {
      if (old != new) print "earlier-change", owner, old, new
    }
  '

  for runbook in "$1"/*/*/folder/runbook.sh; do
    if [[ -f $runbook ]]; then
      awk -v OFS='\t' "$program" "$runbook" || return
    fi
  done | sort -u
}

# print_advertised_addresses DIRECTORY
# After a repair by hand, kubeadm's backups and copies of this directory still have the old address.
print_advertised_addresses() {
  local address
  # Examples: "--advertise-address=192.0.2.1" and "advertiseAddress: 192.0.2.1"
  local setting='(--advertise-address=|advertiseAddress: "?)[0-9A-Fa-f.:]+'

  while read -r address; do
    print_fact advertised "${address##*[= \"]}"
  done < <(timeout 5 grep -rhoIsE --include='*.y*ml*' -e "$setting" "$1"* | sort -u)
}

# configured_kubelet_flag FLAG
# Prints the value of the running kubelet, or else the one in the files of kubeadm's service.
configured_kubelet_flag() {
  local flag=$1
  local value
  # Example: KUBELET_EXTRA_ARGS="--node-ip=192.0.2.1"
  local flag_pattern="^[^#]*--${flag}[= ][\"']?([^\"' ]+).*"
  local -a files=(
    /etc/systemd/system/kubelet.service.d/*.conf
    /etc/kubernetes/kubelet.env
    /var/lib/kubelet/kubeadm-flags.env
    /etc/default/kubelet
    /etc/sysconfig/kubelet
  )

  value=$(process_flag kubelet "$flag")
  if [[ -z $value ]]; then
    # No host has all these files.
    value=$(sed -snE "s/$flag_pattern/\1/p" "${files[@]}" 2>/dev/null | tail -n 1) || true
  fi
  printf '%s\n' "$value"
}

# print_fingerprint KIND FILE
print_fingerprint() {
  local fingerprint

  fingerprint=$(openssl x509 -noout -fingerprint -sha256 -in "$2" | sed 's/.*=//; s/://g') || return
  print_fact "$1" "$fingerprint"
}

# With these public keys, run.sh recognises the host at its new address.
print_ssh_keys() {
  local file type key

  for file in /etc/ssh/ssh_host_*_key; do
    if read -r type key _ < <(ssh-keygen -y -P '' -f "$file" 2>/dev/null </dev/null); then
      print_fact ssh-key "$type" "$key"
    fi
  done
}

# A host with kubeadm's kubelet.conf counts as kubeadm's, even if it has files of another.
print_distribution() {
  if [[ -f $KUBELET_KUBECONFIG ]]; then
    return 0
  elif [[ -d /var/lib/rancher/rke2 ]]; then
    print_fact distribution RKE2
  elif [[ -d /var/lib/rancher/k3s ]]; then
    print_fact distribution K3s
  elif [[ -d /var/lib/k0s ]]; then
    print_fact distribution k0s
  elif [[ -d /var/snap/microk8s ]]; then
    print_fact distribution MicroK8s
  fi
}

print_expired_certificates() {
  local file

  for file in /etc/kubernetes/pki/{ca,apiserver,apiserver-etcd-client}.crt \
    /etc/kubernetes/pki/etcd/{ca,server,peer}.crt; do
    if [[ -f $file ]]; then
      print_if_expired "$file" "$(<"$file")"
    fi
  done
  for file in /etc/kubernetes/{admin,controller-manager,scheduler,kubelet}.conf; do
    if [[ -f $file ]]; then
      print_if_expired "$file" "$(client_certificate_in "$file")"
    fi
  done
}

# print_if_expired FILE CERTIFICATE
# Text that is not a certificate has no date, and is skipped.
print_if_expired() {
  local file=$1 certificate=$2
  local output
  # Example: notAfter=Jan  2 03:04:05 2030 GMT
  local date_pattern='notAfter=([A-Za-z0-9: ]+)'

  # OpenSSL 1.0.2 prints no verdict, and reports it only in its exit status.
  output=$(openssl x509 -noout -enddate -checkend 0 <<<"$certificate" 2>/dev/null) ||
    output+=$'\nwill expire'
  if [[ $output == *'will expire'* && $output =~ $date_pattern ]]; then
    print_fact expired "$file" "${BASH_REMATCH[1]}"
  fi
}

# client_certificate_in KUBECONFIG
client_certificate_in() {
  local value
  # Examples: "client-certificate: /var/lib/kubelet/pki/a.pem" and "client-certificate-data: LS0t"
  local entry_pattern="^ *client-certificate(-data)?: *[\"']?([^\"' ]*).*"

  value=$(sed -nE "s/$entry_pattern/\2/p" "$1")
  if [[ -f $value ]]; then
    cat "$value"
  else
    base64 -d <<<"$value" 2>/dev/null
  fi
}

# reconnect.sh gives its routes protocol 148. One on lo marks the old address that it has added.
print_reconnect_state() {
  local routes address

  routes=$(ip -4 -o route show table all proto 148 && ip -6 -o route show table all proto 148) ||
    return
  if [[ -n $routes ]]; then
    print_fact reconnect on
  fi
  while read -r address; do
    print_fact reconnect-address "$address"
  done < <(awk '$2 == "dev" && $3 == "lo" { print $1 }' <<<"$routes")
}

# print_stored_members DIR
# Finds the members in the database of an etcd that does not answer. The file may also contain
# earlier versions of a member's entry, so a member can appear with several addresses.
print_stored_members() {
  local dir=$1
  local database entries
  local status=0
  # Example: 8e9e05c52164694d{"id":10276657743932975437,"peerURLs":["https://192.0.2.1:2380"],
  #          "name":"master1"
  local member='\{"id":[0-9]+,"peerURLs":\["[!#-~]+"\],"name":"[A-Za-z0-9._-]+"'

  database=$(etcd_path "$dir" data-dir)/member/snap/db
  if [[ ! -f $database ]]; then
    return 0
  fi
  # Each entry follows its key, which is the member's ID. So does the mark of a removed member.
  entries=$(timeout 20 grep -aoE "[0-9a-f]{12}($member|removed)" "$database") || status=$?
  if ((status > 1)); then
    not_checked stored-members "Could not search $database."
    return 0
  fi
  # A member that was removed and has joined again has the same name and address under two IDs.
  awk -F '"' '
    { id = substr($0, 1, 12) }
    NF == 1 { removed[id] = 1 }
    NF > 1 { id_of[$0] = id; fact_of[$0] = "stored-member\t" $10 "\t" $6 }
    END { for (entry in id_of) if (!(id_of[entry] in removed)) print fact_of[entry] }
  ' <<<"$entries" | sort -u
}
