#!/usr/bin/env bash
# collect.sh -- writes the facts of one host to stdout as a tar archive
#
# "etcd-renumber plan" needs these facts. The script changes nothing on the host.
#
# Usage:  sudo bash collect.sh >NAME.tar
#
# Then unpack the archive in the directory that contains the mapping:
#         mkdir -p facts/NAME && tar -xf NAME.tar -C facts/NAME
#
# The archive contains:
#   manifests/              The static pod manifests.
#   pki/etcd/ca.crt         The public certificate of etcd's CA.
#   etcd.service, etcd.env  The unit file and environment file, if etcd is a systemd service.
#   host.txt                Versions, addresses, routes and similar facts.
#
# It contains no key, token or kubeconfig. If one of the files contains such a secret, the script
# writes no archive and exits with status 3.
set -o errexit -o nounset -o pipefail
umask 077
export LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin

readonly -a SECRET_PATTERNS=(
  # A PEM key. Example: -----BEGIN RSA PRIVATE KEY-----
  -e 'PRIVATE KEY-----'
  # The same in base64, at each of the three alignments. Example: LS0tLS1CRUdJTiBQUklWQVRF
  -e 'LS0tLS1CRUdJTi[A-Za-z0-9+/]*(UFJJVkFURS|QUklWQVRF|BSSVZBVE)'
  # Credentials in a kubeconfig. Examples: "client-key-data: LS0t" and "    token: abc"
  -e 'client-key-data:'
  -e '^ *token:'
  # A service account token. Example: eyJhbGciOiJSUzI1NiJ9
  -e 'eyJhbGciOi'
  # A bootstrap token. Example: --token=abcdef.0123456789abcdef
  -e 'token[= ][a-z0-9]{6}\.[a-z0-9]{16}'
)

# In all functions, DIR is the temporary directory that becomes the archive.

# main [SSH_CONNECTION]
# The value of SSH_CONNECTION is an argument, because sudo removes it from the environment.
main() {
  local ssh_connection=${1-}
  local dir ca

  case ${1-} in
    -h | --help | help)
      print_help
      return
      ;;
  esac
  if [[ $EUID != 0 ]]; then
    fail not-root 'Only root can read the manifests. Run this script with sudo.'
  fi

  dir=$(mktemp -d)
  # shellcheck disable=SC2064 # The local variable no longer exists when the trap runs.
  trap "rm -rf $(printf %q "$dir")" EXIT

  copy_manifests "$dir"
  copy_etcd_service "$dir"
  ca=$(etcd_path "$dir" peer-trusted-ca-file)
  copy_ca_certificate "$dir" "${ca:-/etc/kubernetes/pki/etcd/ca.crt}"
  print_host_facts "$ssh_connection" >"$dir/host.txt"
  if [[ -n $ca ]]; then
    print_etcd_facts "$dir" "$ca" >>"$dir/host.txt"
  fi
  tar -C "$dir" -cf - .
}

# --- Copying files ---

# copy_manifests DIR
copy_manifests() {
  local dir=$1
  local manifests file

  manifests=$(static_pod_path)
  # The glob skips hidden files, as kubelet does.
  for file in "${manifests:-/etc/kubernetes/manifests}"/*; do
    if [[ -f $file ]]; then
      copy_file "$file" "$dir/manifests/${file##*/}"
    fi
  done
}

# copy_etcd_service DIR
# Copies the service's files unless a manifest runs etcd. The service does not have to be running,
# because etcd cannot start after its address is gone.
copy_etcd_service() {
  local dir=$1
  local unit_file environment_file

  unit_file=$(etcd_service_path FragmentPath)
  if [[ ! -f $unit_file || -n $(etcd_flag "$dir" listen-peer-urls) ]]; then
    return 0
  fi
  copy_file "$unit_file" "$dir/etcd.service"

  # The name of the property depends on the systemd version.
  environment_file=$(etcd_service_path EnvironmentFiles)
  if [[ -z $environment_file ]]; then
    environment_file=$(etcd_service_path EnvironmentFile)
  fi
  if [[ -f $environment_file ]]; then
    copy_file "$environment_file" "$dir/etcd.env"
  fi
}

# copy_ca_certificate DIR FILE
# Copies only the certificates, because the file may also contain the key.
copy_ca_certificate() {
  local dir=$1 file=$2
  # Example: the lines from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----
  local certificate_range='/-BEGIN CERT/,/-END CERT/'

  if [[ ! -e $file ]]; then
    return 0
  fi
  mkdir -p "$dir/pki/etcd"
  if ! sed -n "${certificate_range}p" "$file" >"$dir/pki/etcd/ca.crt"; then
    warn "Could not read $file."
    rm -r "$dir/pki"
  fi
}

