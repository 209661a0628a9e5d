host='' old='' new='' moved='' # the member on this host, none on a worker; OLD NEW of each other one that has left its old address

main() {
  local entry name from to unit pid way=() there=0 running=0
  [[ ${1-} != @(-h|--help|help) ]] || exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
  [[ $EUID == 0 ]] || stop 2 "not root: sudo bash reconnect.sh ${1-}"
  find_this_host
  case ${1-status} in
    on) switch_on ;;
    again) find_routes && put_rules ;; # runbook.sh asks for it where etcd here changes its address: kubelet is stopped then
    off) find_routes && switch_off ;;
    status) printf 'reconnect is %s here\n' "$([[ -n $(ip "-$FAMILY" route show proto "$ROUTES")$(own_on_lo) ]] && echo on || echo off)" ;;
    *) stop 2 "not understood: $*: bash reconnect.sh --help" ;;
  esac
  [[ ${1-} == @(again|off) ]] || for entry in "${MEMBERS[@]}"; do say_what_answers <<<"$entry" & done | sort
}
say_what_answers() { read -r name from _ && printf '  %s on %s: etcd %s, API %s\n' "$name" "$from" "$(knock "$from" "${PORTS##*,}")" "$(knock "$from" "$API_PORT")"; }
stop() { printf 'reconnect.sh: %s\n' "$2" >&2 && exit "$1"; }
run() { printf '# %s\n' "$*" && "$@"; }
has() { [[ -n $(ip -o address show to "$1") ]]; }
pids_of() { pgrep -x --ns 1 --nslist net "$1"; } # none of a container with a network of its own
own_on_lo() { [[ $old == "$new" ]] || ip -o address show dev lo to "$old"; }
# knock ADDRESS PORT -- closed: a host has the address. waiting: it takes the call and `read` times out, as with an API that starts, or has no etcd.
knock() { case $(timeout 2 bash -c "exec 3<>/dev/tcp/$1/$2 && echo open && printf 'GET / HTTP/1.0\n\n' >&3 && read -rt 0.3 <&3; echo \$?" 2>&1) in open*142) echo waiting ;; open*) echo open ;; *refused*) echo closed ;; *) echo silent ;; esac }
is_there() { case $(knock "$1" "${PORTS##*,}") in open) running=$((running + 1)) ;; silent) [[ $(knock "$1" "$API_PORT") != silent ]] ;; esac } # counts etcds, too. A firewall may open one port only
find_this_host() {
  for entry in "${MEMBERS[@]}"; do read -r host old new <<<"$entry" && ! has "$new" || return 0; done
  for entry in "${MEMBERS[@]}"; do read -r host old _ <<<"$entry" && new=$old && ! has "$old" || return 0; done # it has not moved
  host='' old='' new=''
  [[ ! -e /etc/kubernetes/manifests/etcd.yaml && ! -d /var/lib/etcd/member ]] ||
    stop 3 "this host has an etcd, but no address of a member: $(ip "-$FAMILY" -o address show scope global | awk '{ print $4 }' | paste -sd ' ')"
}
switch_on() {
  for entry in "${MEMBERS[@]}"; do
    read -r name from to <<<"$entry"
    [[ $name != "$host" ]] || { there=$((there + 1)) && continue; }
    ! has "$from" || stop 3 "$from, the old address of $name, is on this host: give it another address first. Left on lo by a wrong MEMBERS? ip address del $from/$BITS dev lo"
    run ip neigh flush to "$from" # this host may still remember who had it
    if is_there "$to" || { is_there "$from" && to=$from; }; then there=$((there + 1)); else printf '  nobody answers on %s, the new address of %s: is it up? Once it is, on its old one: here off, then on\n' "$to" "$name"; fi
    [[ $from == "$to" || -z $(way_to "$to") ]] || moved+="$from $to"$'\n'
  done
  [[ $moved$old != "$new" ]] || stop 3 'no member has left its old address. Are old and new exchanged above, in MEMBERS?'
  ((2 * there > ${#MEMBERS[@]})) || stop 3 "$there of ${#MEMBERS[@]} members answer, or refuse a call, on port ${PORTS##*,} or $API_PORT: etcd needs more than half of them"
  if [[ $old != "$new" ]] && ! has "$old"; then
    [[ $FAMILY == 6 ]] || run sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2 # no ARP for the old address: another machine may have it by now
    run ip address add "$old/$BITS" dev lo
  fi
  while read -r from to; do # a call needs a route before NAT sees it
    [[ -z $from ]] || { read -ra way < <(way_to "$to") && run ip route replace "$from" "${way[@]}" proto "$ROUTES" metric 4096; }
  done <<<"$moved"
  put_rules
  [[ $old == "$new" || -n $(pids_of etcd) ]] || for pid in $(pids_of kube-apiserver); do run kill -KILL "$pid" || true; done # without etcd the API hangs, and kubelet asks it before starting etcd
  for unit in kubelet etcd k3s rke2-server k0scontroller; do
    [[ $unit:$(systemctl is-enabled "$unit" 2>/dev/null):$(systemctl is-active "$unit" 2>/dev/null) != @(kubelet:*:active|*:enabled:!(active)) ]] || run systemctl restart --no-block "$unit" # resets the back-off
  done
  [[ -n $host ]] && comes_up "${PORTS##*,}" || return 0 # before the next host: two etcds that start at once stall each other
  [[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ]] || ((2 * (running + 1) <= ${#MEMBERS[@]})) || comes_up "$API_PORT" || true
}
comes_up() { for _ in {1..25}; do [[ $(knock "$old" "$1") == @(closed|waiting) ]] && sleep 0.2 || return 0; done && false; } # PORT of this host: 5 s to open, 12 s to answer. The API can once most etcds run
find_routes() { for entry in "${MEMBERS[@]}"; do read -r _ from to <<<"$entry" && [[ -z $(ip "-$FAMILY" route show "$from" proto "$ROUTES") ]] || moved+="$from $to"$'\n'; done; }
switch_off() { # first closes translated connections: they would hang. Some kernels cannot
  while read -r from _; do [[ -z $from || -z $(ss -Htn state established dst "$from/$BITS") ]] || run ss -Kt state established dst "$from/$BITS" || true; done <<<"$moved"
  ! nft list table "$IP" "$MARK" &>/dev/null || run nft delete table "$IP" "$MARK"
  remove_by_iptables
  run ip "-$FAMILY" route flush proto "$ROUTES"
  [[ -z $(own_on_lo) ]] || run ip address del "$old/$BITS" dev lo
}
way_to() { ip -o route get "$1" 2>/dev/null | sed -nE 's/.* (via [^ ]+) +(dev [^ ]+).*/\1 \2 onlink/p; t; s/.* (dev [^ ]+).*/via '"$1"' \1 onlink/p' | sed "$([[ $old == "$new" ]] || echo "s/\$/ src $new/")"; }
has_old_etcd() { [[ -n $host && ($old == "$new" || $(grep -ohswF -e "$old" -e "$new" /etc/{kubernetes/manifests/etcd.yaml,etcd.env,default/etcd,systemd/system/etcd.service} | sort -u) != "$new") ]]; }
takes_new() { ! has_old_etcd && [[ $(openssl x509 -noout -checkip "$new" -in /etc/kubernetes/pki/etcd/peer.crt 2>&1) == *'does match'* ]]; }
# put_rules -- calls to an old address go to the new one. etcd listens on one of them, and takes a caller by the addresses in its certificate.
put_rules() { { [[ -z $host ]] || has_old_etcd || moved+="$old $new"$'\n'; } && if nft -c "$(rules)" 2>/dev/null; then run nft "$(rules)"; else by_iptables; fi; }
rules() {
  there=$(sed '/^$/d; s/ / : /' <<<"$moved" | paste -sd ,) back=$(sed -E '/^$/d; s/(.*) (.*)/\2 : \1/' <<<"$moved" | paste -sd ,)
  printf 'add table %s %s; delete table %s %s; table %s %s {\n' "$IP" "$MARK" "$IP" "$MARK" "$IP" "$MARK"
  [[ -z $there ]] || printf ' chain output { type nat hook output priority -110; dnat to %s daddr map { %s }; }\n' "$IP" "$there"
  [[ -z $there || -z $host ]] || takes_new || printf ' chain input { type nat hook input priority 90; snat to %s saddr map { %s }; }\n' "$IP" "$back"
  [[ $old == "$new" ]] || ! has_old_etcd || printf ' chain prerouting { type nat hook prerouting priority -110; %s daddr %s tcp dport { %s } dnat to %s; }\n' "$IP" "$new" "$PORTS" "$old"
  [[ $old == "$new" ]] || printf ' chain postrouting { type nat hook postrouting priority 90; oifname != lo %s saddr %s snat to %s; }\n' "$IP" "$old" "$new"
  printf '}\n'
}
by_iptables() { # the same rules, where nft or the kernel cannot
  local add=("${IP}tables" -w -t nat -m comment --comment "$MARK")
  remove_by_iptables
  while read -r from to; do
    [[ -z $from ]] || run "${add[@]}" -I OUTPUT -d "$from" -j DNAT --to-destination "$to"
    [[ -z $from || -z $host ]] || takes_new || run "${add[@]}" -I INPUT -s "$to" -j SNAT --to-source "$from"
  done <<<"$moved"
  [[ $old == "$new" ]] || ! has_old_etcd || run "${add[@]}" -I PREROUTING -d "$new" -p tcp -m multiport --dports "$PORTS" -j DNAT --to-destination "$old"
  [[ $old == "$new" ]] || run "${add[@]}" -I POSTROUTING ! -o lo -s "$old" -j SNAT --to-source "$new"
}
remove_by_iptables() { while read -ra rule; do run "${IP}tables" -w -t nat "${rule[@]}"; done < <("${IP}tables" -w -t nat -S 2>/dev/null | sed -n "/comment $MARK/s/^-A/-D/p"); }
main "$@"
