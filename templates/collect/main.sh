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
# On a worker, it contains only host.txt.
#
# Configuration files of the network, of load balancers and of VIPs are not copied. host.txt has
# their checksums and their lines with addresses, without any word that could be a secret.
# The script also searches /etc and the mounts for addresses. On a control plane node, it searches
# all API objects except Secrets, with kubectl and admin.conf. It records only the place and the
# address.
#
# It contains no key, token or kubeconfig. If one of the files contains such a secret, the script
# writes no archive and exits with status 3.
set -o errexit -o nounset -o pipefail
umask 077
export LC_ALL=C
export KUBERC=off
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin

# In all functions, DIR is the temporary directory that becomes the archive.

# main [SSH_CONNECTION [--no-references]]
# The value of SSH_CONNECTION is an argument, because sudo removes it from the environment.
main() {
  local ssh_connection=${1-} option=${2-}
  local temporary dir role
  local ca=''

  case ${1-} in
    -h | --help | help)
      print_help
      return
      ;;
  esac
  if [[ $EUID != 0 ]]; then
    fail not-root 'Only root can read the manifests. Run this script with sudo.'
  fi

  temporary=$(mktemp -d)
  # shellcheck disable=SC2064 # The local variable no longer exists when the trap runs.
  trap "rm -rf $(printf %q "$temporary")" EXIT
  dir=$temporary/archive
  mkdir "$dir"

  role=$(host_role)
  if [[ $role != worker ]]; then
    copy_manifests "$dir"
    copy_etcd_service "$dir"
    ca=$(etcd_path "$dir" peer-trusted-ca-file)
    copy_ca_certificate "$dir" "${ca:-/etc/kubernetes/pki/etcd/ca.crt}"
  fi

  {
    print_fact role "$role"
    print_host_facts "$ssh_connection"
    print_node_state
    record_failure configuration print_configuration
    if [[ -n $ca ]]; then
      print_etcd_facts "$dir" "$ca"
      print_members "$dir" "$ca"
    fi
    if [[ $role != worker ]]; then
      record_failure certificates print_certificate "$(process_flag kube-apiserver tls-cert-file)"
      record_failure etcd-ca print_etcd_ca "$dir"
    fi
    if [[ $role == control-plane ]]; then
      print_cluster_facts "$temporary"
    fi
  } >"$dir/host.txt"
  if [[ $option != --no-references ]]; then
    print_references "$role" "$dir/host.txt" >"$temporary/references"
  else
    print_access_lists "$dir/host.txt" >"$temporary/references"
  fi
  cat "$temporary/references" >>"$dir/host.txt"
  tar -C "$dir" -cf - .
}

# Prints "control-plane", "etcd" or "worker".
host_role() {
  local manifests
  # Examples: "- --etcd-servers=https://127.0.0.1:2379" and "image: example/kube-apiserver:v1.34.3"
  local apiserver_pattern='--etcd-servers|image.*kube-apiserver'
  # Examples: "- --listen-peer-urls=https://192.0.2.1:2380" and "image: example/etcd:3.6.5"
  local etcd_pattern='peer[-_]urls|image.*etcd'

  manifests=$(manifests_directory)
  if grep -qsE -e "$apiserver_pattern" "$manifests"/*; then
    printf 'control-plane\n'
  elif grep -qsiE "$etcd_pattern" "$manifests"/* || [[ -f $(etcd_service_path FragmentPath) ]]; then
    printf 'etcd\n'
  else
    printf 'worker\n'
  fi
}
