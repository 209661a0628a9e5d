#!/usr/bin/env bash
# check.sh -- looks at one host of etcd cluster three-masters, and at its network. It changes nothing, and nobody waits for it
# Usage:  bash check.sh [addresses | ticket]     only what names an old address; only what the ticket wants
# Exit:   0 it has looked. 2 usage. 4 this machine is another one.
# shellcheck disable=SC2034 # the values are those of runbook.sh
set -o nounset -o pipefail
unset "${!ETCD@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY CDPATH OPENSSL_CONF OPENSSL_MODULES POSIXLY_CORRECT as cut_at above
# --- values: the only lines that differ between hosts ---
readonly HOST=master2 OLD=192.168.100.11 NEW=192.168.110.11 SNAPSHOT=no
readonly ORDER='2:preflight 5:prepare 8:add 13:move 14:remove 15:release 20:finish'
readonly -a REVIEWED=(
  '0a44ffa0c4f4ce628405f119c42c8b1e754b562f17bdb0cad57bb5e295a422f2  /etc/kubernetes/manifests/kube-scheduler.yaml'
  '3eb0d47f287c6472b0b4ac900747cab25aade538ea29caa9d775a1efa8c1e91a  /etc/kubernetes/manifests/kube-controller-manager.yaml'
  'eba43a79737706ddee31af7894a07c5bff7452b9a33ed7666949d47de5e1f1a4  /etc/kubernetes/manifests/kube-apiserver.yaml'
  'd45a4588da65d1eafcef1bda77e8d129fa31068e434cd15155561e1c3a1d4c79  /etc/kubernetes/manifests/etcd.yaml'
)
readonly CLUSTER=three-masters CHANGE=CHG-1042 DIGEST=614f5f61462b
readonly -a MEMBERS=(
  'master1 192.168.100.10 192.168.110.10'
  'master2 192.168.100.11 192.168.110.11'
  'master3 192.168.100.12 192.168.110.12'
)
readonly ETCD_CA=6B31C47FFA5D6A1C7F895A1F1B5C7F65368E256D65491000021357A5D03BF56A
readonly RANGES='192.168.96.0/(21)|192.168.100.0/(22|23|24|25|26|27|28)|192.168.100.8/(29|30)|192.168.100.10/(31)|192.168.100.12/(30|31)'
readonly PKI=/etc/kubernetes/pki DATA=/var/lib/etcd PEER_PORT=2380 CLIENT_PORT=2379 API_PORT=6443 FAMILY=4 LOCAL=https://127.0.0.1:2379
# --- end values ---
export LC_ALL=C KUBERC=off SSL_CERT_FILE=/nonexistent SSL_CERT_DIR=/nonexistent PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
HERE=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
readonly HERE MANIFESTS=/etc/kubernetes/manifests STATE=/var/lib/etcd-renumber/$CLUSTER/$CHANGE-$DIGEST PEER=("$PKI"/etcd/{peer.crt,peer.key,ca.crt})
readonly TLS=("--cacert=${PEER[2]}" "--cert=${PEER[0]}" "--key=${PEER[1]}")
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
# ============================================================ looks. One that fails says so, and the next one follows
main() {
  local places name
  case ${1-} in
    plan) next_line "$(sed -E 's/[0-9]+:(add|remove|replace)//g' <<<"$ORDER")" | sed -n 's/.* apply //p' ;; # the phase that comes next
    verify) last_phase ;;
    members | ticket | others) "show_$1" ;;
    -h | --help | help) sed -n '2,/^# Exit/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
    '' | addresses) [[ $EUID == 0 ]] || stop 2 'not root: sudo bash check.sh' ;;
    *) stop 2 "not understood: $*: bash check.sh --help" ;;
  esac
  [[ -z ${1-} || $1 == addresses ]] || return 0
  name=$(sed -nE "s/^[^#;]*(ETCD_NAME=| --name[= ])[\"']?([A-Za-z0-9._-]+).*/\2/p" "${REVIEWED[@]#*  }" 2>/dev/null | tail -n 1)
  [[ $name == "$HOST" || (-z $name && -n $(ip -o address show to "$OLD")$(ip -o address show to "$NEW")) ]] || # its manifest may have been moved away
    stop 4 "this folder is for $HOST, and here is $([[ -n $name ]] && echo "etcd of $name" || echo "no ${REVIEWED[${#REVIEWED[@]} - 1]#*  }"): run it on $HOST"
  [[ -n ${1-} ]] || exec 3< <(look_at_members) 4< <(look_at_host) # at once: they wait for addresses that nobody has yet
  places=$(find_places | tr -c '[:print:]\n\t' '?' | sort -V | uniq)
  show '[01]' 'YOURS, before an old address goes (at once, if it has gone): these must know the new address, too'
  show 2 'Yours, when there is time'
  [[ -n ${1-} ]] || { cat <&3 && cat <&4 && next_line "$ORDER"; }
}
stop() { printf 'check.sh: %s\n' "${2//[^[:print:]]/?}" >&2 && exit "$1"; }
note() { printf '    %s\n' "${*//[^[:print:]]/?}"; } # what other machines say could clear the screen

# ============================================================ the members, this host, the ways between them, and what comes next
ask_etcd() { timeout 15 "$ETCDCTL" --endpoints="$LOCAL" "${TLS[@]}" "$@"; }
show_members() {
  find_etcdctl
  printf 'cluster %x\n' "$(ask_etcd member list -w fields | sed -n 's/^"ClusterID" : \([0-9]*\)$/\1/p')"
  ask_etcd member list | sed -nE 's/^([0-9a-f]+), started, ([^,]+), ([^,]+),.*/member \1 \2 \3/p'
}
show_ticket() {
  printf -- '----- etcd-renumber %s %s, %s -----\ndigest %s, this folder sha256 %s\n' "$CLUSTER" "$CHANGE" "$HOST" "$DIGEST" "$(sha256sum <"$HERE/SHA256SUMS" | cut -d ' ' -f 1)"
  sed 's/^/before: /' "$STATE/before.txt" 2>/dev/null # a host that keeps its address has none
  [[ $("$STATE/etcdctl" version 2>/dev/null) != *' 3.5.'@([1-9]|1[0-9])$'\n'* ]] || # it leaves the old addresses where 3.6 reads them
    printf 'before this cluster gets etcd 3.6: first 3.5.26 or later on every member\n'
  show_members | sed 's/^/after:  /' && printf -- '----- end -----\n'
}
look_at_members() {
  local entry at list leader rows name old new
  list=$(for entry in "${MEMBERS[@]#* }"; do for at in $entry; do members_at "$at" | paste -s & done | grep -m 1 . & done |
    sort | uniq -c | sort -rn | sed -n '1s/^ *[0-9]* //p') # as most of them have it. Each answers on one of its addresses
  find_etcdctl
  leader=$(ask_etcd endpoint status -w fields 2>/dev/null | sed -n 's/^"Leader" : \([0-9]*\)$/\1/p')
  printf '\n%s\n  %-16s %-9s %-9s %-11s %-7s %-12s %s\n' "$CLUSTER, change $CHANGE, digest $DIGEST, seen from $HOST" member recorded answers connected leads certificate address
  rows=$(for entry in "${MEMBERS[@]}"; do read -r name old new <<<"$entry" && look_at_member "$name" "$old" "$new" & done | sort -b) && printf '%s\n' "$rows"
  tr '\t' '\n' <<<"$list" | grep -vE "\],\"name\":\"($(printf '%s|' "${MEMBERS[@]%% *}"))\"|^$" | sed 's/[^[:print:]]/?/g; s/^/    in no plan, never started, or only learning: /'
  rows=$(grep -c '^  [^ ].* yes  ' <<<"$rows")
  [[ $((2 * rows)) -gt ${#MEMBERS[@]} ]] || note "NO QUORUM as seen from here: $rows of ${#MEMBERS[@]} members answer"
}
look_at_member() { # NAME OLD NEW -- its row, and what is wrong with it
  local at=$2 recorded='?' leads='?' connected=itself old new held away
  [[ $list != *"[\"https://$(in_brackets "$3"):$PEER_PORT\"],\"name\":\"$1\"}"* ]] || recorded=new at=$3
  [[ $list != *"[\"https://$(in_brackets "$2"):$PEER_PORT\"],\"name\":\"$1\"}"* ]] || recorded=old at=$2
  old=$(as=$2 cut_at='Date: ' members_at "$at") new=$(as=$3 cut_at='Date: ' members_at "$at") # does its certificate hold this one?
  held="${old:+old }${new:+new }only" held=${held/old new only/both} held=${held/#only/?} old=${old:-$new}
  [[ $1 == "$HOST" ]] || connected="$(ss -Htn state established "sport = :$PEER_PORT and ( dst $(in_brackets "$2") or dst $(in_brackets "$3") )" | wc -l) conn."
  [[ -z $leader ]] || leads=$([[ $list =~ \"id\":$leader,[^{]*\"name\":\"$1\" ]] && echo leads || echo -)
  printf '  %-16s %-9s %-9s %-11s %-7s %-12s %s\n' "$1" "$recorded" "$([[ -z $old ]] && echo no || echo yes)" "$connected" "$leads" "$held" "$at"
  [[ -z $old || $(sed 1,/^.$/d <<<"$old" | paste -s) == "$list" ]] || note "$1: has another list of members: it was cut off, or has just started"
  away=$(($(date -d "${old%%$'\r'*}" +%s || date +%s) - $(date +%s)))
  [[ ${away#-} -lt 60 || -z $old ]] || note "$1: its clock differs by $away s: repair NTP"
}
look_at_host() {
  local pid words='' entry file states='' name old new port
  read -r pid _ <<<"$(pids_of etcd)"
  [[ -z $pid ]] || words="pid $pid, $([[ $(cat "/proc/$pid/cmdline" "/proc/$pid/environ" | tr '\0' ' ') == *"=https://$(in_brackets "$NEW"):$PEER_PORT "* ]] && echo new || echo old) arguments"
  note "etcd here: ${words:-does not run}"
  for entry in "${REVIEWED[@]}"; do
    file=${entry#*  }
    entry=$([[ $(sha256sum "$file" 2>/dev/null) == "$entry" ]] && echo old || echo UNKNOWN)
    ! cmp -s "$file" "$HERE/manifests/${file##*/}" || entry=new
    [[ $entry == old && ! -e $HERE/manifests/${file##*/} ]] || states+=", ${file##*/} $entry"
  done
  note "manifests here: ${states#, }"
  type awk cmp du find flock getent ip openssl pgrep ss sysctl systemctl timeout 2>&1 >/dev/null | sed -n 's/.*type: \(.*\): not found/    MISSING, and runbook.sh needs it: \1/p'
  [[ -n $(pids_of kubelet) ]] || note 'kubelet here: does not run'
  file=$(sed -nE "s/^staticPodPath: *[\"']?([^\"' ]*[^\"' /]).*/\1/p" /var/lib/kubelet/config.yaml)
  [[ ${file:-$MANIFESTS} == "$MANIFESTS" ]] || note "KUBELET READS ITS PODS FROM $file, and this change writes to $MANIFESTS: let staticPodPath name that folder"
  [[ $OLD == "$NEW" || -n $(ip "-$FAMILY" route show proto 148) || $(tr '\0' ' ' <"/proc/$(pids_of kubelet)/cmdline") =~ \ --node-ip[=\ ][^0:] ]] || # 0.0.0.0 and :: let it choose
    note "kubelet has no address in --node-ip: the Node keeps $OLD until that goes. Better: --node-ip=$OLD in /var/lib/kubelet/kubeadm-flags.env now; move changes it"
  grep -rqswF "$NEW" /etc/{netplan,network,NetworkManager,sysconfig,systemd/network} || note "no network configuration here names $NEW: unless DHCP gives it, the next boot loses it"
  ! systemctl is-active systemd-networkd NetworkManager >/dev/null || # one of them is enough
    note 'systemd-networkd and NetworkManager remove routes that they did not make: change addresses with ip until finish, else rerun move'
  printf '\nNew addresses, as seen from here (no answer: no host has it yet, or a firewall is between):\n'
  [[ -n $(ip -o address show to "$NEW") || $(knock "$NEW" "$PEER_PORT") == 'no answer' ]] || note "$NEW IS IN USE: another host has it, or a router answers for it" &
  for entry in "${MEMBERS[@]}"; do
    read -r name old new <<<"$entry"
    for port in "$PEER_PORT" "$CLIENT_PORT" "$API_PORT"; do [[ $name == "$HOST" ]] || note "$name $new port $port: $(knock "$new" "$port")" & done
    { ip "-$FAMILY" -o route show "$new" && ip "-$FAMILY" -o route show "$old"; } | grep -v 'proto 14[78]' | sed "s/^/    $name: move replaces this route, which somebody else has made: /"
  done | sort -u
}
knock() { # ADDRESS PORT -- a refusal is an answer, too
  [[ $(timeout 1 bash -c "exec 3<>/dev/tcp/$1/$2 && echo refused" 2>&1) != *refused* ]] || { echo open && return; }
  if [[ $(ip neigh show "$1") == *lladdr* ]]; then echo 'FILTERED: have this flow opened'; else echo 'no answer'; fi
}
next_line() { # ORDER: the first line of RUNBOOK.md for this host that neither its journal nor its addresses show to be done
  local entry what=''
  for entry in $1 ''; do
    case ${entry#*:} in
      '') what='nothing is left to do on this host' ;;
      add) [[ -n $(ip -o address show to "$NEW") ]] || what="add $NEW; keep $OLD" ;;
      remove) [[ -z $(ip -o address show to "$OLD") ]] || what="once bash runbook.sh verify move ends with 0: remove $OLD" ;;
      *) has_ended "${entry#*:}" || what="bash runbook.sh apply ${entry#*:}" ;;
    esac
    [[ -z $what ]] || break
  done
  note "next: ${entry:+line ${entry%:*}: on $HOST: }$what"
}
# ============================================================ what names an old address. The rest of a line may be secret
olds='' begin='(^|[^0-9.]|[^0-9][.])' end='[.]?([^0-9.]|$)' # 192.168.110.1 is not in 192.168.110.10
name_olds() {
  [[ $FAMILY == 4 ]] || begin='(^|[^0-9a-f:]|[^0-9a-f]:)' end=':?([^0-9a-f:]|$)'
  shopt -s nocasematch # IPv6 may have capitals, and more zeros
  olds=$(printf '%s\n' "${MEMBERS[@]}" | awk '$2 != $3 { print $2 }' | sed -E '/:/!s/[.]/[.]/g; /:/{s/::/:_/; s/([0-9a-f]+)/0*\1/g; s/_/(0*:)+/;}' | paste -sd '|')
}
show_others() { # plans of this cluster that were begun here: what they left explains a refusal
  for name in "${STATE%/*}"/*/backup; do
    [[ ! -d $name || $name == "$STATE/backup" || $(grep '"event":"end","verb":"apply","phase":"finish"' "${name%/*}/journal.jsonl" 2>/dev/null) == *'"exit":0,'* ]] ||
      printf '0\tAnother change of this cluster\tplan %s has not ended here: carry on or undo with its folder\n' "$(basename "${name%/*}")"
  done
}
find_places() { # RANGES hold an old address and not its new one
  local at=$OLD name && name_olds && olds+=${RANGES:+|$RANGES} && show_others
  [[ $(api "$at" /readyz) == ok ]] || { at=$NEW && [[ $(api "$at" /readyz) == ok ]]; } || printf '1\tNOT LOOKED AT: ConfigMaps of kubeadm\tkube-apiserver of this host is not ready\n'
  for name in kube-system/kube{-proxy,adm-config} kube-public/cluster-info; do report "ConfigMap $name" "$(api "$at" "/api/v1/namespaces/${name%/*}/configmaps/${name#*/}")"; done
  if [[ $HOST == "${MEMBERS[0]%% *}" ]]; then find_in_objects; else printf '2\tPolicies, webhooks and other objects of the API\tbash check.sh on %s lists them\n' "${MEMBERS[0]%% *}"; fi
  find_in_files
  [[ $OLD == "$NEW" ]] || ip "-$FAMILY" -o route show | grep " src $OLD " | grep -vE ' proto (kernel|147)' | sed "s/^/1\tRoutes that the kernel deletes together with $OLD: add them with src $NEW\t/"
  [[ $OLD == "$NEW" ]] || ss -Htn state established "( sport = :$API_PORT or sport = :$CLIENT_PORT ) and src $(in_brackets "$OLD")" | sed -E 's/ *$//; s/:[0-9]+$//; s/.* //; s/^\[(::ffff:)?//; s/\]$//' | sort -u |
    grep -vFx "$(printf '%s\n' "${MEMBERS[@]#* }" | tr ' ' '\n')" | head -n 20 | sed "s/^/1\tCallers of $OLD: load balancers, workers and jobs must know $NEW; pods follow by themselves\t/"
}
report() { # PLACE TEXT
  local text=$2 todo
  while [[ $text =~ $begin($olds)$end ]]; do
    todo=$(what_to_do "$1" "${BASH_REMATCH[2]}" "$2") && printf '%s\t%s: %s\n' "$todo" "${1//[^[:print:]]/?}" "${BASH_REMATCH[2]}"
    text=${text#*"${BASH_REMATCH[2]}"}
  done
}
find_in_objects() { # Nodes, Pods and the like follow by themselves, but for the balancer of Sealos on workers; Secrets are not read
  local kinds place text ask scratch
  scratch=$(mktemp -d) # for each kind kubectl up to 1.25 asks for all kinds again, which takes minutes, unless it can keep them
  ask=(timeout 60 kubectl --kubeconfig=/etc/kubernetes/admin.conf --cache-dir="$scratch" --request-timeout=10s)
  kinds=$("${ask[@]}" api-resources --verbs=list -o name 2>/dev/null | grep -vE '^(events|pods|nodes|secrets|leases|endpointslices|replicasets|controllerrevisions|cilium(nodes|endpoints)|ipamblocks)([.]|$)' | paste -sd ,)
  [[ -n $kinds ]] && "${ask[@]}" get "$kinds" -A -o jsonpath='{range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name}{"\t"}{@}{"\n"}{end}' >"$scratch/all" 2>/dev/null
  [[ $? != 124 && -n $kinds ]] || printf '1\tNOT LOOKED AT: policies, webhooks and other objects\tkubectl is not here, or gets no answer: look for old addresses from a machine that has it\n'
  "${ask[@]}" get pods -n kube-system -o jsonpath='{range .items[*]}Pod kube-system/{.metadata.name}{"\t"}{.spec.containers}{"\n"}{end}' 2>/dev/null | grep '^Pod [^[:blank:]]*lvscare' >>"$scratch/all"
  while IFS=$'\t' read -r place text; do
    [[ ! $place =~ ^[a-z0-9]+\ [^\ ]+$ || $place == *' default/kubernetes' ]] || report "${place/ \// }" "$text"
  done < <(grep -iE "$olds" "$scratch/all" 2>/dev/null)
  rm -rf "$scratch"
}
find_in_files() { # private keys are not opened
  local file line
  while IFS= read -r -d '' file && IFS= read -r line; do report "$file:${line%%:*}" "${line#*:}"; done < <({
    # shellcheck disable=SC2046 # words: the files that flags of kube-apiserver name
    timeout 60 find -H /etc /root /home /opt /usr/local/{bin,sbin} /var/{spool/cron,lib/kubelet,lib/cloud/seed} \
      $(sed -nE "s/^ *- [\"']?--[a-z-]*(config|webhook)[a-z-]*=(\/[^\"' ]+).*/\2/p" "$MANIFESTS/kube-apiserver.yaml" 2>/dev/null) -maxdepth 5 \
      \( -path "${HERE%/hosts/"$HOST"}" -o -path '/var/lib/kubelet/*/*' -o -name .git -o -name '*cache' \) -prune -o \
      -type f -size -1024k ! -name '*.key' ! -name '*-key.pem' ! -name '*.log' ! -name '.*_history' ! -name known_hosts -print0 2>/dev/null
    [[ $? != 124 ]] || printf 'check.sh: not every file was looked at within 60 s\n' >&2
  } | sort -zu | nice xargs -0r grep -IHZniE "$olds" 2>/dev/null)
}
what_to_do() { # PLACE ADDRESS TEXT: 1: whoever reads it is cut off when the address goes. 2: there is time. Nothing: runbook.sh does it.
  local file=${1%:*} exchanged='^/etc/kubernetes/((super-)?admin|controller-manager|scheduler|kubelet)[.]conf$|^/etc/[^/]*/kubelet|kubelet[.]service|^/var/lib/kubelet/'
  [[ ! (($2 == "$OLD" && $file =~ $exchanged && $3 =~ (server|address|node-ip|Address)[:=\ ]) || (" ${REVIEWED[*]} " == *" $file "* && $(grep -cwF "$2" "$HERE/manifests/${file##*/}" 2>/dev/null) == 0)) ]] || { has_ended move && file=exchanged; } || return 1
  case $3 in *IPAddressAllow*) file+=firewalld ;; *etcd[_-]endpoints*) file+=calico ;; esac # whom kubelet's unit lets through; where a network plugin has its store
  case $file in
    exchanged*) printf '1\trunbook.sh should have exchanged these: bash runbook.sh apply move' ;;
    'ConfigMap kube-system/kube-proxy') printf '1\tkube-proxy: kubectl -n kube-system edit configmap kube-proxy; kubectl -n kube-system rollout restart ds/kube-proxy' ;;
    'ConfigMap kube-system/kubeadm-config') printf '1\tkubeadm: kubectl -n kube-system edit configmap kubeadm-config' ;;
    'ConfigMap kube-public/cluster-info') printf '1\tHosts that join: kubectl -n kube-public edit configmap cluster-info' ;;
    *haproxy* | *nginx* | *keepalived* | *kube-lb* | *kube-vip* | *lvscare* | *envoy*) printf '1\tLoad balancers' ;;
    /etc/hosts.* | *firewalld* | *ufw* | *tables* | *polic[iy]* | *networkset* | *hostendpoint* | *cidrgroup*) printf '1\tPacket filters, network policies' ;;
    /etc/hosts | /etc/resolv.conf | *dnsmasq* | /etc/unbound* | /etc/bind* | /etc/named* | *coredns | *nodelocaldns) printf '1\tNames and DNS' ;;
    /etc/environment* | /etc/apt/* | *system.conf* | *proxy* | *kubelet*) printf '1\tNO_PROXY' ;;
    *webhook* | customresourcedefinition* | apiservice*) printf '1\tWebhooks by URL' ;;
    *calico* | *cilium* | *ovn* | /etc/cni/* | *kubernetes-services-endpoint | *bgp*) printf '1\tNetwork plugin, BGP: etcd_endpoints, k8sServiceHost, peers' ;;
    /etc/containerd* | /etc/docker* | /etc/containers* | /etc/crio* | persistentvolume* | storageclass* | *ceph* | /etc/fstab | /etc/exports*) printf '1\tRegistries, storage' ;;
    machine* | *kube-apiserver* | /etc/kubernetes/[!b]*.conf | "$MANIFESTS"/*) printf '1\tControl plane: what no phase of this change writes' ;;
    /etc/netplan* | /etc/network* | /etc/sysconfig/network* | /etc/systemd/network* | *cloud*) printf '2\tNetwork configuration, else the next boot brings it back' ;;
    *) printf '2\tEverything else' ;;
  esac
}
show() { # WHEN TITLE: a line of places is: when, whose work, the place, with tabs between.
  awk -F '\t' -v when="$1" -v title="$2" 'BEGIN { print "\n" title } $1 ~ when { if ($2 != last) print "    " $2; last = $2; print "        " $3 } END { if (!last) print "    nothing" }' <<<"$places"
}
has_ended() { # PHASE: it was carried out, and neither begun again nor taken back since
  local undone=prepare
  [[ $1 == pre* ]] || undone+='|move|quiesce|restore'
  [[ $1 != reconnect ]] || undone=- # its own host alone can take that back
  [[ $(grep -E "\"phase\":\"$1\",\"step\":\"\"|\"verb\":\"undo\",\"phase\":\"($undone)\",\"step\":\"\"" "$STATE/journal.jsonl" 2>/dev/null | tail -n 1) == *'"event":"end","verb":"apply"'*'"exit":0,'* ]]
}
last_phase() { awk -F '"' '$8 $12 == "beginapply" { last = $16 } $8 $12 $16 == "endundo" last && /"exit":0,/ { last = "" } END { print last }' "$STATE/journal.jsonl" 2>/dev/null; } # begun last and not taken back
main "$@"
