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
  #: old_stays
  need 3 "give it --node-ip=$OLD, in /var/lib/kubelet/kubeadm-flags.env, and restart it; move changes that" node_can_follow
  #: objects
  [[ $ORDER != *:cluster* || -n $(type -P kubectl) ]] || refuse 3 'kubectl is not on this host' 'install it, of the version of this cluster: the phase cluster needs it'
  need 3 'repair that member first; bash check.sh shows all of them. If a host lost its old address before its move: bash reconnect.sh on, on every host' members_are_well all
}

prepare() { # changes nothing that runs: backups, one snapshot, certificates that hold both addresses.
  local file
  need_ready
  step 'Copy manifests and certificates, and etcdctl, which is needed while etcd is down'
  #: restore
  [[ ! -x ${ETCDCTL%ctl}utl || -x $STATE/etcdutl ]] || run install "${ETCDCTL%ctl}utl" "$STATE/etcdutl"
  if [[ ! -x $STATE/etcdctl ]]; then
    run cp "$ETCDCTL" "$STATE/.etcdctl"
    run sync "$STATE/.etcdctl" # else a power loss may leave it empty, and an empty script ends with 0
    run mv "$STATE/.etcdctl" "$STATE/etcdctl"
  fi
  if [[ ! -d $BACKUP ]]; then
    run rm -rf "$BACKUP.part"
    run install -d -m 0700 "$BACKUP.part/manifests"
    #: !restore
    run cp -aL "${REVIEWED[@]#*  }" "$BACKUP.part/manifests/"
    #: restore
    for file in "${REVIEWED[@]##*/}"; do run cp -aL "$(compgen -G "$MANIFESTS*/$file")" "$BACKUP.part/manifests/"; done # a host without data has etcd.yaml in STOPPED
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
  #: !restore {
  remove_routes "$OLD" # left by `undo move`, and needed until NEW was removed
  wait_for 60 'every member is healthy' members_are_well all
  #: }
  [[ ! -d $BACKUP ]] || run mv "$BACKUP" "$BACKUP.$(date +%s)" # the next prepare copies what is there then
}

# move: this host leaves OLD for NEW; undo_move is the same, exchanged. Meanwhile etcd and the API of this host are down for seconds.
move() { change_address "$OLD" "$NEW" "$HERE/manifests"; }
undo_move() { change_address "$NEW" "$OLD" "$BACKUP/manifests"; }
#: replace
leave() { if [[ $MODE == verify ]] && ! has_address "$NEW"; then need 3 'bash runbook.sh apply leave' is_stopped; else change_address "$OLD" "$NEW" "$HERE/manifests"; fi; }
#: replace
undo_leave() { change_address "$NEW" "$OLD" "$BACKUP/manifests"; }

