# shellcheck shell=bash
# A move of the whole cluster: its nodes, and the addresses that change.
#
# Many functions take a DIRECTION. It is "new" in a phase and "old" in its undo.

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

# Follows the etcd_member lines.
whole_cluster() {
  MOVES_CLUSTER=yes
  NODES=("${MEMBERS[@]}")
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

# Takes the addresses and the steps of this worker from the table.
load_worker_row() {
  local step
  local -a own_steps=()

  OLD=${OLD_ADDRESS[$HOST]}
  NEW=${NEW_ADDRESS[$HOST]}
  read -r OLD_CIDR NEW_CIDR OLD_INTERFACE NEW_INTERFACE OLD_GATEWAY NEW_GATEWAY \
    <<<"${NETWORK_OF[$HOST]}"
  for step in "${STEPS[@]}"; do
    if [[ ${SKIPPED_STEPS_OF[$HOST]-} != *" ${step#*:} "* ]]; then
      own_steps+=("$step")
    fi
  done
  STEPS=("${own_steps[@]}")
}

# A worker of another cluster can have the same name, but hardly the same address too.
require_reviewed_node() {
  require_intact_folder
  if ! has_address "$OLD" && ! has_address "$NEW"; then
    problem wrong-host "this host has neither $OLD nor $NEW"
    hint "Run this on $HOST of $CLUSTER."
    refuse 4
  fi
}

# require_completed_if_planned PHASE
require_completed_if_planned() {
  if has_own_phase "$1"; then
    require_completed "$1"
  fi
}

# require_undone PHASE...
require_undone() {
  local phase

  for phase in "$@"; do
    if is_applied "$phase"; then
      problem later-phase-applied "the phase $phase has been applied on this host"
      hint "First run: bash runbook.sh undo $phase"
      refuse 3
    fi
  done
}

# A switch that was killed halfway is not complete, but it must be undone too.
is_applied() {
  local phase=$1

  if [[ $phase == switch ]]; then
    [[ $(remembered switched old) != old ]]
  else
    [[ $completed_before == *" $phase "* ]]
  fi
}

# --------------------------------------------------------------------------------------- addresses

# address_pairs DIRECTION
# Prints "FROM TO" for each node that moves, and for the API's address.
address_pairs() {
  local direction=$1
  local name

  for name in "${NODES[@]}"; do
    print_pair "$direction" "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
  done
  print_pair "$direction" "$OLD_API_ADDRESS" "$NEW_API_ADDRESS"
}

# print_pair DIRECTION OLD NEW
print_pair() {
  local direction=$1 old=$2 new=$3

  if [[ $old == "$new" ]]; then
    return 0
  elif [[ $direction == new ]]; then
    printf '%s %s\n' "$old" "$new"
  else
    printf '%s %s\n' "$new" "$old"
  fi
}

# addresses_left DIRECTION
# Prints the addresses that nothing should use once all nodes have switched in this direction.
addresses_left() {
  if [[ $RECOVERS == yes ]]; then
    departed_addresses
  else
    address_pairs "$1" | cut -d ' ' -f 1
  fi
}

# Prints the old addresses that stop working in this change.
departing_addresses() {
  local name

  if [[ $RECOVERS == yes ]]; then
    departed_addresses
    return
  fi
  for name in "${NODES[@]}"; do
    if ! contains_word "$name" ${NODES_THAT_KEEP_OLD[@]+"${NODES_THAT_KEEP_OLD[@]}"}; then
      print_pair new "${OLD_ADDRESS[$name]}" "${NEW_ADDRESS[$name]}"
    fi
  done | cut -d ' ' -f 1
  if [[ -n $OLD_API_ADDRESS ]]; then
    printf '%s\n' "$OLD_API_ADDRESS"
  fi
}

# switched_address DIRECTION ADDRESS
# Prints the address that replaces this one, or the same one if it does not move.
switched_address() {
  local direction=$1 address=$2

  address_pairs "$direction" |
    awk -v address="$address" '$1 == address { found = $2 } END { print found ? found : address }'
}

# replace_addresses DIRECTION FILE
# Prints the file with every address that moves replaced. Comments are treated like other text.
replace_addresses() {
  local direction=$1 file=$2

  # shellcheck disable=SC2046 # One address per word.
  sed -E -f <(whole_address_script $(address_pairs "$direction")) "$file"
}

# whole_address_script [FROM TO]...
# Prints a sed script. It finds 192.0.2.1 in 192.0.2.1:6443, but not in 192.0.2.10.
whole_address_script() {
  local longer

  while (($# > 0)); do
    # Characters that would make it part of a longer address or name, as in ip-192.0.2.1.nip.io.
    # A colon counts only for IPv6. A single slash before it would make it part of a path.
    longer="${1//[^:]/}0-9a-z_.%-"
    # Twice, because one space between two equal addresses can be part of only one match.
    for _ in 1 2; do
      printf 's#(^|//|[^/%s])%s([^%s]|$)#\\1%s\\2#gI\n' "$longer" "${1//./[.]}" "$longer" "$2"
    done
    shift 2
  done
}

# The workers' runbook has the steps for a new address even if only some of them get one.
this_node_stays() {
  [[ $OLD == "$NEW" ]]
}

# keepalived or kube-vip can put a VIP on this host at any time.
may_hold_vip() {
  is_running keepalived kube-vip
}

# ------------------------------------------------------------------------------------------- notes

# remember NAME VALUE
# Keeps a word for later runs of this change, in the state directory.
remember() {
  if is_changing; then
    printf '%s\n' "$2" >"$STATE/$1.note"
  fi
}

# remembered NAME DEFAULT
remembered() {
  cat "$STATE/$1.note" 2>/dev/null || printf '%s\n' "$2"
}