# copy_file SOURCE TARGET
copy_file() {
  local source=$1 target=$2
  local advice='Move it elsewhere, or copy the other files manually.'
  local status=0

  grep -qaE "${SECRET_PATTERNS[@]}" "$source" || status=$?
  if ((status == 0)); then
    fail secret-found "$source contains a key, a token or a kubeconfig. $advice"
  elif ((status > 1)); then
    fail secret-check-failed "Could not check $source for secrets. $advice"
  fi
  install -D -m 0644 "$source" "$target"
}

# --- Facts about the host ---
# host.txt has one fact per line, with tabs between the fields. All facts are optional. If a query
# fails, the script prints a warning and the fact is empty or missing.

# print_host_facts SSH_CONNECTION
print_host_facts() {
  local ssh_connection=$1
  local server_address

  read -r _ _ server_address _ <<<"$ssh_connection"
  print_fact collected "$(optional date -u +%FT%TZ)"
  print_fact reached "$server_address"
  print_fact kubelet "$(optional kubelet_version)"
  print_fact node-ip "$(process_flag kubelet node-ip)"
  optional print_addresses
  optional print_routes
  print_fact resolves "$(optional resolve_hostname)"
  optional print_virtual_addresses
  optional print_kubeconfig_servers
  optional print_network_files
}

