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
  #: !restore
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
  #: unit
  for file in "${REVIEWED[@]#*  }"; do [[ $file == "$MANIFESTS"/* || $(systemctl show "$UNIT" -p FragmentPath -p EnvironmentFiles) == *"$file"* ]] || note "SYSTEMD DOES NOT READ $file: systemctl cat $UNIT"; done
  type awk cmp du find flock getent ip openssl pgrep ss sysctl systemctl timeout 2>&1 >/dev/null | sed -n 's/.*type: \(.*\): not found/    MISSING, and runbook.sh needs it: \1/p'
  #: !no_kubelet {
  [[ -n $(pids_of kubelet) ]] || note 'kubelet here: does not run'
  file=$(sed -nE "s/^staticPodPath: *[\"']?([^\"' ]*[^\"' /]).*/\1/p" /var/lib/kubelet/config.yaml)
  [[ ${file:-$MANIFESTS} == "$MANIFESTS" ]] || note "KUBELET READS ITS PODS FROM $file, and this change writes to $MANIFESTS: let staticPodPath name that folder"
  #: }
  #: !apiservers
  [[ $OLD == "$NEW" || -n $(ip "-$FAMILY" route show proto 148) || $(tr '\0' ' ' <"/proc/$(pids_of kubelet)/cmdline") =~ \ --node-ip[=\ ][^0:] ]] || # 0.0.0.0 and :: let it choose
    note "kubelet has no address in --node-ip: the Node keeps $OLD until that goes. Better: --node-ip=$OLD in /var/lib/kubelet/kubeadm-flags.env now; move changes it"
  grep -rqswF "$NEW" /etc/{netplan,network,NetworkManager,sysconfig,systemd/network} || note "no network configuration here names $NEW: unless DHCP gives it, the next boot loses it"
  #: !restore {
  ! systemctl is-active systemd-networkd NetworkManager >/dev/null || # one of them is enough
    note 'systemd-networkd and NetworkManager remove routes that they did not make: change addresses with ip until finish, else rerun move'
  #: }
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
      #: replace
      replace) [[ -z $(ip -o address show to "$OLD") ]] || what="let this host leave $OLD for $NEW" ;;
      #: objects
      cluster) [[ $(grep -E "\"phase\":\"(cluster|${above-})\",\"step\":\"\".*\"exit\":0," "$STATE/journal.jsonl" 2>/dev/null | tail -n 1) == *'"end","verb":"apply","phase":"cluster"'* ]] || what='bash runbook.sh apply cluster' ;;
      *) has_ended "${entry#*:}" || what="bash runbook.sh apply ${entry#*:}" ;;
    esac
    [[ -z $what ]] || break
    #: objects
    above=${entry#*:} # where a phase has two lines, the second one is done if it came after the line above
  done
  note "next: ${entry:+line ${entry%:*}: on $HOST: }$what"
}
