# shellcheck shell=bash
# The health of the etcd cluster, and the address that it has registered for this host.

# The results of the latest health check: the member list, the addresses on which the other
# members answered, and the client URLs of all members that answered.
member_list=''
healthy_peers=''
healthy_endpoints=''

# The address from which member_list was read, and the errors of those that were tried before it.
member_list_source='' member_list_errors=''

# members_at ADDRESS [EXPECTED_IP]
# Prints the member list of the etcd at this address as lines of "ID PEER_URL NAME", or nothing
# if it does not answer. The peer port answers without quorum too. An answer also proves that the
# member accepts this host's certificate and source address.
members_at() {
  local address=$1 expected_ip=${2-}
  local json

  json=$(https_get "$address" "$PEER_PORT" /members "${PEER_TLS[@]}" "$expected_ip") || return 0
  parse_member_list "$json"
}

# parse_member_list JSON
# A learner, or a member that has never started, gets a name that no plan can contain.
parse_member_list() {
  local json=$1
  # Matches: "id":42,"peerURLs":["https://192.0.2.1:2380"],"name":"master1"
  local voting_member='"id":([0-9]+),"peerURLs":\["([^ ]*)"\],"name":"([^"]+)"'
  local entry

  while read -r entry; do
    if [[ $entry =~ $voting_member ]]; then
      printf '%s %s %s\n' "${BASH_REMATCH[@]:1}"
    else
      printf '0 - (learner or unstarted: %s)\n' "$entry"
    fi
  done <<<"${json//'},{'/$'\n'}"
}

# Sets member_list from the first member that answers. Members that answered before come first,
# because an etcd that has just started still lists the addresses that it knew earlier.
read_member_list() {
  member_list_errors=''
  # shellcheck disable=SC2046,SC2086 # One address per word.
  if read_member_list_from $healthy_peers ||
    read_member_list_from $(own_addresses) $(addresses_of_other_members); then
    return 0
  fi
  problem no-member-answers "no etcd member answers on port $PEER_PORT$member_list_errors"
  return 1
}

# read_member_list_from [ADDRESS...]
read_member_list_from() {
  local address error

  for address in "$@"; do
    member_list=$(members_at "$address")
    if [[ -n $member_list ]]; then
      member_list_source=$address
      return 0
    fi
    error=$(request_error)
    if [[ $member_list_errors != *"$error"* ]]; then
      member_list_errors+=$error
    fi
  done
  return 1
}

peer_url() {
  printf 'https://%s:%s\n' "$(url_host "$1")" "$PEER_PORT"
}

