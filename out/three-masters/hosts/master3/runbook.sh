#!/usr/bin/env bash
# runbook.sh -- one host of etcd cluster three-masters gets its new address: etcd, the API, and what calls them
#
# Usage:  bash runbook.sh [status | plan [PHASE] | apply PHASE | verify [PHASE] | undo PHASE | phases]
#         Only apply and undo change anything; plan prints what apply would do. RUNBOOK.md has the order of all hosts.
#         --without NAME: that member is lost for good. --accept-outage: nobody can write meanwhile.
# Exit:   0 done. 1 a command failed. 2 usage. 3 not ready, nothing was changed. 4 not what was reviewed. 5 changed, and a check failed.
# CHG-1042, digest 614f5f61462b. Do not edit: change the mapping and render again.
set -o errexit -o nounset -o pipefail
umask 077
unset "${!ETCD@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY CDPATH OPENSSL_CONF OPENSSL_MODULES POSIXLY_CORRECT accept_outage may_fail into looks as cut_at leaving unsigned

# --- values: the only lines that differ between hosts ---
readonly HOST=master3 OLD=192.168.100.12 NEW=192.168.110.12 SNAPSHOT=no
readonly ORDER='3:preflight 6:prepare 9:add 16:move 17:remove 18:release 21:finish'
readonly -a REVIEWED=(
  '0a44ffa0c4f4ce628405f119c42c8b1e754b562f17bdb0cad57bb5e295a422f2  /etc/kubernetes/manifests/kube-scheduler.yaml'
  '3eb0d47f287c6472b0b4ac900747cab25aade538ea29caa9d775a1efa8c1e91a  /etc/kubernetes/manifests/kube-controller-manager.yaml'
  'be4d2c367eb5603eb15de9a4ebae07841459320b8a0cfcaa4de4558d15a78537  /etc/kubernetes/manifests/kube-apiserver.yaml'
  'add2487b14b50df48fc0938986bde141e48d1f4891d33f67d72024148e4f4a74  /etc/kubernetes/manifests/etcd.yaml'
)
readonly CLUSTER=three-masters CHANGE=CHG-1042 DIGEST=614f5f61462b
readonly -a MEMBERS=(
  'master1 192.168.100.10 192.168.110.10'
  'master2 192.168.100.11 192.168.110.11'
  'master3 192.168.100.12 192.168.110.12'
)
readonly ETCD_CA=6B31C47FFA5D6A1C7F895A1F1B5C7F65368E256D65491000021357A5D03BF56A
readonly PKI=/etc/kubernetes/pki DATA=/var/lib/etcd PEER_PORT=2380 CLIENT_PORT=2379 API_PORT=6443 FAMILY=4 LOCAL=https://127.0.0.1:2379
# --- end values ---

export LC_ALL=C SSL_CERT_FILE=/nonexistent SSL_CERT_DIR=/nonexistent PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
HERE=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
readonly HERE KUBERNETES=/etc/kubernetes MANIFESTS=/etc/kubernetes/manifests
readonly STATE=/var/lib/etcd-renumber/$CLUSTER/$CHANGE-$DIGEST
readonly BACKUP=$STATE/backup CERTIFICATES=("$PKI"/apiserver.crt "$PKI"/etcd/{server,peer}.crt) PEER=("$PKI"/etcd/{peer.crt,peer.key,ca.crt})
readonly TLS=("--cacert=${PEER[2]}" "--cert=${PEER[0]}" "--key=${PEER[1]}")

# ============================================================ the phases, in their order
preflight() { # only reads: what people should see, then what would stop prepare.
  bash "$HERE/check.sh" 9>&- || true
  need_ready
}
need_ready() {
  need_reviewed_host
  why='etcd does not run here, and there is no etcdctl to ask the other members with'
  need 3 "if this host has lost its old address: bash reconnect.sh on, on every host. Else copy it from a host where prepare has ended: scp root@HOST:$STATE/etcdctl $STATE/" test -x "$ETCDCTL"
  need 3 'free disk space there' has_space
  need 3 'repair that member first; bash check.sh shows all of them. If a host lost its old address before its move: bash reconnect.sh on, on every host' members_are_well all
}

