# ============================================================ the members
members=("${MEMBERS[@]}") # without those that --without leaves out
# By the last look: the members as they are recorded; where others answered, who know more than an etcd that has just started; for etcdctl.
list='' answering='' endpoints=''
ask_etcd() { timeout 15 "$ETCDCTL" --endpoints="$endpoints" "${TLS[@]}" "$@" 9>&-; }

is_recorded() { [[ $list == *"\"peerURLs\":[\"https://$(in_brackets "$2"):$PEER_PORT\"],\"name\":\"$1\"}"* ]]; }
addresses_of_others() { printf '%s\n' "${members[@]}" | awk -v host="$HOST" '$1 != host { print $2; if ($3 != $2) print $3 }'; }
old_addresses() { printf '%s\n' "${MEMBERS[@]}" | awk '$2 != $3 { print $2 }'; }
others_are_majority() { ((2 * (${#members[@]} - 1) > ${#MEMBERS[@]})); }
others_keep_quorum() {
  why="without this etcd $((${#members[@]} - 1)) of ${#MEMBERS[@]} members are left: nothing can be written until it is back"
  [[ ${#members[@]} == "${#MEMBERS[@]}" || ${accept_outage-} == yes ]] || others_are_majority
}

read_list() { # from whoever answers first.
  local at
  for at in $answering "$OLD" "$NEW" $(addresses_of_others); do
    [[ $at != "$OLD" && $at != "$NEW" ]] || has_address "$at" || continue
    list=$(members_at "$at")
    [[ -z $list ]] || return 0
  done
  why="no member answers on port $PEER_PORT. If hosts have lost their old addresses: bash reconnect.sh on, on each of them"
  return 1
}

# members_are_well all|others -- the gate: each member is recorded on its old or new address, answers there with the same list, has a
# connection to this one, and reads with quorum; nobody is a learner, and there is no alarm. `endpoint health` alone would pass a member
# that no other one can call.
members_are_well() {
  local entry name old new at own=$OLD
  [[ $1 == all || ${#members[@]} -gt 1 ]] || return 0
  read_list || return 1
  ! is_recorded "$HOST" "$NEW" || own=$NEW
  answering='' endpoints=''
  why="a member is in no plan, was never started, or is a learner: $(grep -vE "\],\"name\":\"($(printf '%s|' "${MEMBERS[@]%% *}"))\"" <<<"$list")"
  [[ $why == *': ' ]] || return 1 # nobody is named after the colon
  for entry in "${members[@]}"; do
    read -r name old new <<<"$entry"
    at=$new
    is_recorded "$name" "$new" || at=$old
    why="$name is recorded neither on $old nor on $new: $(grep "\"$name\"" <<<"$list")"
    is_recorded "$name" "$at" || return 1
    [[ $name != "$HOST" || $1 == all ]] || continue
    why="$name does not answer on $at, port $PEER_PORT, where it is recorded, or has another list of members"
    [[ $(members_at "$at") == "$list" ]] || return 1
    endpoints+=${endpoints:+,}https://$(in_brackets "$at"):$CLIENT_PORT
    [[ $name != "$HOST" ]] || continue
    answering+="$at "
    why="$name has no connection to etcd of this host: it cannot call it"
    [[ -z $(ss -Hltn "sport = :$PEER_PORT and src $(in_brackets "$own")") || -n $(ss -Htn state established "sport = :$PEER_PORT and ( dst $(in_brackets "$old") or dst $(in_brackets "$new") )") ]] || return 1
  done
  [[ -n $(pids_of etcd) ]] || others_are_majority || return 0 # without this etcd nobody can read
  why=$(ask_etcd endpoint health 2>&1) || return 1
  why="etcd has an alarm: $(ask_etcd alarm list 2>&1)" # probes of Kubernetes up to 1.24 kill such an etcd again and again
  [[ $why == *': ' ]]
}
all_have_moved() {
  local name new
  read_list || return 1
  why="not recorded on the new address: $(printf '%s\n' "${members[@]}" | while read -r name _ new; do is_recorded "$name" "$new" || printf '%s ' "$name"; done)"
  [[ $why == *': ' ]]
}

record_address() { # ADDRESS: where the others cannot write without this etcd and it is down, move calls this again once it is back.
  local id
  read_list || true # a cluster of one whose etcd is down
  ! is_recorded "$HOST" "$1" || return 0
  [[ -n $(pids_of etcd) ]] || others_are_majority || return 0
  id=$(sed -nE "s/^\{\"id\":([0-9]+),.*\"name\":\"$HOST\"\}\$/\1/p" <<<"$list")
  run timeout 10 "$ETCDCTL" --endpoints="${endpoints:-$LOCAL}" "${TLS[@]}" member update "$(printf %x "$id")" --peer-urls="https://$(in_brackets "$1"):$PEER_PORT"
}
go_back() { # FROM TO: etcd of this host was not stopped.
  local reason=$why
  remove_drafts
  #: !no_kubelet
  run systemctl start kubelet
  [[ -n $(members_at "$2") ]] || { record_address "$1" && undo_routes "$1" "$2"; } # else it was on TO before, and stays there
  stop 5 "$reason. This phase was undone" 'repair that member; if somebody moves another host just now, one after the other'
}
