# shellcheck shell=bash
# The functions with which runbook.sh describes its change. They only set these variables.

readonly KUBERNETES=/etc/kubernetes
readonly MANIFESTS=/etc/kubernetes/manifests

# The change, and the directories in which it keeps its files on this host.
CLUSTER='' CHANGE='' DIGEST='' STATE='' BACKUP=''

# This host. OLD equals NEW if it does not move. ROLE is the key of the mapping that lists it:
# "member", "control-plane", "worker" or "apiserver". A member can have further roles: see roles.sh.
ROLE='' HOST='' OLD='' NEW=''
HAS_KUBELET=yes
UPDATES_HOSTS_FILE=no
STEPS=()
STANDBY_PHASES=()

# All etcd members, and their IP version: 4 or 6.
MEMBERS=()
declare -A OLD_ADDRESS=() NEW_ADDRESS=()
FAMILY=4

# The hosts that run etcd, kube-apiserver or both.
SERVERS=()

# etcd on this host. Each *_TLS array has a certificate, its key and the CA certificate.
CLIENT_PORT='' PEER_PORT='' DATA_DIR='' WAL_DIR='' CA_FINGERPRINT=''
SYSTEMD_SERVICE='' TOOLS_DIR='' STOPPED_MANIFESTS=''
LISTENS_ON_LOOPBACK=yes
PEER_TLS=()
CLIENT_TLS=()

# The certificates that contain this host's address, and the files that belong to each.
CERTIFICATES=()
declare -A KEY_OF=() CA_OF=() CA_KEY_OF=()

# kube-apiserver. API_PORT stays empty on a host that is not a Kubernetes node.
API_PORT='' API_CA=''

# this_change CLUSTER CHANGE DIGEST
this_change() {
  CLUSTER=$1
  CHANGE=$2
  DIGEST=$3
  STATE=/var/lib/etcd-renumber/$CLUSTER/$CHANGE-$DIGEST
  BACKUP=$STATE/backup
}

# etcd_member NAME OLD NEW
etcd_member() {
  local name=$1 old=$2 new=$3

  MEMBERS+=("$name")
  SERVERS+=("$name")
  NODES+=("$name")
  OLD_ADDRESS[$name]=$old
  NEW_ADDRESS[$name]=$new
  if [[ $old == *:* ]]; then
    FAMILY=6
  fi
}

# this_member NAME
this_member() {
  ROLE=member
  HOST=$1
  OLD=${OLD_ADDRESS[$HOST]}
  NEW=${NEW_ADDRESS[$HOST]}
}

# host_steps NUMBER:NAME...
# The rows of RUNBOOK.md for this host. NAME is a phase, or "add", "remove" or "replace".
host_steps() {
  STEPS=("$@")
}

# standby_phases PHASE...
# Phases that run once per cluster. This host takes them over if --without skips earlier hosts.
standby_phases() {
  STANDBY_PHASES=("$@")
}

# etcd_ports CLIENT PEER
etcd_ports() {
  CLIENT_PORT=$1
  PEER_PORT=$2
}

# etcd_data DATA_DIR [WAL_DIR]
etcd_data() {
  DATA_DIR=$1
  WAL_DIR=${2-$DATA_DIR/member/wal}
}

# etcd_peer_tls CERTIFICATE KEY CA
# The files for connections to the peer port, and by default also to the client port.
etcd_peer_tls() {
  PEER_TLS=("$@")
  CLIENT_TLS=("$@")
}

# etcd_client_tls CERTIFICATE KEY CA
etcd_client_tls() {
  CLIENT_TLS=("$@")
}

# etcd_ca_fingerprint SHA256
etcd_ca_fingerprint() {
  CA_FINGERPRINT=$1
}

# etcd_service UNIT
# etcd is a systemd service on this host, not a static pod.
etcd_service() {
  SYSTEMD_SERVICE=$1
}

# etcd_tools DIRECTORY
# Where to find etcdctl and etcdutl if etcd is not running.
etcd_tools() {
  TOOLS_DIR=$1
}

etcd_without_loopback() {
  LISTENS_ON_LOOPBACK=no
}

host_without_kubelet() {
  HAS_KUBELET=no
}

# `move` replaces this host's own address in /etc/hosts.
updates_hosts_file() {
  UPDATES_HOSTS_FILE=yes
}

# stopped_manifests DIRECTORY
# Where a restore keeps the manifests of the static pods that must not run.
stopped_manifests() {
  STOPPED_MANIFESTS=$1
}

# api_server PORT CA
api_server() {
  API_PORT=$1
  API_CA=$2
}

# host_certificate CERTIFICATE [KEY CA CA_KEY]
# Without the last three arguments, the files are where kubeadm puts them.
host_certificate() {
  local certificate=$1

  CERTIFICATES+=("$certificate")
  KEY_OF[$certificate]=${2-${certificate%.crt}.key}
  CA_OF[$certificate]=${3-${certificate%/*}/ca.crt}
  CA_KEY_OF[$certificate]=${4-${certificate%/*}/ca.key}
}
