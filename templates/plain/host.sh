# ============================================================ this host
need_reviewed_files() {
  need 4 "copy hosts/$HOST again, as it was reviewed" folder_is_whole
  need 4 "if this is $HOST, find out who changed it; then fetch the facts again, render and review" files_are_reviewed
}
need_reviewed_host() {
  need_reviewed_files
  need 4 'without data this etcd would found a new, empty cluster' etcd_has_data
  #: !apiservers
  need 4 'let it name this host or the load balancer. Where all hosts call one member: endpoint: NAME in the mapping' calls_no_other_member
  #: hosts_file
  need 4 'remove one of them' has_one_name
}
# is_reconnected -- the old addresses work over the new ones: reconnect.sh is on.
is_reconnected() { [[ -n $(ip "-$FAMILY" route show proto 148) || "$(nft list tables 2>&1) $("ip${FAMILY#4}tables" -w -t nat -S 2>&1)" =~ etcd_renumber([^_]|$) ]]; }
old_on_lo() { ! is_reconnected || ip -o address show dev lo to "$OLD"; } # else it is the host's own, as with BGP
folder_is_whole() { why=$(cd "$HERE" && sha256sum --quiet --check SHA256SUMS 2>&1); }
# files_are_reviewed -- each manifest has the reviewed bytes or the new ones, and nothing else lies beside it: kubelet runs every file of
# that folder, copies too. The sum of etcd.yaml also tells that this is the right host.
files_are_reviewed() {
  local entry file
  for entry in "${REVIEWED[@]}"; do
    file=${entry#*  }
    #: restore
    [[ -e $file ]] || file=$STOPPED/${file##*/} entry=${entry/"$MANIFESTS"/"$STOPPED"}
    why="$file is neither as it was reviewed nor as it will be"
    [[ $(sha256sum "$file" 2>/dev/null) == "$entry" ]] || cmp -s "$file" "$HERE/manifests/${file##*/}" || return 1
  done
  for file in "$MANIFESTS"/*; do
    why="$file was not there when the facts were fetched, and kubelet runs every file of that folder"
    [[ ! -e $file || " ${REVIEWED[*]} " == *" $file "* ]] || return 1
  done
  why="${PEER[2]} is that of another cluster"
  [[ -z $ETCD_CA || $(openssl x509 -noout -fingerprint -sha256 -in "${PEER[2]}" | tr -d :) == *"=$ETCD_CA" ]]
}
#: hosts_file
has_one_name() { why="/etc/hosts has lines for $OLD and for $NEW" && awk -v old="$OLD" -v new="$NEW" '$1 == old { o = 1 } $1 == new { n = 1 } END { exit o && n }' /etc/hosts; }
etcd_has_data() {
  why="$DATA/member holds no database or no write-ahead log, or this host has a second etcd: $(pids_of etcd)"
  #: !wal_dir
  [[ $(pids_of etcd) != *' '* && -s $DATA/member/snap/db && -n $(find -H "$DATA/member/wal" -name '*.wal' -print -quit) ]]
  #: wal_dir
  [[ $(pids_of etcd) != *' '* && -s $DATA/member/snap/db && -n $(find -H "$WAL_DIR" -name '*.wal' -print -quit) ]]
}
has_space() {
  local size free needed=100
  [[ $SNAPSHOT == no ]] || needed=$(du -Lk "$DATA/member/snap/db" | awk '{ print 100 + int($1 / 512) }')
  read -r size free < <(df -Pk "$STATE" /var/lib 2>/dev/null | awk 'NR == 2 { print int($2 / 1024), int($4 / 1024) }')
  why="$STATE has $free MiB free of $size: $needed are needed, and 15 % must stay free, or kubelet evicts pods"
  ((free - needed > size * 15 / 100))
}

has_address() { why="$1 is not on this host" && [[ $(ip -o address show to "$1" -tentative) == *" $1"[/\ ]* ]]; }
has_no_address() {
  why="$1 is still on this host"
  #: old_stays
  [[ $OLD_STAYS == no ]] || return 0
  [[ $OLD == "$NEW" || $(ip -o address show to "$1") == "$(old_on_lo)" ]]
}
#: replace {
is_stopped() { # and nothing starts it again
  #: !no_kubelet
  why='kubelet still runs' && [[ -z $(pids_of kubelet) ]] || return 1
  why="etcd still runs on $OLD" && [[ -z $(pids_of etcd) ]]
}
#: }
#: old_stays {
node_can_follow() { # 0.0.0.0 and :: let kubelet choose, too
  why="kubelet has no address in --node-ip: its Node would keep $OLD, since that stays on this host"
  [[ $OLD_STAYS == no || ! -e $KUBERNETES/kubelet.conf || -z $(pids_of kubelet) || $(tr '\0' ' ' <"/proc/$(pids_of kubelet)/cmdline") =~ \ --node-ip[=\ ][^0:] ]]
}
nothing_listens_on_old() { # of the control plane
  why=$(ss -Hltnp src "$(in_brackets "$OLD")" | awk '/"(etcd|kubelet|kube-(api|con|sch)[^"]*)"/ { print "it still listens on " $4 ": " $6 }')
  [[ $OLD_STAYS == no || -z $why ]]
}
#: }

set_routes() { # ADDRESS: to the other members, and to what the kubeconfigs call: a load balancer, too.
  local peer way=()
  # Calls to itself, too: in one subnet they leave from the first address. `prepend` keeps the kernel's own route, without which ADDRESS would outlive its removal.
  [[ $(ip -o route get "$1") == *" src $1 "* ]] || run ip route prepend local "$1" dev "$(ip -o address show to "$1" | cut -d ' ' -f 2)" table local scope host src "$1" proto 147
  for peer in $(addresses_of_others) $(called_addresses); do
    read -ra way < <(ip -o route get "$peer") || continue # no way there: whoever asks that member will say so
    [[ ${way[0]} != local && "${way[*]}" != *" src $1 "* ]] || continue
    read -ra way < <(ip -o route get "$peer" from "$1" | sed -nE 's/.* (via [^ ]+) +(dev [^ ]+).*/\1 \2 onlink/p; t; s/.* (dev [^ ]+).*/\1/p') || continue
    run ip route replace "$peer" "${way[@]}" src "$1" proto 147
  done
}
undo_routes() { remove_routes "$2" && if [[ $1 == "$NEW" && -n $(members_at "$1") ]]; then set_routes "$1"; fi; } # FROM TO: an undo has replaced those of its move
called_addresses() {
  sed -nE "s#^[ -]*server: *[\"']?https://([^/\"']+).*#\1#p" "$KUBERNETES"/{kubelet,controller-manager,scheduler}.conf | sed -E 's/:[0-9]+$//; s/[][]//g' |
    xargs -r getent "ahostsv$FAMILY" | sed -n 's/ *STREAM.*//p' | sort -u
}
remove_routes() { # ADDRESS: ours have protocol 147. finish puts one back where calls then leave from another address, unless it leads to an old one.
  local route=()
  while read -ra route; do
    run ip route del "${route[@]}" proto 147
    [[ $PHASE == finish && ${route[0]} != local && (" ${MEMBERS[*]##* } " == *" ${route[0]} "* || " ${MEMBERS[*]% *} " != *" ${route[0]} "*) && $(ip -o route get "${route[0]}") != *" src $1 "* ]] || continue
    run ip route replace "${route[@]}" proto 147
    note "KEPT, add it to the network configuration of this host: ip route add ${route[*]}"
  done < <(ip "-$FAMILY" -o route show table all proto 147 | sed -n "s/ linkdown//; / src $1 /p")
}

kubelet_runs() { why='kubelet does not run: journalctl -u kubelet' && [[ $(systemctl is-active kubelet) == active ]]; }
kubelet_listens() { kubelet_runs && why='kubelet does not listen on any port: journalctl -u kubelet' && [[ $(ss -Hltnp) == *'"kubelet"'* ]]; }
runs_on() { # ADDRESS: asked on the peer port: on 127.0.0.1 etcd answers in either case.
  #: !unit
  why="etcd of this host does not answer on $1: crictl ps -a; crictl logs ID"
  #: unit
  why="etcd of this host does not answer on $1: journalctl -u $UNIT"
  [[ $(members_at "$1") == *"\"name\":\"$HOST\""* ]] && has_address "$1" || return 1
  #: !no_kubelet
  kubelet_runs
}
etcd_is_on() { # TO FROM
  runs_on "$1" && [[ -z $(ss -Htn state established "src $(in_brackets "$2") and ( sport = :$PEER_PORT or dport = :$PEER_PORT )") ]]
}
end_processes() { # SECONDS NAME...: SIGTERM, and SIGKILL after that time: an API that outlives its etcd accepts calls and does not answer.
  local until=$(($(seconds_up) + $1)) pids signal=TERM
  while pids=$(pids_of "${@:2}") && [[ -n $pids ]]; do
    # shellcheck disable=SC2086 # words
    [[ -z $signal ]] || may_fail=yes run kill "-$signal" $pids # one of them may have ended by itself
    changes || return 0
    signal='' && sleep 0.1
    [[ $(seconds_up) -lt $until ]] || { signal=KILL && until=$((until + 10)); }
  done
}

# files_of_kubelet -- those that its unit names: --node-ip and the address it listens on stand in one of them.
# shellcheck disable=SC2086,SC2046 # words
files_of_kubelet() {
  local units files
  units=$(systemctl show kubelet -p FragmentPath -p DropInPaths | sed 's/^[^=]*=//')
  files=$(sed -nE 's/^EnvironmentFile=-?//p' $units 2>/dev/null) || true # a packaged unit may lie elsewhere
  printf '%s\n' $units $files $(grep -ohsE -- "--config[= ][^ \"']+" $units $files | cut -c 10-) | sort -u
}
change_server() { printf 's#^([ -]*server: *["'\'']?https://)%s([:/"'\'']|$)#\\1%s\\2#I' "$(in_brackets "$1" | sed 's/[].[]/\\&/g')" "$(in_brackets "$2")"; }
draft() { # FILE COMMAND...: what the command prints becomes FILE in put_drafts_in_place. Where it prints what is there, nothing is done.
  local file draft
  [[ -f $1 ]] || return 0
  file=$(readlink -f "$1") # a link stays one
  draft=${file%/*}/.${file##*/}.etcd-renumber
  ! cmp -s "$file" <("${@:2}" 2>/dev/null) || return 0
  run cp -a "$file" "$draft" # owner, mode and label
  into=$draft run "${@:2}"
  run sync "$draft"
  drafts+="$draft "
}
put_drafts_in_place() {
  local draft
  #: !beside
  [[ -z ${unsigned-} ]] || refuse 3 "${unsigned#; }" "the CA's key is not here, or another program made it: have the csr in that folder signed like it, with the subjectAltName in cnf there, and copy the result to crt"
  for draft in $drafts; do run mv "$draft" "$(sed -E 's#[.]([^/]*)[.]etcd-renumber$#\1#' <<<"$draft")"; done
  drafts='' && remove_drafts
}
remove_drafts() { # of a run that was killed, or that another member has stopped: some hold a private key
  local file
  while read -r file; do run rm "$file"; done < <(find /etc /var/lib/kubelet -maxdepth 4 -name '.*.etcd-renumber' 2>/dev/null)
}