prepare() { # changes nothing that runs: backups, one snapshot, certificates that hold both addresses.
  local file
  need_ready
  step 'Copy manifests and certificates, and etcdctl, which is needed while etcd is down'
  if [[ ! -x $STATE/etcdctl ]]; then
    run cp "$ETCDCTL" "$STATE/.etcdctl"
    run sync "$STATE/.etcdctl" # else a power loss may leave it empty, and an empty script ends with 0
    run mv "$STATE/.etcdctl" "$STATE/etcdctl"
  fi
  if [[ ! -d $BACKUP ]]; then
    run rm -rf "$BACKUP.part"
    run install -d -m 0700 "$BACKUP.part/manifests"
    run cp -aL "${REVIEWED[@]#*  }" "$BACKUP.part/manifests/"
    run cp -aL "${CERTIFICATES[@]}" "$BACKUP.part/"
    run sync "$BACKUP.part"/* "$BACKUP.part"/manifests/*
    run mv "$BACKUP.part" "$BACKUP" # so a copy that was cut short never counts as one
  fi
  if [[ $SNAPSHOT == yes && -z $(find "$STATE/before.db" -size +0 -mmin -1440 2>/dev/null) ]]; then
    step 'Take a snapshot. It holds every Secret of the cluster: destroy it when the change is closed'
    run timeout 600 "$ETCDCTL" --endpoints="$LOCAL" "${TLS[@]}" snapshot save "$STATE/before.db"
  fi
  ! changes || grep -qs ^member "$STATE/before.txt" || bash "$HERE/check.sh" members >"$STATE/before.txt" 9>&-
  step "Add $NEW to the certificates. etcd and kube-apiserver read them without a restart"
  for file in "${CERTIFICATES[@]}"; do reissue "$file"; done
  put_drafts_in_place
  looks=1 wait_for 60 "every member is healthy, and etcd here shows a certificate with $NEW" shows_new_address
}

undo_prepare() {
  local file
  need 3 'undo the later phases first, the last one first' runs_on "$OLD"
  is_reconnected || need 3 'remove it first: calls that leave from it would be refused' has_no_address "$NEW"
  step 'Put the former certificates back, but for those that were renewed since: kubeadm gives them new keys'
  for file in "${CERTIFICATES[@]}"; do [[ $(key_of "$BACKUP/${file##*/}") != "$(key_of "$file")" ]] || draft "$file" cat "$BACKUP/${file##*/}"; done
  put_drafts_in_place
  remove_routes "$OLD" # left by `undo move`, and needed until NEW was removed
  wait_for 60 'every member is healthy' members_are_well all
  [[ ! -d $BACKUP ]] || run mv "$BACKUP" "$BACKUP.$(date +%s)" # the next prepare copies what is there then
}

# move: this host leaves OLD for NEW; undo_move is the same, exchanged. Meanwhile etcd and the API of this host are down for seconds.
move() { change_address "$OLD" "$NEW" "$HERE/manifests"; }
undo_move() { change_address "$NEW" "$OLD" "$BACKUP/manifests"; }

