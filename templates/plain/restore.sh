# ============================================================ the phases of restore: one database becomes the data of every member
# An etcd that ends by itself has written down all that it has acknowledged. So once every etcd has ended, the database with the highest
# revision holds every acknowledged write, whoever wrote until then. Clients can write again after the first `reopen`.
FILE=$STATE/snapshot.db
readonly ASIDE=$DATA/.etcd-renumber-$DIGEST STOPPED=$MANIFESTS.stopped PODS=(kube-controller-manager.yaml kube-scheduler.yaml kube-apiserver.yaml etcd.yaml)

need_ready() {
  need_this_host
  need 4 'where a majority of the hosts has its data, bash reconnect.sh on, on every host, loses nothing. Else: accept_loss: true in the mapping, and render again' has_quorum
  why='etcd does not run here, and there is no etcdctl'
  #: objects
  [[ $ORDER != *:cluster* || -n $(type -P kubectl) ]] || refuse 3 'kubectl is not on this host' 'install it, of the version of this cluster: the phase cluster needs it'
  need 3 "let it run: ip address add $OLD dev lo; systemctl restart kubelet. Where its data is lost, copy its tools to $STATE: RUNBOOK.md, The tools" test -x "$ETCDCTL"
  need 3 "copy it out of the image of etcd 3.6.5 or later to $STATE: RUNBOOK.md, The tools" can_restore
  need 3 'free disk space there' has_space
}
need_this_host() {
  need_reviewed_files
  #: !apiservers
  need 4 'let it name this host or the load balancer' calls_no_other_member
}
has_quorum() {
  why='etcd answers no read: it has no quorum, and what was acknowledged last may be lost'
  for endpoints in "$LOCAL" "$(for at in $(addresses_of_others); do printf 'https://%s:%s\n' "$(in_brackets "$at")" "$CLIENT_PORT"; done | paste -sd ,)"; do
    [[ $ACCEPT_LOSS == no ]] && ! ask_etcd get x >/dev/null 2>&1 || return 0
  done
  return 1
}
has_space() { # for the file, what is unpacked from it, and the first files of the log
  local folder size free needed
  needed=$(du -Lk "$DATA/member/snap/db" "$FILE" 2>/dev/null | sort -n | awk 'END { print 300 + int($1 / 340) }')
  for folder in "$DATA" "$STATE"; do
    read -r size free < <(df -Pk "$folder" /var/lib 2>/dev/null | awk 'NR == 2 { print int($2 / 1024), int($4 / 1024) }')
    why="$folder has $free MiB free of $size: $needed are needed, and 15 % must stay free, or kubelet evicts pods"
    ((free - needed > size * 15 / 100)) || return 1
  done
}
shows_new_address() { # the other members may be lost
  why="etcd of this host does not show a certificate with $NEW"
  [[ -z $(pids_of etcd) || -n $(as=$NEW members_at "$OLD") || -n $(members_at "$NEW") ]]
}

# quiesce, on every host: API and etcd stop, and stay so after a reboot. It ends with the line that says what this host holds.
quiesce() {
  local data
  if ! is_restored; then
    need_this_host
    need 3 'first: bash runbook.sh apply prepare' is_prepared_for "$NEW" "$HERE/manifests"
    need 3 "let it run for a moment: ip address add $OLD dev lo; systemctl restart kubelet. If it cannot, and another host has everything: mkdir -p $STOPPED; mv $MANIFESTS/etcd.yaml $STOPPED/" has_whole_data
    stop_control_plane
  fi
  data=$(compgen -G "$ASIDE/old-*" || echo "$DATA/member")/snap/db # where this host is restored already
  ! changes || printf 'snapshot %s %s\n' "$HOST" "$([[ -n $(revision_of "$data") ]] && echo "revision=$(revision_of "$data") sha256=$(sum_of "$data") file=$data" || echo none)"
}
has_whole_data() { # where kubelet is stopped, a run of this phase was killed
  kubelet_runs || return 0
  why='etcd does not run here: its database may lack what is in its log'
  [[ -n $(pids_of etcd) || ! -e $DATA/member/snap/db || -e $STOPPED/etcd.yaml ]]
}
undo_quiesce() {
  need_this_host
  need 4 'first, on every host: bash runbook.sh undo restore' is_not_restored
  need 4 'without data this etcd would found a new, empty cluster: leave it stopped' etcd_has_data
  need 3 "ip address add $OLD/PREFIX dev INTERFACE" has_address "$OLD"
  change_files "$NEW" "$OLD" "$BACKUP/manifests"
  start_pods "${PODS[@]}"
  wait_for 60 "kubelet runs, and etcd answers on $OLD" runs_on "$OLD"
}

