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
  #: !apiservers {
  [[ $(api "$at" /readyz) == ok ]] || { at=$NEW && [[ $(api "$at" /readyz) == ok ]]; } || printf '1\tNOT LOOKED AT: ConfigMaps of kubeadm\tkube-apiserver of this host is not ready\n'
  for name in kube-system/kube{-proxy,adm-config} kube-public/cluster-info; do report "ConfigMap $name" "$(api "$at" "/api/v1/namespaces/${name%/*}/configmaps/${name#*/}")"; done
  if [[ $HOST == "${MEMBERS[0]%% *}" ]]; then find_in_objects; else printf '2\tPolicies, webhooks and other objects of the API\tbash check.sh on %s lists them\n' "${MEMBERS[0]%% *}"; fi
  #: }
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
  #: hosts_file
  [[ "${1%:*} $2" != "/etc/hosts $OLD" ]] || return 1
  #: objects
  [[ ! $1 =~ ^ConfigMap\ kube-(system/kube(adm-config|-proxy)|public/cluster-info)$ ]] || return 1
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