change_address() { # FROM TO MANIFESTS: refusals stand before the first change. Killed after any command, the same call goes on.
  local from=$1 to=$2 manifests=$3 file
  need_reviewed_host
  need 3 'first: bash runbook.sh apply prepare' is_prepared_for "$to" "$manifests"
  need 3 "ip address add $to/PREFIX dev INTERFACE, and add it to the network configuration. After reconnect: bash reconnect.sh on" has_address "$to"
  need 3 'repair that member first; bash check.sh shows all of them. If a host lost its old address before its move: bash reconnect.sh on, on every host. If etcd of this host is down, and that member cannot be repaired: --without NAME' members_are_well others
  need 3 'repair it first: the API of this host is about to stop. Or has admin.conf here expired? kubeadm certs check-expiration' other_apis_are_ready
  need 3 'accept it with --accept-outage' others_keep_quorum
  step "Let calls of this host leave from $to: those from $from break when that address goes, and etcd 3.5 notices only after minutes"
  ! has_address "$to" || set_routes "$to"
  if ! asked_again members_are_well others; then
    ! changes || [[ -n $(members_at "$to") ]] || undo_routes "$from" "$to"
    refuse 3 "asked from $to: $why" 'check routes, rp_filter and firewalls between the hosts, and the certificate of that member'
  fi
  [[ $(ip -o address show to "$to") != *' secondary '* || $(sysctl -n net.ipv4.conf.all.promote_secondaries) == 1 ]] ||
    run sysctl -qw net.ipv4.conf.all.promote_secondaries=1 # else the kernel deletes it together with the first address of its subnet
  step 'Write the new files beside the old ones while everything runs: a full disk then stops nothing'
  draft_files
  if [[ $MODE != verify && (-n $drafts || $(asked_again etcd_is_on "$to" "$from" || echo no) == no) ]]; then # else all is in place and runs
    if [[ -n $(pids_of etcd) ]]; then
      step 'Restart kubelet: one that cannot start must be found while etcd runs'
      run systemctl restart kubelet
      wait_for 30 'kubelet runs and listens' kubelet_listens
    fi
    step "Record $to for $HOST before it listens there: the others call it where it is recorded, and nowhere else"
    record_address "$to"
    step 'Stop kubelet, so that nothing is started again; the API before its etcd, so that a load balancer sees a closed port'
    run systemctl stop kubelet
    end_processes 5 kube-controller kube-scheduler
    renewed=$(renewals "$from" | sed -n '/node-lease/p') # the Node's Lease: its renewal proves that kubelet is back. verify and release check the others
    end_processes 3 kube-apiserver                       # requests under way end by then; an older one would wait a minute for its watches
    # A last look at the others: two people may move two hosts at once. Where etcd is down already, a run was killed: there is no way but on.
    ! changes || [[ -z $(pids_of etcd) ]] || asked_again members_are_well others || go_back "$from" "$to"
    end_processes 30 etcd
    step "Put the new files in place, and start everything on $to"
    put_drafts_in_place
    ! is_reconnected || run bash "$HERE/reconnect.sh" again # its NAT must lead to the address on which etcd listens from now on
    run systemctl daemon-reload
    run systemctl start kubelet
  fi
  wait_for 60 "kubelet runs, and etcd answers on $to" runs_on "$to"
  record_address "$to" # the first call did nothing where the others cannot write without this member
  wait_for 90 "every member is healthy, Kubernetes works on $to, and nothing here calls $from" all_is_well "$to" "$from"
  remove_routes "$from" # one of the kind `local` would outlive its address
  remove_drafts
}
draft_files() { # of change_address, whose from, to and manifests it reads
  local script && script=$(change_server "$from" "$to")
  for file in "$KUBERNETES"/{admin,super-admin,controller-manager,scheduler,kubelet}.conf; do draft "$file" sed -E "$script" "$file"; done
  [[ $MODE == verify || $(systemctl show kubelet -p NeedDaemonReload) != *=yes ]] || run systemctl daemon-reload # else a unit that was edited is first tried when etcd is down
  for file in $(files_of_kubelet); do
    draft "$file" sed -E "s#(--(node-ip|address)[= ]|^(address|healthzBindAddress): *)([\"']?([^ \"']*,)?)${from//./\\.}([ ,\"']|\$)#\\1\\4$to\\6#gI" "$file"
  done
  for file in "${REVIEWED[@]#*  }"; do [[ ! -f $manifests/${file##*/} ]] || draft "$file" cat "$manifests/${file##*/}"; done # that of etcd last
}

release() { # after the old address was removed: closes what still uses it
  need 3 "once bash runbook.sh verify move ends with 0: ip address del $OLD/PREFIX dev INTERFACE" has_no_address "$OLD"
  need 3 'first: bash runbook.sh apply move' runs_on "$NEW"
  [[ -z $(old_on_lo) ]] || run ip address del "$OLD" dev lo # reconnect.sh has put it there
  local calls && calls=$(ss -Htn state established src "$(in_brackets "$OLD")")
  if [[ -n $calls ]]; then
    renewed=$(renewals "$NEW") # remember the Leases: their holders must renew them after the cut
    step "Close what still calls from $OLD: it would notice only after 45 s. Some kernels cannot, and say nothing"
    run ss -Kt state established src "$(in_brackets "$OLD")"
  fi
  looks=1 wait_for 60 "the Node does not report $OLD" node_left "$OLD"
  if pods_report "$OLD"; then
    step 'Restart kubelet: a pod of the host keeps the address that the Node had when kubelet first saw the pod'
    run systemctl restart kubelet
  fi
  wait_for 90 "every member is healthy, and all works on $NEW" all_is_well "$NEW" "$OLD"
}

finish() { # on every host after the last release: removes the routes of this change
  need 3 'carry out the lines of that member first' all_have_moved
  need 3 'remove it, then: bash runbook.sh apply release' has_no_address "$OLD"
  set_routes "$NEW" # a reboot drops them, and remove_routes tells which must stay by removing each
  step 'Remove the routes of this change'
  remove_routes "$NEW"
  ! is_reconnected || run bash "$HERE/reconnect.sh" off
  looks=1 wait_for 60 'every member is healthy' members_are_well all
  bash "$HERE/check.sh" ticket 9>&-
}

# ============================================================ verbs
MODE='' PHASE='' QUOTE="'\\''"
why='' chosen=''            # what the last question found wrong; the exit status, where this script chose it
unmet=0 changed=0 drafts='' # conditions that do not hold, in plan and verify; commands that were carried out; new files that wait beside the old ones

main() {
  local words=() signal
  while [[ $# -gt 0 ]]; do
    case $1 in
      --without) leave_out "${2-}" && shift ;;
      --accept-outage) accept_outage=yes ;;
      -h | --help | help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
      -*) stop 2 "unknown option $1" 'bash runbook.sh --help' ;;
      *) words+=("$1") ;;
    esac
    shift
  done
  MODE=${words[0]-status} PHASE=${words[1]-}
  case $MODE:${#words[@]} in
    phases:1) phases && exit ;;
    status:[01] | plan:[12] | apply:2 | verify:[12] | undo:2) ;;
    *) stop 2 "not understood: ${words[*]}" 'bash runbook.sh --help' ;;
  esac
  [[ $EUID == 0 ]] || stop 2 'not root' 'sudo bash runbook.sh ...'
  [[ $MODE != status ]] || exec bash "$HERE/check.sh"
  PHASE=${PHASE:-$(bash "$HERE/check.sh" "$MODE")} # the next one for plan, the last one for verify
  [[ -n $PHASE || $MODE != plan ]] || exec echo '    nothing is left to do on this host'
  [[ $'\n'$(phases)$'\n' == *$'\n'"$PHASE"$'\n'* ]] || stop 2 "$HOST has no phase '$PHASE'" "its phases: $(phases | paste -sd ' ')"
  [[ $MODE != undo || -n $(declare -F "undo_$PHASE") ]] || stop 2 "there is no undo of $PHASE: it changed no file" 'undo the phases before it'
  trap on_exit EXIT && trap : PIPE # whoever reads this may be gone
  # shellcheck disable=SC2064 # expanded now
  for signal in 1 2 15; do trap "stop $((128 + signal)) 'ended by signal $signal' 'rerun the same command: it goes on where it stopped'" "$signal"; done
  printf '%s %s on %s (%s, change %s, digest %s)\n' "$MODE" "$PHASE" "$HOST" "$CLUSTER" "$CHANGE" "$DIGEST" || true
  bash "$HERE/check.sh" others | sed 's/.*\t/    /' || true # another plan that has not ended here
  if changes; then
    install -d -m 0700 "$STATE"
    exec 9>>"$STATE/lock" # the last question of a run that was killed may hold it for some seconds
    flock -w 12 9 || stop 3 "another run of this change is active on $HOST: $(awk -F '"' 'END { print $12, $16 ", its last step at " $4 }' "$STATE/journal.jsonl")" 'wait until it has ended, then rerun the same command'
    journal begin '' 0
  fi
  find_etcdctl
  if [[ $MODE == undo ]]; then "undo_$PHASE"; else "$PHASE"; fi
  [[ $MODE != verify || $unmet == 0 ]] || stop 1 "$unmet conditions do not hold: see the lines with NO" "repair what they name, then: bash runbook.sh apply $PHASE"
  note "$MODE $PHASE on $HOST: $(if changes; then echo "done, $changed commands carried out"; else echo "$unmet conditions do not hold"; fi)" && chosen=0
}