# is_registered NAME ADDRESS
is_registered() {
  local name=$1 address=$2
  local without_brackets=${member_list//[][]/}

  [[ $without_brackets$'\n' == *" https://$address:$PEER_PORT $name"$'\n'* ]]
}

# registered_address NAME
# Prints the member's new or old address, whichever member_list has. Otherwise prints nothing.
registered_address() {
  local name=$1

  if is_registered "$name" "${NEW_ADDRESS[$name]}"; then
    printf '%s\n' "${NEW_ADDRESS[$name]}"
  elif is_registered "$name" "${OLD_ADDRESS[$name]}"; then
    printf '%s\n' "${OLD_ADDRESS[$name]}"
  fi
}

# member_id NAME
# Prints the decimal ID from member_list. The names are compared as text, even 01 and 1.
member_id() {
  awk -v name="$1" '$3 == name "" { print $1 }' <<<"$member_list"
}

# is_majority COUNT
is_majority() {
  ((2 * $1 > ${#MEMBERS[@]}))
}

# Succeeds if the cluster can have quorum now: this etcd is running, or it is not needed for that.
quorum_is_possible() {
  is_majority $((${#active_members[@]} - 1)) || is_running etcd
}

# ------------------------------------------------------------------------------------ health check

# members_are_healthy all|others
# Each member must be registered on its old or new address, answer there with the same member
# list, and be connected to this host's etcd. The cluster must have quorum and no alarm.
#
# "etcdctl endpoint health" alone is not enough: it passes a member that no peer can connect to.
members_are_healthy() {
  local scope=$1
  local name

  if [[ $scope == others ]] && ((${#active_members[@]} == 1)); then
    return 0
  fi
  read_member_list || return 1
  has_only_planned_members || return 1

  healthy_peers=''
  healthy_endpoints=''
  for name in "${active_members[@]}"; do
    is_registered_as_planned "$name" || return 1
    if [[ $name != "$HOST" || $scope == all ]]; then
      member_is_healthy "$name" "$member_list_source" || return 1
    fi
  done
  # An undo must also work if nobody can connect to this host's new address.
  if [[ $VERB:$scope != undo:others ]] && ((${#active_members[@]} > 1)); then
    members_are_connected "${active_members[@]}" || return 1
  fi

  # A phase that was killed while etcd was down must be able to continue in a small cluster.
  if quorum_is_possible; then
    has_quorum_and_no_alarm
  fi
}

# A member that never started still counts towards the majority.
has_only_planned_members() {
  local name

  while read -r _ _ name; do
    if ! contains_word "$name" "${MEMBERS[@]}"; then
      problem unplanned-member "etcd has a member that is not in the plan: $name"
      return 1
    fi
  done <<<"$member_list"
}

is_registered_as_planned() {
  local name=$1

  if ! is_registered "$name" "${OLD_ADDRESS[$name]}" &&
    ! is_registered "$name" "${NEW_ADDRESS[$name]}"; then
    problem unplanned-address "$name is registered neither on ${OLD_ADDRESS[$name]} nor on" \
      "${NEW_ADDRESS[$name]}: $(grep -F " $name" <<<"$member_list")"
    return 1
  fi
}

# member_is_healthy NAME [SOURCE]
# Adds the member to healthy_endpoints and healthy_peers. SOURCE is the address from which
# member_list has just been read, so it needs no second query.
member_is_healthy() {
  local name=$1 source=${2-none}
  local its_list=$member_list
  local address

  address=$(registered_address "$name")
  if [[ $address != "$source" ]]; then
    its_list=$(members_at "$address")
  fi
  if [[ -z $its_list ]]; then
    problem member-unreachable "$name does not answer on $address, port $PEER_PORT$(request_error)"
    return 1
  fi
  if [[ $its_list != "$member_list" ]]; then
    problem member-list-differs "$name has a different member list than the others"
    return 1
  fi

  healthy_endpoints+=${healthy_endpoints:+,}https://$(url_host "$address"):$CLIENT_PORT
  if [[ $name != "$HOST" ]]; then
    healthy_peers+="$address "
  fi
}

# members_are_connected NAME...
members_are_connected() {
  local own listeners name

  own=$(registered_address "$HOST")
  if ! listeners=$(listeners_on "$PEER_PORT"); then
    ss_has_failed
    return 1
  fi
  # In the middle of a move, etcd does not listen on its registered address, so nobody can connect.
  if ! accepts_peers_on "${own:-$OLD}" "$listeners"; then
    return 0
  fi

  for name in "$@"; do
    if [[ $name != "$HOST" && -z $(connections_from_member "$name") ]]; then
      problem member-not-connected "$name has no connection to etcd on this host"
      return 1
    fi
  done
}

# accepts_peers_on ADDRESS LISTENERS
accepts_peers_on() {
  local address=$1 listeners=$2

  if has_wildcard "$listeners"; then
    has_address "$address"
  else
    [[ $'\n'$listeners == *$'\n'"$(url_host "$address"):"* ]]
  fi
}

# connections_from_member NAME
connections_from_member() {
  local old new

  old=$(url_host "${OLD_ADDRESS[$1]}")
  new=$(url_host "${NEW_ADDRESS[$1]}")
  connections "sport = :$PEER_PORT and ( dst $old or dst $new )"
}

# Up to Kubernetes 1.24, the liveness probe kills an etcd with an alarm again and again.
has_quorum_and_no_alarm() {
  local output

  if ! output=$(query_etcd "$healthy_endpoints" endpoint health 2>&1); then
    problem etcd-unhealthy "etcdctl endpoint health has failed: ${output//$'\n'/; }"
    return 1
  fi
  if ! output=$(query_etcd "$healthy_endpoints" alarm list 2>&1); then
    problem not-checked "etcdctl alarm list has failed: ${output//$'\n'/; }"
    return 1
  fi
  if [[ -n $output ]]; then
    problem etcd-alarm "etcd has an alarm: ${output//$'\n'/; }"
    return 1
  fi
}

require_all_members_healthy() {
  if ! with_retries members_are_healthy all; then
    refuse_for_unhealthy_member
  fi
}

require_other_members_healthy() {
  if ! other_members_are_steadily_healthy; then
    refuse_for_unhealthy_member
  fi
}

# This host's etcd is about to stop, so a member that fails now and then is not good enough.
other_members_are_steadily_healthy() {
  if is_changing && ((${#active_members[@]} > 1)); then
    passes_steadily members_are_healthy others
  else
    with_retries members_are_healthy others
  fi
}

refuse_for_unhealthy_member() {
  local name

  hint 'Repair that member first. "bash check.sh" shows all members.' \
    'If a member is permanently lost, add: --without NAME'
  for name in "${active_members[@]}"; do
    if has_lost_old_address "$name"; then
      hint_to_reconnect "$name"
      break
    fi
  done
  if is_cut_off_on_new_address; then
    hint "No other member can be reached from $NEW. Check the default route of this host, and" \
      'the routes and firewalls between the old and the new network. If the two networks cannot' \
      "be connected, change the address back to $OLD and run: bash runbook.sh undo leave"
  fi
  refuse 3
}

# With "addresses: replace", the path from the new address cannot be tested before the change.
is_cut_off_on_new_address() {
  local address

  if ! has_own_phase leave || ((${#active_members[@]} == 1)); then
    return 1
  fi
  if has_address "$OLD" || ! has_address "$NEW"; then
    return 1
  fi
  for address in $(addresses_of_other_members); do
    if host_responds "$address"; then
      return 1
    fi
  done
}

# has_lost_old_address NAME
# Succeeds if a member that still needs its old address can be reached only on the new one.
has_lost_old_address() {
  local name=$1
  local old=${OLD_ADDRESS[$name]} new=${NEW_ADDRESS[$name]}

  if [[ $old == "$new" ]] || is_registered "$name" "$new"; then
    return 1
  fi
  ! host_responds "$old" && host_responds "$new"
}

host_responds() {
  contains_word "$(port_state "$1" "$PEER_PORT")" open refused
}

wait_for_healthy_members() {
  wait_for 60 'all members are healthy' members_are_healthy all
}

# A cluster of one or two members always loses quorum, and RUNBOOK.md states that. The operator
# must accept the outage only if --without has caused it.
require_quorum_without_this_host() {
  local remaining=$((${#active_members[@]} - 1))

  if ((${#active_members[@]} == ${#MEMBERS[@]})) || is_majority "$remaining"; then
    return 0
  fi
  if [[ $accept_outage != yes ]]; then
    problem quorum-would-be-lost "without this etcd, $remaining of ${#MEMBERS[@]} members are" \
      'left. Nothing can be written until it is back'
    hint 'To accept that, add: --accept-outage'
    refuse 3
  fi
}

require_all_members_moved() {
  require 3 all_members_have_moved
}

all_members_have_moved() {
  local name
  local waiting=''

  read_member_list || return 1
  for name in "${active_members[@]}"; do
    if ! is_registered "$name" "${NEW_ADDRESS[$name]}"; then
      waiting+=" $name"
    fi
  done
  if [[ -n $waiting ]]; then
    problem members-not-moved "these members are not registered on their new address:$waiting"
    hint 'Complete the steps of those members first.'
    return 1
  fi
}

# ------------------------------------------------------------------------------------ registration

# register_peer_address ADDRESS
# Peers connect only to the registered address. A member that restarts on another one looks
# healthy, because it can connect to them, but they cannot connect to it.
#
# If the cluster has no quorum without this etcd and it is down, this does nothing. The phase
# calls it again after etcd has started.
register_peer_address() {
  local address=$1
  local id

  read_member_list || true
  if is_registered "$HOST" "$address" || ! quorum_is_possible; then
    return 0
  fi

  id=$(member_id "$HOST")
  if [[ -z $id ]]; then
    problem no-member-answers "the member ID of $HOST could not be read from any member:" \
      "${member_list:-$problem_text}"
    refuse 1
    return 0
  fi
  heading "Register $address as the peer address of $HOST"
  run_etcdctl 10 "${healthy_endpoints:-$(local_endpoint)}" \
    member update "$(printf %x "$id")" --peer-urls="$(peer_url "$address")"
}
