# shellcheck shell=bash
# The functions with which runbook.sh describes the hosts that are not members. They only set
# these variables.

MOVES_CLUSTER=no

# Every node. OLD_ADDRESS and NEW_ADDRESS have their addresses.
NODES=()
NODES_THAT_KEEP_OLD=()
OLD_API_ADDRESS='' NEW_API_ADDRESS=''

# The network of each worker, and of this one. A gateway is "-" if the default route stays.
declare -A NETWORK_OF=() SKIPPED_STEPS_OF=()
OLD_CIDR='' NEW_CIDR='' OLD_INTERFACE='' NEW_INTERFACE='' OLD_GATEWAY='' NEW_GATEWAY=''

# The address of the Service "kubernetes", and the label of the network plugin's pods.
SERVICE_ADDRESS='' PLUGIN_SELECTOR=''

WORKERS=()
declare -A MEMBER_OF=()

API_SERVERS=()
FIRST_API_SERVER_PHASES=()
declare -A API_ADDRESSES=() API_CERTIFICATE=() API_KEY=() API_ETCD_CA=()

RECOVERS=no
CUTS_OVER=no
declare -A EARLIER_ADDRESSES=()

whole_cluster() {
  MOVES_CLUSTER=yes
}

# cluster_worker NAME OLD_CIDR NEW_CIDR OLD_INTERFACE NEW_INTERFACE OLD_GATEWAY NEW_GATEWAY
cluster_worker() {
  local name=$1

  NODES+=("$name")
  WORKERS+=("$name")
  OLD_ADDRESS[$name]=${2%/*}
  NEW_ADDRESS[$name]=${3%/*}
  NETWORK_OF[$name]=${*:2}
}

# worker_skips NAME STEP...
worker_skips() {
  SKIPPED_STEPS_OF[$1]=" ${*:2} "
}

# old_address_stays NODE...
old_address_stays() {
  NODES_THAT_KEEP_OLD=("$@")
}

# api_address OLD NEW
api_address() {
  OLD_API_ADDRESS=$1
  NEW_API_ADDRESS=$2
}

# kubernetes_service ADDRESS
kubernetes_service() {
  SERVICE_ADDRESS=$1
}

# network_plugin SELECTOR
network_plugin() {
  PLUGIN_SELECTOR=$1
}

this_worker() {
  ROLE=worker
}

# member_network OLD_CIDR NEW_CIDR OLD_INTERFACE NEW_INTERFACE OLD_GATEWAY NEW_GATEWAY
# A worker has these values in its cluster_worker line.
member_network() {
  read -r OLD_CIDR NEW_CIDR OLD_INTERFACE NEW_INTERFACE OLD_GATEWAY NEW_GATEWAY <<<"$*"
}

# Follows whole_cluster.
recovery() {
  RECOVERS=yes
}

# Follows whole_cluster.
cutover() {
  CUTS_OVER=yes
}

# earlier_addresses NODE ADDRESS...
earlier_addresses() {
  EARLIER_ADDRESSES[$1]=${*:2}
}

# worker_node NAME MEMBER
worker_node() {
  ROLE=worker
  WORKERS+=("$1")
  MEMBER_OF[$1]=$2
}

# api_client NAME ADDRESS...
# A kube-apiserver, and the addresses from which it may connect to this member.
api_client() {
  API_SERVERS+=("$1")
  API_ADDRESSES[$1]=${*:2}
}

# external_api_server NAME ADDRESS CERTIFICATE KEY CA
# The three files are those with which it connects to etcd.
external_api_server() {
  ROLE=apiserver
  API_SERVERS+=("$1")
  API_ADDRESSES[$1]=$2
  API_CERTIFICATE[$1]=$3
  API_KEY[$1]=$4
  API_ETCD_CA[$1]=$5
}

# first_api_server_phases PHASE...
# These phases run once per cluster, on the first API server.
first_api_server_phases() {
  FIRST_API_SERVER_PHASES=("$@")
}
