# --- Facts about the host ---
# host.txt has one fact per line, with tabs between the fields. All facts are optional. If a query
# fails, the script prints a warning and the fact is empty or missing. If that could be taken
# for a result, host.txt also gets a line "not-checked".

# print_host_facts SSH_CONNECTION
print_host_facts() {
  local ssh_connection=$1
  local server_address

  read -r _ _ server_address _ <<<"$ssh_connection"
  print_fact collected "$(optional date -u +%FT%TZ)"
  print_fact reached "$server_address"
  print_kubelet_facts
  record_failure processes can_search_processes
  record_failure addresses print_addresses
  record_failure routes print_routes
  optional print_routing_rules
  print_fact resolves "$(optional resolve "$(uname -n)")"
  record_failure kubeconfigs print_kubeconfig_servers
  record_failure network print_network_files
  print_fact cni "$(optional cni_type)"
  print_fact vxlan-devices "$(optional vxlan_device_names)"
  if [[ -n $(pid_of kube-proxy) ]]; then
    print_fact kube-proxy-runs true
  fi
}

print_kubelet_facts() {
  local bootstrap

  print_fact kubelet "$(optional kubelet_version)"
  print_fact node-name "$(node_name)"
  print_fact node-ip "$(process_flag kubelet node-ip)"
  print_fact kubelet-address "$(kubelet_setting address address)"
  print_fact cloud-provider "$(process_flag kubelet cloud-provider)"
  bootstrap=$(kubelet_setting rotate-server-certificates serverTLSBootstrap)
  # Without a value, the flag is followed by the next flag.
  if [[ $bootstrap == true || $bootstrap == -* ]]; then
    print_fact server-tls-bootstrap true
  fi
}

# kubelet's certificate has the name of the Node, even if a cloud provider chose it.
node_name() {
  local certificate=/var/lib/kubelet/pki/kubelet-client-current.pem
  local subject name
  # Example: subject=CN=system:node:worker1,O=system:nodes
  local name_pattern='CN=system:node:([^,]+)'

  subject=$(openssl x509 -noout -subject -nameopt RFC2253 -in "$certificate" 2>/dev/null) || true
  if [[ $subject =~ $name_pattern ]]; then
    name=${BASH_REMATCH[1]}
  else
    name=$(process_flag kubelet hostname-override)
    name=${name:-$(uname -n)}
  fi
  printf '%s\n' "${name,,}"
}

# The runtime uses the first file by name. Multus delegates to the plugin in the next file.
cni_type() {
  local file
  # Example: "type": "flannel"
  local type_pattern='"type" *: *"([A-Za-z0-9_-]+)"'

  for file in /etc/cni/net.d/*; do
    if [[ ! -f $file || ($file != *.conf && $file != *.conflist && $file != *.json) ]]; then
      continue
    fi
    if [[ $(<"$file") =~ $type_pattern && ${BASH_REMATCH[1]} != multus* ]]; then
      printf '%s\n' "${BASH_REMATCH[1]}"
      return 0
    fi
  done
}

# An external etcd host has no kubelet.
kubelet_version() {
  if command -v kubelet >/dev/null; then
    timeout 5 kubelet --version | cut -d ' ' -f 2
  fi
}

vxlan_device_names() {
  ip -o link show type vxlan | awk -F ': ' 'NR <= 20 { print $2 }' | paste -sd ' '
}

print_addresses() {
  local listing interface address details

  listing=$(ip -o address show scope global) || return
  while read -r _ interface _ address details; do
    if [[ $details == *'valid_lft forever'* ]]; then
      print_fact address "$address" "$interface" stays
    elif [[ -n $address ]]; then
      print_fact address "$address" "$interface" lease
    fi
  done <<<"$listing"
}

# Prints the default routes and at most 100 others, because a network plugin can add thousands.
print_routes() {
  list_routes | awk '$1 == "default" || NR <= 100 { gsub(/\t/, " "); print "route\t" $0 }'
}

list_routes() {
  ip -4 -o route || return
  ip -6 -o route
}

# Prints the rules that select addresses, without their priority and their origin.
print_routing_rules() {
  {
    ip -4 rule show || return
    # This fails if the kernel has no IPv6.
    ip -6 rule show 2>/dev/null || true
  } | awk '/(from|to) [0-9a-f]*[.:]/ && ++count <= 500 {
    sub(/^[0-9]+:[ \t]*/, "")
    sub(/ proto [^ ]+/, "")
    print "routing-rule\t" $0
  }'
}

# resolve NAME
resolve() {
  timeout 5 getent ahosts "$1" |
    awk '{ print $1 }' |
    sort -u |
    paste -sd ' '
}

# Prints the server of each kubeconfig, without any user name or password in the URL.
print_kubeconfig_servers() {
  local file servers server name
  local -A resolved=()
  # Example: api.example.com:6443, but not 192.0.2.1:6443
  local name_pattern='^([0-9.]*[A-Za-z][A-Za-z0-9.-]*)(:[0-9]+)?$'
  # Example: server: "https://user:password@192.0.2.1:6443/path"
  local server_pattern="^ *(- )?server: *[\"']?https://([^/@]*@)?([^/\"' ]+).*"

  for file in /etc/kubernetes/*.conf; do
    if [[ ! -f $file ]]; then
      continue
    fi
    if ! servers=$(sed -nE "s#$server_pattern#\3#p" "$file"); then
      not_checked kubeconfigs "Could not read $file."
    fi
    while IFS= read -r server; do
      if [[ -n $server ]]; then
        print_fact server "$file" "https://$server"
      fi
      if [[ $server =~ $name_pattern && -z ${resolved[${BASH_REMATCH[1]}]-} ]]; then
        name=${BASH_REMATCH[1]}
        resolved[$name]=yes
        print_server_name "$name"
      fi
    done <<<"$servers"
  done
}

# print_server_name NAME
print_server_name() {
  local name=$1
  local addresses

  if ! addresses=$(resolve "$name"); then
    not_checked server-name "Could not resolve $name."
  fi
  print_fact server-name "$name" "$addresses"
}

# Prints the network configuration files that contain an address of this host.
print_network_files() {
  local listing interface address file
  local -a directories=(
    /etc/netplan
    /etc/network
    /etc/sysconfig/network*
    /etc/systemd/network
    /etc/NetworkManager
  )

  listing=$(ip -o address show scope global) || return
  while read -r _ interface _ address _; do
    # kube-proxy adds the address of every Service to kube-ipvs0.
    if [[ -z $address || $interface == kube-ipvs0 ]]; then
      continue
    fi
    address=${address%/*}
    # No distribution has all these directories, so grep must ignore the missing ones.
    while IFS= read -r file; do
      print_fact network "$address" "$file"
    done < <(grep -rslwF "$address" "${directories[@]}")
  done <<<"$listing"
}