change_address() { # FROM TO MANIFESTS: refusals stand before the first change. Killed after any command, the same call goes on.
  local from=$1 to=$2 manifests=$3 file
  need_reviewed_host
  #: !apiservers {
  #: objects
  [[ $to == "$NEW" ]] || need 3 'first: bash runbook.sh undo cluster' names_no_new
  #: }
  #: certificates
  [[ $to == "$NEW" ]] || need 3 'first: bash runbook.sh undo narrow' is_wide
  need 3 'first: bash runbook.sh apply prepare' is_prepared_for "$to" "$manifests"
  #: !replace
  need 3 "ip address add $to/PREFIX dev INTERFACE, and add it to the network configuration. After reconnect: bash reconnect.sh on" has_address "$to"
  #: replace
  [[ "$to $PHASE" == "$NEW leave" || "$to $PHASE" == "$OLD move" ]] || need 3 "let this host leave $from for $to first" has_address "$to"
  need 3 'repair that member first; bash check.sh shows all of them. If a host lost its old address before its move: bash reconnect.sh on, on every host. If etcd of this host is down, and that member cannot be repaired: --without NAME' members_are_well others
  #: !apiservers
  need 3 'repair it first: the API of this host is about to stop. Or has admin.conf here expired? kubeadm certs check-expiration' other_apis_are_ready
  #: called
  [[ $from != "$OLD" || -z $(pids_of etcd) || -n $(members_at "$to") ]] || need 3 'correct its --etcd-servers, or its address in the mapping' apis_call "$from"
  need 3 'accept it with --accept-outage' others_keep_quorum
  #: endpoint
  [[ $to == "$NEW" || $HOST == "${MEMBERS[0]%% *}" ]] || need 3 'add that address on its host first' old_endpoint_answers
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
    #: !no_kubelet {
    if [[ -n $(pids_of etcd) ]]; then
      step 'Restart kubelet: one that cannot start must be found while etcd runs'
      run systemctl restart kubelet
      wait_for 30 'kubelet runs and listens' kubelet_listens
    fi
    #: }
    step "Record $to for $HOST before it listens there: the others call it where it is recorded, and nowhere else"
    record_address "$to"
    #: !no_kubelet {
    step 'Stop kubelet, so that nothing is started again; the API before its etcd, so that a load balancer sees a closed port'
    run systemctl stop kubelet
    #: }
    #: !apiservers {
    end_processes 5 kube-controller kube-scheduler
    renewed=$(renewals "$from" | sed -n '/node-lease/p') # the Node's Lease: its renewal proves that kubelet is back. verify and release check the others
    end_processes 3 kube-apiserver                       # requests under way end by then; an older one would wait a minute for its watches
    #: }
    # A last look at the others: two people may move two hosts at once. Where etcd is down already, a run was killed: there is no way but on.
    ! changes || [[ -z $(pids_of etcd) ]] || asked_again members_are_well others || go_back "$from" "$to"
    #: !unit
    end_processes 30 etcd
    #: unit
    run systemctl stop "$UNIT"
    #: replace
    has_address "$to" || { note "NOW $HOST must leave $from for $to. Its etcd, its API and kubelet are down until the next line" && return 0; }
    step "Put the new files in place, and start everything on $to"
    put_drafts_in_place
    ! is_reconnected || run bash "$HERE/reconnect.sh" again # its NAT must lead to the address on which etcd listens from now on
    run systemctl daemon-reload
    #: unit {
    may_fail=yes run systemctl reset-failed "$UNIT" # fails if systemd has unloaded the unit
    run systemctl start --no-block "$UNIT"          # systemd would wait for a leader
    #: }
    #: !no_kubelet
    run systemctl start kubelet
  fi
  wait_for 60 "kubelet runs, and etcd answers on $to" runs_on "$to"
  record_address "$to" # the first call did nothing where the others cannot write without this member
  #: !apiservers
  wait_for 90 "every member is healthy, Kubernetes works on $to, and nothing here calls $from" all_is_well "$to" "$from"
  #: apiservers
  wait_for 60 "every member is healthy, and etcd here calls nobody from $from" all_is_well "$to" "$from"
  #: called
  wait_for 180 "every kube-apiserver calls etcd on $to" apis_call "$to"
  remove_routes "$from" # one of the kind `local` would outlive its address
  remove_drafts
}
draft_files() { # of change_address, whose from, to and manifests it reads
  #: !apiservers {
  local script && script=$(change_server "$from" "$to")
  #: endpoint
  if [[ $to == "$NEW" ]]; then script+=";$(change_server "${ENDPOINT% *}" "${ENDPOINT#* }")"; else script+=";$(change_server "${ENDPOINT#* }" "${ENDPOINT% *}")"; fi
  for file in "$KUBERNETES"/{admin,super-admin,controller-manager,scheduler,kubelet}.conf; do draft "$file" sed -E "$script" "$file"; done
  #: }
  #: hosts_file
  draft /etc/hosts sed -E "s#^([[:space:]]*)${from//./\\.}([[:space:]])#\\1$to\\2#I" /etc/hosts
  #: !no_kubelet {
  [[ $MODE == verify || $(systemctl show kubelet -p NeedDaemonReload) != *=yes ]] || run systemctl daemon-reload # else a unit that was edited is first tried when etcd is down
  for file in $(files_of_kubelet); do
    draft "$file" sed -E "s#(--(node-ip|address)[= ]|^(address|healthzBindAddress): *)([\"']?([^ \"']*,)?)${from//./\\.}([ ,\"']|\$)#\\1\\4$to\\6#gI" "$file"
  done
  #: }
  for file in "${REVIEWED[@]#*  }"; do [[ ! -f $manifests/${file##*/} ]] || draft "$file" cat "$manifests/${file##*/}"; done # that of etcd last
}

release() { # after the old address was removed: closes what still uses it
  need 3 "once bash runbook.sh verify move ends with 0: ip address del $OLD/PREFIX dev INTERFACE" has_no_address "$OLD"
  need 3 'first: bash runbook.sh apply move' runs_on "$NEW"
  #: old_stays
  need 3 "let it listen on $NEW, and restart it" nothing_listens_on_old
  [[ -z $(old_on_lo) ]] || run ip address del "$OLD" dev lo # reconnect.sh has put it there
  local calls && calls=$(ss -Htn state established src "$(in_brackets "$OLD")")
  #: old_stays
  [[ $OLD_STAYS == no ]] || calls=''
  if [[ -n $calls ]]; then
    #: !apiservers
    renewed=$(renewals "$NEW") # remember the Leases: their holders must renew them after the cut
    step "Close what still calls from $OLD: it would notice only after 45 s. Some kernels cannot, and say nothing"
    run ss -Kt state established src "$(in_brackets "$OLD")"
  fi
  #: !apiservers {
  looks=1 wait_for 60 "the Node does not report $OLD" node_left "$OLD"
  if pods_report "$OLD"; then
    step 'Restart kubelet: a pod of the host keeps the address that the Node had when kubelet first saw the pod'
    run systemctl restart kubelet
  fi
  #: }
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