# An external etcd host has no kubelet.
kubelet_version() {
  if command -v kubelet >/dev/null; then
    timeout 5 kubelet --version | cut -d ' ' -f 2
  fi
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

# Prints at most 100 routes, because a network plugin can add thousands.
print_routes() {
  list_routes | awk 'NR <= 100 { print "route\t" $0 }'
}

list_routes() {
  ip -4 -o route || return
  ip -6 -o route
}

resolve_hostname() {
  timeout 5 getent ahosts "$(uname -n)" |
    awk '{ print $1 }' |
    sort -u |
    paste -sd ' '
}

# Prints only the addresses from keepalived's configuration, because it also contains a password.
print_virtual_addresses() {
  # shellcheck disable=SC2016 # These are awk variables.
  local program='
    BEGIN {
      # Example: ! a comment
      comment = "[#!].*"
      # Example: virtual_ipaddress_excluded
      block_start = ".*virtual_ipaddress[^{]*"
      # The braces around the addresses. Example: { 192.0.2.1 }
      opening_brace = "[{]"
      block_end = "[}].*"
      # Examples: 192.0.2.1/24 and 2001:db8::1
      address = "^[0-9A-Fa-f.:/]+$"
    }
    {
      sub(comment, "")
      if (sub(block_start, "")) {
        in_block = 1
      }
      block_ends = sub(block_end, "")
      sub(opening_brace, "")
      if (in_block && $1 ~ address) {
        print "virtual\t" $1 "\t" FILENAME
      }
      if (block_ends) {
        in_block = 0
      }
    }'

  if [[ -d /etc/keepalived ]]; then
    find /etc/keepalived -name '*.conf' -exec awk "$program" {} +
  fi
}

# Prints the server of each kubeconfig, without any user name or password in the URL.
print_kubeconfig_servers() {
  local file servers server
  # Example: server: "https://user:password@192.0.2.1:6443/path"
  local server_pattern="^ *(- )?server: *[\"']?https://([^/@]*@)?([^/\"' ]+).*"

  for file in /etc/kubernetes/*.conf; do
    if [[ ! -f $file ]]; then
      continue
    fi
    servers=$(optional sed -nE "s#$server_pattern#\3#p" "$file")
    while IFS= read -r server; do
      if [[ -n $server ]]; then
        print_fact server "$file" "https://$server"
      fi
    done <<<"$servers"
  done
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
  optional print_certificate "$(etcd_path "$dir" cert-file)"
  optional print_certificate "$(etcd_path "$dir" peer-cert-file)"
  optional print_certificate "$(process_flag kube-apiserver tls-cert-file)"
  optional print_etcd_clients "$dir"
  optional print_etcd_members "$dir" "$ca"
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
  local url response
  local -a client
  # Example: "id":1,"peerURLs":["https://192.0.2.1:2380"],"name":"master1"
  local member_pattern='.*"peerURLs":\["([^"]*)".*"name":"([^"]*)".*'

  url=$(etcd_flag "$dir" initial-advertise-peer-urls)
  client=(
    openssl s_client -quiet -verify_return_error
    -connect "${url#https://}"
    -CAfile "$ca"
    -cert "$(etcd_path "$dir" peer-cert-file)"
    -key "$(etcd_path "$dir" peer-key-file)"
  )
  # s_client can fail after a complete response, so only an empty response counts as a failure.
  # It also logs every successful handshake to stderr.
  response=$(printf 'GET /members HTTP/1.0\r\n\r\n' | timeout 5 "${client[@]}" 2>/dev/null) || true
  if [[ -z $response ]]; then
    warn "Could not list the members: etcd did not respond on $url."
    return 0
  fi
  tr '{' '\n' <<<"$response" |
    sed -nE "s/$member_pattern/member\t\2\t\1/p" |
    sort
}

# --- Reading the configuration ---
# These functions print nothing if the setting, or the program that it belongs to, is absent.

static_pod_path() {
  local path config
  # Example: staticPodPath: "/etc/kubernetes/manifests"
  local path_pattern="^staticPodPath: *[\"']?([^\"' ]+).*"

  path=$(process_flag kubelet pod-manifest-path)
  config=$(process_flag kubelet config)
  config=${config:-/var/lib/kubelet/config.yaml}
  if [[ -n $path ]]; then
    printf '%s\n' "$path"
  elif [[ -f $config ]]; then
    optional sed -nE "s/$path_pattern/\1/p" "$config"
  fi
}

# pid_of NAME
# Searches only the host's network namespace, so a process in an ordinary pod is ignored.
pid_of() {
  local name=$1
  local status=0

  pgrep -xo --ns 1 --nslist net "$name" || status=$?
  # Status 1 means that no process matches.
  if ((status > 1)); then
    warn "Could not search for $name processes: pgrep exited with status $status."
  fi
}

# process_flag NAME FLAG
# Prints the value that a running process received as "--FLAG=VALUE" or "--FLAG VALUE".
process_flag() {
  local name=$1 flag=$2
  local pid argument
  local previous=''

  pid=$(pid_of "$name")
  if [[ -z $pid ]]; then
    return 0
  fi
  while IFS= read -rd '' argument; do
    if [[ $argument == "--$flag="* ]]; then
      printf '%s\n' "${argument#*=}"
    elif [[ $previous == "--$flag" ]]; then
      printf '%s\n' "$argument"
    fi
    previous=$argument
  done <"/proc/$pid/cmdline" || warn "Could not read the command line of $name."
}

# etcd_service_path PROPERTY
# Prints the first path in a property of etcd.service.
etcd_service_path() {
  local property=$1
  local output
  # Example: EnvironmentFiles=/etc/etcd.env (ignore_errors=no)
  local path_pattern="^$property=-?([^[:space:]]+)"

  output=$(optional systemctl show -p "$property" etcd)
  if [[ $output =~ $path_pattern ]]; then
    printf '%s\n' "${BASH_REMATCH[1]}"
  fi
}

# etcd_flag DIR FLAG
# Prints the first value of a flag. It reads the copied files, because etcd may be down.
etcd_flag() {
  local dir=$1 flag=$2
  local variable=ETCD_${flag//-/_}
  local file line
  # Examples: "- --data-dir=/var/lib/etcd" and "ETCD_DATA_DIR='/var/lib/etcd'"
  local flag_pattern="^([^#]*[ \"'])?(--${flag}[= ]|${variable^^}=)[\"']?([^\"' ,]+)"

  for file in "$dir"/etcd.* "$dir"/manifests/*; do
    if [[ ! -f $file ]]; then
      continue
    fi
    while IFS= read -r line || [[ -n $line ]]; do
      if [[ $line =~ $flag_pattern ]]; then
        printf '%s\n' "${BASH_REMATCH[3]}"
        return 0
      fi
    done <"$file"
  done
}

# etcd_path DIR FLAG
# Prints the path in a flag. A path that does not exist on the host refers to etcd's container.
etcd_path() {
  local dir=$1 flag=$2
  local path

  path=$(etcd_flag "$dir" "$flag")
  if [[ -z $path || -e $path ]]; then
    printf '%s\n' "$path"
  else
    printf '/proc/%s/root%s\n' "$(pid_of etcd)" "$path"
  fi
}

# --- Output ---

# print_fact FIELD...
print_fact() {
  local IFS=$'\t'

  printf '%s\n' "$*"
}

# optional COMMAND...
# Runs a query. A failure is only a warning.
optional() {
  "$@" || warn "Query failed with status $?: $*"
}

# warn MESSAGE
warn() {
  local message=$1

  printf 'collect.sh: warning: %s [not-checked]\n' "$message" >&2
}

# fail CODE MESSAGE
# "etcd-renumber collect" shows only the last line of stderr, and identifies this script by the
# prefix. The message must therefore be a single line that includes the advice.
fail() {
  local code=$1 message=$2

  printf 'collect.sh: %s [%s]\n' "$message" "$code" >&2
  exit 3
}

# Prints the comment at the top of this file.
print_help() {
  local line

  while IFS= read -r line; do
    case $line in
      '#!'*) ;;
      '#'*) printf '%s\n' "${line:2}" ;;
      *) break ;;
    esac
  done <"$0"
}

# This must be the last line: over SSH, bash reads the script from stdin.
main "$@"
