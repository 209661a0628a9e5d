# --- Preconditions ---

# A host with etcd files is not a worker. If it has no member's address, MEMBERS is wrong.
require_worker() {
  local listing address
  local addresses=''

  if [[ ! -e /etc/kubernetes/manifests/etcd.yaml && ! -d /var/lib/etcd/member ]]; then
    return 0
  fi
  listing=$(query ip "-$FAMILY" -o address show scope global) || exit
  while read -r _ _ _ address _; do
    addresses+=" $address"
  done <<<"$listing"
  fail 3 unknown-host "This host has etcd files, but none of its addresses is listed:$addresses" \
    'Correct MEMBERS at the top of this script.'
}

# require_no_foreign_address OWN_NAME
# Connections to an address of this host cannot be redirected to another member.
require_no_foreign_address() {
  local own_name=$1
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if [[ $name != "$own_name" ]] && has_address "$old"; then
      fail 3 address-conflict "This host has $old, which is the old address of $name." \
        'Use "etcd-renumber recover", or give this host a different address first.' \
        "If an incorrect MEMBERS list left it on lo: ip address del $old/$PREFIX_LENGTH dev lo"
    fi
  done
}

# require_current_address_listed OLD NEW
# After a second change of address, the host has OLD only because an earlier "on" has added it.
require_current_address_listed() {
  local old=$1 new=$2

  if [[ $old == "$new" ]] && has_address_marker "$old"; then
    fail 3 address-changed-again \
      "This host has $old from an earlier \"on\", but no longer has its new address." \
      'Write its current address as NEW into MEMBERS, on every host. Then run "on" again.' \
      'If it has its old address back, run: bash reconnect.sh off'
  fi
}

# require_moved_member OLD NEW MOVES
require_moved_member() {
  local old=$1 new=$2 moves=$3

  if [[ -z $moves && $old == "$new" ]]; then
    fail 3 no-member-moved 'No member was found on a new address.' \
      'Check whether OLD and NEW are swapped in MEMBERS at the top of this script.'
  fi
}

# require_majority OWN_NAME OTHERS
require_majority() {
  local own_name=$1 others=$2
  local reachable

  reachable=$(count_responses "$others" etcd host)
  if [[ -n $own_name ]]; then
    reachable=$((reachable + 1))
  fi
  if ! is_majority "$reachable"; then
    fail 3 no-majority \
      "Only $reachable of ${#MEMBERS[@]} members are reachable on port $PEER_PORT or $API_PORT." \
      'etcd needs more than half of its members. Start the other hosts and check the firewalls.'
  fi
}

# require_lost_address OLD NEW OTHERS
# NAT and a kubelet restart cannot repair a cluster that still has all its old addresses.
require_lost_address() {
  local old=$1 new=$2 others=$3
  local name from to response state
  local found_both=no undecided=''

  if [[ $old != "$new" ]]; then
    if ! has_address "$old"; then
      return 0
    fi
    found_both=yes
  fi

  while read -r name from to response; do
    if [[ $from == "$to" || $response == none ]]; then
      continue
    fi
    state=$(old_address_state "$from" "$to" "$response") || exit
    case $state in
      lost) return 0 ;;
      kept) found_both=yes ;;
      unknown) undecided+=" $name" ;;
    esac
  done < <(lines_of "$others")

  # A host with both addresses indicates a rolling change. Without that sign, an inconclusive
  # check must not block the recovery of a cluster.
  if [[ -n $undecided && $found_both == no ]]; then
    warn not-checked "Could not determine whether these members lost their old address:$undecided"
    return 0
  fi
  fail 3 no-address-lost 'Found no member that has lost its old address.' \
    'If a member is unhealthy, check its etcd log. This script cannot repair it.' \
    'If a host has lost its old address, start that host and run "on" there first.'
}

# is_majority COUNT
is_majority() {
  local count=$1

  ((2 * count > ${#MEMBERS[@]}))
}