changes() { [[ $MODE == apply || $MODE == undo ]]; }
phases() { tr ' ' '\n' <<<"$ORDER" | sed -E 's/.*://; /^(add|remove|replace)$/d' | awk '!seen[$0]++'; }

leave_out() { # NAME: a member that is lost for good: nobody is asked to wait for it.
  [[ -n $1 && $1 != "$HOST" && " ${MEMBERS[*]%% *} " == *" $1 "* ]] || stop 2 "--without '$1': no other member has this name" "members: ${MEMBERS[*]}"
  mapfile -t members < <(printf '%s\n' "${members[@]}" | awk -v lost="$1" '$1 != lost')
  ((${#members[@]} * 2 > ${#MEMBERS[@]})) || stop 2 "--without $1: the others are no majority of ${#MEMBERS[@]}" 'without a majority nothing can be recorded'
}

# ============================================================ say it, then do it
# Where these go may be full, or gone: no phase ends half-way by that. What other machines say could clear the screen.
step() { printf '\n==> %s\n' "$1" || true; }
note() { printf '    %s\n' "${*//[^[:print:]]/?}" || true; }

run() { # COMMAND...: prints it as it can be pasted, then carries it out. into=FILE: its output. may_fail=yes: goes on. No child keeps 9, the lock.
  local word line='' said status=0
  for word; do
    [[ $word =~ ^[A-Za-z0-9_@%+=:,./-]+$ ]] || word="'${word//\'/$QUOTE}'"
    line+="${line:+ }$word"
  done
  line+=${into:+ >$into}
  [[ $MODE != plan ]] || note "would run: $line"
  [[ $MODE != verify ]] || refuse 1 "this is left to do: $line" "bash runbook.sh apply $PHASE"
  changes || return 0
  journal run "$line" 0
  note "# $line"
  changed=$((changed + 1))
  said=$("$@" </dev/null 2>&1 >"${into:-/dev/stdout}" 9>&-) || status=$? # its errors, and where there is no `into` its output
  [[ $status == 0 || ${may_fail-} == yes ]] || stop 1 "exit $status from: $line: ${said##*$'\n'}" 'repair the cause, then rerun the same command'
}

# need EXIT HINT PREDICATE... -- stands before the first change. 3: not ready. 4: not what was reviewed.
need() { asked_again "${@:3}" || refuse "$1" "$why" "$2"; }
# asked_again PREDICATE... -- a member that has just started misses a question now and then.
asked_again() { "$@" || { sleep 1 && "$@"; } || { sleep 1 && "$@"; }; }
refuse() { # plan and verify only say it, and go on
  ! changes || stop "$@"
  note "NO: $2 ($3)"
  unmet=$((unmet + 1))
}

wait_for() { # SECONDS WHAT PREDICATE...: must hold twice in a row after a change: a process in a crash loop would pass once. looks=1: none was started.
  local until=$(($(seconds_up) + $1)) what=$2 held=0 looks=${looks:-$((changed ? 2 : 1))} said=''
  [[ $MODE != plan ]] || return 0
  [[ $MODE != verify ]] || until=$(($(seconds_up) + 20)) # whether a Lease is renewed takes two looks
  shift 2
  while true; do
    if "$@"; then
      ((++held < looks)) || break
    elif [[ $(seconds_up) -ge $until ]]; then
      refuse 5 "not so in time: $what: $why" "repair the cause, then rerun the same command. RUNBOOK.md says how to go back" && return
    else
      [[ $why == "$said" ]] || note "not yet: $why"
      held=0 said=$why
    fi
    sleep 0.7 # each look takes processor time, which an API needs for its start
  done
  note "ok: $what"
}
seconds_up() { cut -d . -f 1 /proc/uptime; } # `date` jumps with NTP, and some versions ignore the width of %N

stop() { # EXIT WHAT HINT
  chosen=$1
  printf '\nrunbook.sh: %s\nrunbook.sh: hint: %s\n' "${2//[^[:print:]]/?}" "${3//[^[:print:]]/?}" >&2 || true # the terminal may be gone
  exit "$1"
}
on_exit() { # etcdctl and systemctl end with 3 and 4, too: a status that nobody chose is 1.
  local status=$?
  [[ -n $chosen ]] || status=1
  journal end '' "$status"
  exit "$status"
}

journal() { # EVENT TEXT EXIT: where the disk is full the phase goes on without it: it must not end half-way.
  local at text=${2//\\/\\\\}
  changes && [[ -d $STATE ]] || return 0
  at=$(date -u '+%FT%T %N' | awk '{ printf "%s.%03d", $1, $2 / 1000000 }') # uutils leaves out the zeros that %N begins with
  { printf '{"at":"%sZ","event":"%s","verb":"%s","phase":"%s","step":"%s","result":"","exit":%d,"ms":%d}\n' \
    "$at" "$1" "$MODE" "$PHASE" "${text//\"/\\\"}" "$3" $((SECONDS * 1000)) >>"$STATE/journal.jsonl"; } 2>/dev/null || true
}

# ============================================================ this host
need_reviewed_files() {
  need 4 "copy hosts/$HOST again, as it was reviewed" folder_is_whole
  need 4 "if this is $HOST, find out who changed it; then fetch the facts again, render and review" files_are_reviewed
}
need_reviewed_host() {
  need_reviewed_files
  need 4 'without data this etcd would found a new, empty cluster' etcd_has_data
  need 4 'let it name this host or the load balancer. Where all hosts call one member: endpoint: NAME in the mapping' calls_no_other_member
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
etcd_has_data() {
  why="$DATA/member holds no database or no write-ahead log, or this host has a second etcd: $(pids_of etcd)"
  [[ $(pids_of etcd) != *' '* && -s $DATA/member/snap/db && -n $(find -H "$DATA/member/wal" -name '*.wal' -print -quit) ]]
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
  [[ $OLD == "$NEW" || $(ip -o address show to "$1") == "$(old_on_lo)" ]]
}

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
  why="etcd of this host does not answer on $1: crictl ps -a; crictl logs ID"
  [[ $(members_at "$1") == *"\"name\":\"$HOST\""* ]] && has_address "$1" || return 1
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
  [[ -z ${unsigned-} ]] || refuse 3 "${unsigned#; }" "the CA's key is not here, or another program made it: have the csr in that folder signed like it, with the subjectAltName in cnf there, and copy the result to crt"
  for draft in $drafts; do run mv "$draft" "$(sed -E 's#[.]([^/]*)[.]etcd-renumber$#\1#' <<<"$draft")"; done
  drafts='' && remove_drafts
}
remove_drafts() { # of a run that was killed, or that another member has stopped: some hold a private key
  local file
  while read -r file; do run rm "$file"; done < <(find /etc /var/lib/kubelet -maxdepth 4 -name '.*.etcd-renumber' 2>/dev/null)
}

# ============================================================ certificates
holds_address() { [[ $(openssl x509 -noout -checkip "$2" -in "$1") == *' does match '* ]]; } # it ends with 0 in both cases
is_prepared_for() {
  local file
  why="$BACKUP is missing, or no file in $2 names $1"
  [[ -d $BACKUP ]] && grep -qsF "=https://$(in_brackets "$1"):$PEER_PORT" "$2"/* "${REVIEWED[@]#*  }" || return 1
  for file in "${CERTIFICATES[@]}"; do
    why="$file does not hold $1"
    holds_address "$file" "$1" || return 1
  done
}
key_of() { openssl x509 -noout -pubkey -in "$1" 2>&1; } # without a backup: what openssl says of that
shows_new_address() {
  why="etcd of this host does not show a certificate with $NEW"
  [[ -n $(as=$NEW members_at "$OLD") || -n $(members_at "$NEW") ]] && members_are_well all
}
names_in() { openssl x509 -noout -text -in "$1" | sed -n '/Subject Alternative Name/{n;s/ //g;s/IPAddress:/IP:/g;s/,/\n/g;p;}' | sed -E "/^IP:(${2-})\$/Id"; }
has_right_names() { holds_address "$1" "$NEW" && [[ $(names_in "$1") == "$(names_in "$1" "${leaving-}")" ]]; }

# reissue CERTIFICATE -- issued anew: same key, subject, usages and end, but with NEW, and without the addresses that are leaving. In prepare
# none is: members call each other by one address and from the other for a while, and etcd looks at both.
reissue() {
  local work=$STATE/reissue/${1##*/} key=${1%.crt}.key ca=${1%/*}/ca.crt signer=${1%/*}/ca.key
  ! has_right_names "$1" || return 0
  if ! is_same_but_names "$1" "$work/crt"; then # one that was signed elsewhere may lie there
    ! changes || write_signing_files "$work" "$(openssl x509 -noout -text -in "$1")" "$(names_in "$1" "${leaving-}" | paste -sd ,)$(holds_address "$1" "$NEW" || printf ',IP:%s' "$NEW")"
    run openssl x509 -x509toreq -in "$1" -signkey "$key" -out "$work/csr"
    [[ ! -r $signer ]] || run openssl ca -batch -notext -preserveDN -config "$work/cnf" -cert "$ca" -keyfile "$signer" -in "$work/csr" \
      -startdate "$(date_in "$ca" -startdate)" -enddate "$(date_in "$1" -enddate)" -out "$work/crt"
    ! changes || [[ ! -r $signer ]] || sed '1,/-END CERTIFICATE-/d' "$1" >>"$work/crt" # what follows it in the file, as a chain does
  fi
  [[ $MODE == plan ]] || is_same_but_names "$1" "$work/crt" || { unsigned+="; $why" && return; } # the others first: whoever signs them gets all at once
  draft "$1" cat "$work/crt"
}
# write_signing_files FOLDER TEXT NAMES -- for `openssl ca`, which alone sets both dates: a host whose clock is late would not accept "from
# now". OpenSSL 3 adds key identifiers where the old certificate has none, unless it is told; older ones do not know the word `none`.
write_signing_files() {
  local usage=serverAuth authority=none subject=none
  [[ $2 != *'Client Authentication'* ]] || usage+=,clientAuth
  [[ $2 != *'Authority Key Identifier'* ]] || authority=keyid
  [[ $2 != *'Subject Key Identifier'* ]] || subject='hash'
  rm -rf "$1" && install -d -m 0700 "$1" && : >"$1/index"
  printf '40%s\n' "$(od -An -N15 -tx1 /dev/urandom | tr -d ' \n')" >"$1/serial"
  {
    printf '%s\n' '[ca]' default_ca=here '[any]' '[here]' "database=$1/index" "serial=$1/serial" "new_certs_dir=$1" default_md=sha256 policy=any x509_extensions=same \
      '[same]' keyUsage=critical,digitalSignature,keyEncipherment "extendedKeyUsage=$usage" "authorityKeyIdentifier=$authority" "subjectKeyIdentifier=$subject" "subjectAltName=$3"
    [[ $2 != *'Basic Constraints'* ]] || printf 'basicConstraints=critical,CA:FALSE\n'
  } | if [[ $(openssl version) == 'OpenSSL '[01].* ]]; then sed '/=none$/d'; else cat; fi >"$1/cnf"
}
date_in() { date -u -d "$(openssl x509 -noout "$2" -in "$1" | cut -d = -f 2)" +%Y%m%d%H%M%SZ; }
is_same_but_names() {
  why="$2 is missing, lacks a name or has one too many, or differs from $1 in more than its names"
  [[ -s $2 && $(essence "$1") == "$(essence "$2")" && $(names_in "$1" "${leaving-}" | grep -cvxFf <(names_in "$2")) == 0 ]] && has_right_names "$2"
}
# essence CERTIFICATE -- its text without names, serial number, dates and signature, in any order; and how many the file holds.
essence() { openssl x509 -noout -text -certopt no_serial,no_signame,no_sigdump -in "$1" | sed '/Subject Alternative Name/,+1d; /Not [AB]/d' | sort && grep -c BEGIN "$1"; }

# ============================================================ questions to etcd and to the API
in_brackets() { if [[ $1 == *:* ]]; then printf '[%s]' "$1"; else printf '%s' "$1"; fi; }
# ask ADDRESS PORT PATH CERTIFICATE KEY CA -- the body of the answer; nothing where nobody answers, or where this host is refused, which comes
# after the TLS handshake. HTTP/1.0 has no chunks; a body that is announced and never sent makes etcd close at once.
ask() {
  local answer head=${cut_at:-$'\r\n\r\n'} # cut_at='Date: ' keeps that header, too
  answer=$(timeout -k 1 3 openssl s_client -quiet -verify_return_error -verify_ip "${as:-$1}" -connect "$(in_brackets "$1"):$2" \
    -cert "$4" -key "$5" -CAfile "$6" 2>/dev/null 9>&- \
    < <(printf 'GET %s HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n' "$3")) || true # bash 4.2 closes the <(...) of a caller in a pipeline
  [[ $answer != *'HTTP/1.'?' 200 '* ]] || printf '%s\n' "${answer#*"$head"}"
}
# members_at ADDRESS -- as the member there has them, one a line: {"id":N,"peerURLs":["https://..."],"name":"..."}. A learner has
# "isLearner" before its name; one that was never started has no name. It answers without quorum, too.
members_at() { ask "$1" "$PEER_PORT" /members "${PEER[@]}" | sed 's/},{/}\n{/g' | sed -E 's/,"clientURLs":.*/}/; s/^\[//; s/\]$//'; }
# api ADDRESS PATH -- as the administrator whose certificate and key are in admin.conf.
api() { ask "$1" "$API_PORT" "$2" <(in_admin_conf client-certificate) <(in_admin_conf client-key) "$PKI/ca.crt"; }
in_admin_conf() { sed -n "s/^ *$1-data: *//p" /etc/kubernetes/admin.conf | base64 -d; }

# pids_of NAME... -- 15 letters at most; none of a container with a network of its own.
pids_of() { for name; do pgrep -x --ns 1 --nslist net "$name" || true; done | paste -sd ' '; }
find_etcdctl() { # sets ETCDCTL: the copy that prepare makes, else the one in etcd's container.
  ETCDCTL=$STATE/etcdctl
  [[ -x $ETCDCTL ]] || ETCDCTL=$(for pid in $(pids_of etcd); do echo "/proc/$pid/root$(dirname "$(readlink "/proc/$pid/exe")")/etcdctl"; done)
  [[ -z $ETCDCTL ]] || "$ETCDCTL" version >/dev/null 2>&1 || export ETCDCTL_API=3 # etcdctl 3.3 speaks v2 otherwise, and finds no data
}

# ============================================================ the members
members=("${MEMBERS[@]}") # without those that --without leaves out
# By the last look: the members as they are recorded; where others answered, who know more than an etcd that has just started; for etcdctl.
list='' answering='' endpoints=''
ask_etcd() { timeout 15 "$ETCDCTL" --endpoints="$endpoints" "${TLS[@]}" "$@" 9>&-; }

is_recorded() { [[ $list == *"\"peerURLs\":[\"https://$(in_brackets "$2"):$PEER_PORT\"],\"name\":\"$1\"}"* ]]; }
addresses_of_others() { printf '%s\n' "${members[@]}" | awk -v host="$HOST" '$1 != host { print $2; if ($3 != $2) print $3 }'; }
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
  run systemctl start kubelet
  [[ -n $(members_at "$2") ]] || { record_address "$1" && undo_routes "$1" "$2"; } # else it was on TO before, and stays there
  stop 5 "$reason. This phase was undone" 'repair that member; if somebody moves another host just now, one after the other'
}

# ============================================================ Kubernetes
other_apis_are_ready() {
  local at
  [[ -n $(pids_of etcd) ]] || others_are_majority || return 0 # they wait for the etcd of this host
  why="not ready, as seen from here, on port $API_PORT: $(for at in $answering; do [[ $(api "$at" /readyz) == ok ]] || printf '%s ' "$at"; done)"
  [[ $why == *': ' ]]
}
calls_no_other_member() { # whoever calls another member's old address is cut off when that goes.
  local olds && olds=$(printf '%s\n' "${MEMBERS[@]}" | awk -v host="$HOST" '$1 != host && $2 != $3 { print "https://" ($2 ~ /:/ ? "[" $2 "]" : $2) ":" }')
  why="another member's old address is called: $([[ -z $olds ]] || grep -F "$olds" "$KUBERNETES"/*.conf)"
  [[ $why == *': ' ]]
}

renewed='' NODE=$HOST # the Leases as they were at the first look
renewals() { # ADDRESS: NAME TIME of each Lease that somebody on this host, or the leader, renews every 2 to 10 s.
  local lease
  for lease in kube-system/leases/kube-controller-manager kube-system/leases/kube-scheduler "kube-node-lease/leases/$NODE"; do
    api "$1" "/apis/coordination.k8s.io/v1/namespaces/$lease" | sed -nE "s#.*\"renewTime\":\"([^\"]*)\".*#$lease \1#p"
  done
}
older_than() { # SECONDS: of such lines, by the clock of this host: where it differs from another one, that Lease needs a second look.
  local lease at
  while read -r lease at && [[ -n $at ]]; do (($(date +%s) - $(date -d "$at" +%s) < $1)) || printf '%s %s\n' "$lease" "$at"; done
}
all_is_well() { members_are_well all && kubernetes_works_on "$@"; }
# kubernetes_works_on ADDRESS FORMER -- health on 127.0.0.1 stays green where controller-manager and scheduler are cut off: so the Leases
# and the connections are asked. A load balancer keeps its connections to FORMER until it is told.
kubernetes_works_on() {
  local now stale calls
  why="kube-apiserver is not ready on $1, port $API_PORT: crictl ps -a; crictl logs ID"
  [[ $(api "$1" /readyz) == ok ]] || return 1
  why="the Service kubernetes does not lead to $1, or still to $2"
  now=$(api "$1" /api/v1/namespaces/default/endpoints/kubernetes)
  [[ $now == *"\"$1\""* && $now != *"\"$2\""* ]] || return 1
  now=$(renewals "$1") renewed=${renewed:-$(older_than 15 <<<"$now")}
  stale=$(grep -Fx "$renewed" <<<"$now" || true)
  why="not renewed since: ${stale:-the Lease of Node $NODE, which is missing}. Does the load balancer lead to the new addresses?"
  [[ -z $stale && $now == *kube-node-lease* ]] || return 1
  calls=$(ss -Htnp state established "( dport = :$API_PORT and dst $(in_brackets "$2") ) or ( src $(in_brackets "$2") and ( sport = :$PEER_PORT or dport = :$PEER_PORT ) )") || return 1
  why="still connected with $2: $calls"
  [[ ! $calls =~ \"(kubelet|kube-controller|kube-scheduler|etcd)\" ]] || return 1
  calls=$(ss -Htnp state established)
  why='kube-controller-manager or kube-scheduler of this host has no connection with an API: crictl ps -a; crictl logs ID'
  [[ $calls != *'"kubelet"'* || ($calls == *'"kube-controller"'* && $calls == *'"kube-scheduler"'*) ]]
}
# pods_report ADDRESS -- or the API does not say what they report.
pods_report() { [[ $(api "$NEW" "/api/v1/pods?fieldSelector=spec.nodeName%3D$NODE") =~ ^$|\"podIP\":\"$1\" ]]; }
node_left() { # ADDRESS: it need not have the new one: kubelet may report an address of another network.
  local node
  node=$(api "$NEW" "/api/v1/nodes/$NODE")
  why="Node $NODE still reports $1, or cannot be read: does the host name resolve to it, in /etc/hosts or DNS?"
  [[ -n $node && $node != *"\"address\":\"$1\""* ]]
}

main "$@"