# restore SHA256 [older], on every host that has its new address. The new data lies complete beside the old data; then each is renamed.
restore() {
  local sum=${words[2]-} old new flags=() # `words` are those of the command line
  old=$(compgen -G "$ASIDE/old-*" || true) sum=${sum:0:12}
  [[ -n $sum ]] || sum=${old##*-}
  new=$ASIDE/new-$sum
  need_this_host
  need 3 'first: bash runbook.sh apply quiesce' is_quiet
  need 3 "change it from $OLD to $NEW, in the network configuration, too" has_address "$NEW"
  need 3 'remove it first: etcd would call from it, and be cut off when it goes' has_no_address "$OLD"
  ! is_reconnected || refuse 3 'the old addresses still work, by reconnect.sh' 'bash reconnect.sh off'
  why="this host is restored from another file: $old"
  need 4 'first: bash runbook.sh undo restore' test "${old:-$ASIDE/old-$sum}" = "$ASIDE/old-$sum"
  if [[ -z $old && ! -e $new ]]; then
    [[ $(sum_of "$DATA/member/snap/db") != "${words[2]-}" ]] || FILE=$DATA/member/snap/db # this host has the best data
    need 3 "copy the file of the line with the highest revision there: bash runbook.sh apply restore SHA256" is_file "${words[2]-}"
    need 4 "take the file of the host with the highest revision. Where an older state is wanted: bash runbook.sh apply restore SHA256 older" is_not_older
    need 3 'free disk space there' has_space
    step 'Unpack the file beside the data. The sum in the token keeps out a host that was restored from another file'
    [[ $BUMP == 0 || $("$(tool)" snapshot restore --help 2>&1) != *--bump-revision* ]] || flags=("--bump-revision=$BUMP" --mark-compacted)
    [[ $(($(stat -Lc %s "$FILE" 2>/dev/null || echo 1) % 512)) != 0 ]] || flags+=(--skip-hash-check) # a database as it was on a disk has no sum at its end
    run rm -rf "$ASIDE/part"
    run install -d -m 0700 "$ASIDE"
    run "$(tool)" snapshot restore "$FILE" --name="$HOST" --data-dir="$ASIDE/part" "--initial-cluster-token=$CHANGE-$DIGEST-$sum" \
      "--initial-advertise-peer-urls=https://$(in_brackets "$NEW"):$PEER_PORT" "--initial-cluster=$(new_urls "$PEER_PORT")" ${flags[@]+"${flags[@]}"}
    run chown -R --reference="$DATA" "$ASIDE/part/member"
    run mv -T "$ASIDE/part/member" "$new"
  fi
  change_files "$OLD" "$NEW" "$HERE/manifests"
  exchange_data "$ASIDE/old-$sum" "$new"
  start_pods etcd.yaml
  wait_for 60 "kubelet runs, and etcd answers on $NEW" answers
}
undo_restore() { # keeps the restored data for the next `restore`: a member that comes back with less than it has acknowledged ends at once
  local old
  need_this_host
  need 4 'clients write again, and that would be lost: go on' no_api_is_open
  old=$(compgen -G "$ASIDE/old-*" || true)
  stop_control_plane
  [[ -z $old ]] || exchange_data "$ASIDE/new-${old##*-}" "$old"
}

# reopen, on one host after another. From the first one on clients write, and there is no way back.
reopen() {
  local gone key
  need_this_host
  need 3 'carry out restore on every host' members_are_well all
  # In a snapshot the endpoints of old addresses have lost their leases, and pods would be sent there for ever.
  for gone in $(old_addresses); do
    key=$(ask_etcd get --keys-only "/registry/masterleases/$gone") || [[ $MODE != apply ]]
    [[ -z $key ]] || run timeout 10 "$ETCDCTL" --endpoints="$LOCAL" "${TLS[@]}" del "/registry/masterleases/$gone"
  done
  gone=$OLD
  [[ $OLD != "$NEW" ]] || gone=$(old_addresses | sed -n 1p) # a host that keeps its address
  start_pods "${PODS[@]}"
  wait_for 150 "every member is healthy, and Kubernetes works on $NEW" all_is_well "$NEW" "$gone" # who led before is replaced after 15 s
  #: !apiservers {
  [[ $OLD == "$NEW" ]] || wait_for 60 "the Node does not report $OLD" node_left "$OLD"
  if [[ $OLD != "$NEW" ]] && pods_report "$OLD"; then
    step 'Restart kubelet: a pod of the host keeps the address that the Node had when kubelet first saw the pod'
    run systemctl restart kubelet
  fi
  #: }
  bash "$HERE/check.sh" ticket 9>&-
}

# ============================================================ what these phases share
# members_are_well -- each one reads with quorum, can call this host, and there is no alarm. All were made anew with the same new addresses.
members_are_well() {
  local at
  endpoints=$(new_urls "$CLIENT_PORT" | sed -E 's/(^|,)[^=]*=/\1/g')
  why=$(ask_etcd endpoint health 2>&1) || return 1
  list=$(ask_etcd alarm list 2>&1) why="etcd has an alarm: $list"
  [[ -z $list ]] || return 1
  answering=$(printf '%s\n' "${members[@]}" | awk -v host="$HOST" '$1 != host { print $3 }')
  why="no connection from: $(for at in $answering; do [[ -n $(ss -Htn state established "sport = :$PEER_PORT and dst $(in_brackets "$at")") ]] || printf '%s ' "$at"; done)"
  [[ $why == *': ' ]]
}
stop_control_plane() {
  local name
  [[ -n $(pids_of etcd kube-apiserver kube-controller kube-scheduler) || -e $MANIFESTS/etcd.yaml ]] || ! kubelet_runs || return 0
  step 'Stop kubelet, so that nothing is started again; the API before its etcd; and hide their manifests, also from the next boot'
  run systemctl stop kubelet
  end_processes 5 kube-controller kube-scheduler
  end_processes 3 kube-apiserver
  end_processes 60 etcd
  [[ -d $STOPPED ]] || run install -d "$STOPPED"
  for name in "${PODS[@]}"; do [[ ! -e $MANIFESTS/$name ]] || run mv "$MANIFESTS/$name" "$STOPPED/"; done
  run sync "$MANIFESTS"
  run systemctl start kubelet
}
start_pods() { # FILE...
  local name shown=''
  for name; do
    [[ -e $STOPPED/$name ]] || continue
    [[ -n $shown ]] || run systemctl stop kubelet # one that is stopped was left so by a run that was killed
    shown=yes
    run mv "$STOPPED/$name" "$MANIFESTS/"
  done
  [[ -n $shown ]] || ! kubelet_runs || return 0
  run systemctl daemon-reload
  run systemctl start kubelet
}
change_files() { # FROM TO MANIFESTS
  local from=$1 to=$2 manifests=$3 file
  draft_files
  for file in "${PODS[@]}"; do [[ ! -e $3/$file ]] || draft "$STOPPED/$file" cat "$3/$file"; done
  put_drafts_in_place
}
exchange_data() { # ASIDE FROM: what is in use goes to ASIDE, and FROM comes into use. Killed in between, the same call goes on.
  [[ -e $2 ]] || return 0
  [[ -e $1 || -e $DATA/member ]] || run install -d -m 0700 "$1" # a host that has lost its data
  [[ -e $1 ]] || run mv -T "$DATA/member" "$1"
  run mv -T "$2" "$DATA/member"
}
is_restored() { [[ -n $(compgen -G "$ASIDE/old-*") ]]; }
is_not_restored() { why="this host is restored: its old data is in $ASIDE" && ! is_restored; }
is_quiet() { why='etcd or the API of this host is not stopped' && { is_restored || [[ -z $(pids_of etcd kube-apiserver) && -e $STOPPED/etcd.yaml ]]; }; }
is_file() { why="$FILE is missing, or its sha256 is not '$1'" && [[ -s $FILE && $(sum_of "$FILE") == "$1" ]]; }
answers() { why='etcd of this host does not answer: crictl ps -a; crictl logs ID' && [[ -n $(members_at "$NEW") ]] && kubelet_runs; } # without a quorum, too
is_not_older() {
  local here given
  here=$(revision_of "$DATA/member/snap/db") given=$(revision_of "$FILE")
  why="$FILE holds revision ${given:-?}, and this host has ${here:-none}"
  [[ ${given:-x} =~ ^[0-9]+$ && (${words[3]-} == older || $given -ge ${here:-0}) ]]
}
#: apiservers
no_api_is_open() { why='reopen was carried out here' && ! grep -qs '"event":"begin","verb":"apply","phase":"reopen"' "$STATE/journal.jsonl"; }
#: !apiservers {
no_api_is_open() {
  local at
  why="the API answers: $(for at in "$NEW" $(addresses_of_others); do [[ -z $(api "$at" /readyz) ]] || printf '%s ' "$at"; done)"
  [[ $why == *': ' && ! -e $MANIFESTS/kube-apiserver.yaml ]]
}
#: }
tool() { compgen -G "$STATE/etcdutl" || compgen -G "${ETCDCTL%ctl}utl" || echo "$ETCDCTL"; }
can_restore() { why="etcdutl is missing, and $ETCDCTL cannot restore: images before etcd 3.6.5 lack it" && [[ $("$(tool)" snapshot restore --help 2>&1) == *--data-dir* ]]; }
revision_of() { "$(tool)" snapshot status "$1" -w fields 2>/dev/null | sed -nE 's/^"Revision" : ([0-9]+)$/\1/p'; }
sum_of() { sha256sum "$1" 2>/dev/null | cut -d ' ' -f 1; }
new_urls() { printf '%s\n' "${members[@]}" | while read -r name _ new; do printf '%s=https://%s:%s\n' "$name" "$(in_brackets "$new")" "$1"; done | paste -sd ,; }
