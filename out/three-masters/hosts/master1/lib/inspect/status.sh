# shellcheck shell=bash
# What "runbook.sh status" and check.sh print. Nothing here changes the host.

show_member_status() {
  require_right_host
  if [[ -z $PHASE ]]; then
    note_unfinished_changes
  fi
  show_references
  # A query that fails must not hide the rest of the report.
  (
    set +o errexit
    show_members
    show_this_host
    show_new_addresses
    true
  ) 9>&-
}

# A control plane node without a member cannot query the peer port of etcd.
show_control_plane_status() {
  require_right_host
  show_references
  print_line ''
  print_line 'This host:'
  note "files: $(describe_file_versions)"
  show_blocking_problems
  note "For the state of etcd, run check.sh on one of: ${MEMBERS[*]}"
}

require_right_host() {
  # Matches "- --name=master1" in a manifest, and "ETCD_NAME=master1" in an environment file.
  local name_setting="^[^#;]*(ETCD_NAME=| --name[= ])[\"']?([A-Za-z0-9._-]+).*"
  local file name

  name=$(
    while read -r _ file; do
      sed -nE "s/$name_setting/\\2/p" "$file" 2>/dev/null || true
    done < <(reviewed_files) | tail -n 1
  )
  # During a restore, etcd's manifest is not in its place.
  if [[ $name == "$HOST" || (-z $name && -n $(own_addresses)) ]]; then
    return 0
  fi
  problem wrong-host "this folder is for $HOST, but this host has ${name:-no etcd}"
  hint "Run it on $HOST."
  fail 4
}

show_next_step() {
  local step number name

  read -r step _ <<<"$(open_steps)"
  number=${step%%:*}
  name=${step#*:}
  print_line ''
  case $name in
    '') print_line "Nothing is left to do on $HOST." ;;
    add) print_line "Next on $HOST: step $number: add the address $NEW" ;;
    remove) print_line "Next on $HOST: step $number: remove the address $OLD" ;;
    replace) print_line "Next on $HOST: step $number: replace the address $OLD with $NEW" ;;
    *) print_line "Next on $HOST: ${number:+step $number: }bash runbook.sh apply $name" ;;
  esac
}

# ----------------------------------------------------------------------------------------- members

# member_row NAME REGISTERED ANSWERS CONNECTIONS LEADER CERTIFICATE ADDRESS
member_row() {
  printf '  %-16s %-11s %-8s %-12s %-7s %-12s %s\n' "$@"
}

show_members() {
  local leader_id name rows answering

  if ! read_member_list; then
    show_warning
  fi
  leader_id=$(query_etcd "$(local_endpoint)" endpoint status -w fields 2>/dev/null |
    field_value Leader)

  print_line ''
  print_line "Members of $CLUSTER as seen from $HOST (change $CHANGE, digest $DIGEST):"
  member_row MEMBER REGISTERED ANSWERS CONNECTIONS LEADER CERTIFICATE ADDRESS
  # All at once, because a member that does not answer takes several seconds.
  rows=$(
    for name in "${MEMBERS[@]}"; do
      show_member "$name" "$leader_id" &
    done | sort -b
  )
  printf '%s\n' "$rows"

  if [[ -n $member_list ]] && ! has_only_planned_members; then
    show_warning
  fi
  answering=$(awk '$3 == "yes"' <<<"$rows" | wc -l)
  if ! is_majority "$answering"; then
    problem no-quorum "no quorum: $answering of ${#MEMBERS[@]} members answer this host"
    show_warning
  fi
}

# show_member NAME LEADER_ID
show_member() {
  local name=$1 leader_id=$2
  local old=${OLD_ADDRESS[$name]} new=${NEW_ADDRESS[$name]}
  local registered='?' answers=no connected=- leader='?' certificate='?'
  local address with_old with_new error

  address=$(registered_address "$name")
  case $address in
    "$old") registered=old ;;
    "$new") registered=new ;;
    *) address=$old ;;
  esac

  # A member answers these queries only if its certificate contains the expected address.
  open_request_log
  with_old=$(members_at "$address" "$old")
  error=$(request_error)
  with_new=$(members_at "$address" "$new")
  # The certificate of a member that has moved need not contain the old address.
  if [[ $registered == new ]]; then
    error=$(request_error)
  fi
  case ${with_old:+old}${with_new:+new} in
    oldnew) certificate=both ;;
    old) certificate=old ;;
    new) certificate=new ;;
  esac
  if [[ -n $with_old$with_new ]]; then
    answers=yes
  fi

  if [[ $name != "$HOST" ]]; then
    connected=$(connections_from_member "$name" | wc -l)
  fi
  if [[ -n $leader_id && $(member_id "$name") == "$leader_id" ]]; then
    leader=leader
  elif [[ -n $leader_id ]]; then
    leader=-
  fi
  member_row "$name" "$registered" "$answers" "$connected" "$leader" "$certificate" "$address"

  if [[ $answers == no ]]; then
    note "$name cannot be queried$error [member-unreachable]"
  fi
  if [[ $answers == yes && ${with_old:-$with_new} != "$member_list" ]]; then
    note "$name has a different member list: it was cut off, or has just started." \
      '[member-list-differs]'
  fi
  if [[ $answers == yes && $name != "$HOST" ]]; then
    show_clock_difference "$name" "$address"
  fi
}

# show_clock_difference NAME ADDRESS
show_clock_difference() {
  local name=$1 address=$2
  local header their_time difference

  header=$(https_request "$address" "$PEER_PORT" /version "${PEER_TLS[@]}" | sed -n 's/^Date: //p')
  if [[ -z $header ]] || ! their_time=$(date -d "${header%$'\r'}" +%s 2>/dev/null); then
    return 0
  fi
  difference=$((their_time - $(date +%s)))
  if ((${difference#-} >= 60)); then
    note "$name has a clock that differs by $difference s. Repair NTP. [clock-differs]"
  fi
}

# --------------------------------------------------------------------------------------- this host

show_this_host() {
  print_line ''
  print_line 'This host:'
  note "etcd: $(describe_etcd_process)"
  if [[ $HAS_KUBELET == yes ]] && is_running kubelet; then
    note 'kubelet: running'
  elif [[ $HAS_KUBELET == yes ]]; then
    note 'kubelet: not running'
  fi
  note "files: $(describe_file_versions)"

  show_blocking_problems
  if [[ $OLD != "$NEW" ]]; then
    show_address_warnings
    show_dependent_services
    show_firewalld_warning
  fi
}

describe_etcd_process() {
  local pid settings
  local version=old

  read -r pid _ <<<"$(pids_of etcd)"
  if [[ -z $pid ]]; then
    echo 'not running'
    return
  fi
  settings=$(cat "/proc/$pid/cmdline" "/proc/$pid/environ" | tr '\0' ' ')
  if [[ $settings == *"=$(peer_url "$NEW") "* ]]; then
    version=new
  fi
  echo "running as process $pid, with the $version address"
}

# Leaves out files that this change does not touch, unless somebody else has changed them.
describe_file_versions() {
  local checksum file version
  local text=''

  while read -r checksum file; do
    version=$(version_of "$file" "$checksum")
    if [[ $version != old || -e $HERE/manifests/${file##*/} ]]; then
      text+="${text:+, }${file##*/} $version"
    fi
  done < <(reviewed_files)
  printf '%s\n' "${text:-none changes}"
}

# preflight refuses for the same reasons.
show_blocking_problems() {
  local missing file

  missing=$(missing_programs)
  if [[ -n $missing ]]; then
    problem program-missing "these programs are not installed: $missing"
    show_warning
  fi
  if [[ $HAS_KUBELET == yes && $(static_pod_directory) != "$(readlink -m "$MANIFESTS")" ]]; then
    problem static-pod-path "kubelet reads static pods from $(static_pod_directory)"
    show_warning
  fi
  if [[ -n $SYSTEMD_SERVICE ]]; then
    for file in $(files_ignored_by_service); do
      problem file-not-read "systemd does not read $file for $SYSTEMD_SERVICE"
      show_warning
    done
  fi
}

show_address_warnings() {
  # In a move of the whole cluster, switch adds the flag.
  if [[ -n $API_PORT && $MOVES_CLUSTER == no ]] && is_running kubelet && ! kubelet_has_node_ip &&
    ! is_reconnected; then
    problem node-ip-missing "kubelet has no address in --node-ip, so the Node keeps $OLD until" \
      "that is removed. Better add --node-ip=$OLD to /var/lib/kubelet/kubeadm-flags.env now"
    show_warning
  fi
  if [[ $CUTS_OVER == yes ]]; then
    return 0
  fi
  if ! has_own_phase add-address && [[ -z $(network_files_with "$NEW") ]]; then
    problem address-not-persistent "$NEW is not yet in this host's network configuration." \
      'Unless DHCP assigns it, it would be lost at the next boot'
    show_warning
  fi
  # The exit status is 0 if at least one of them is active.
  if has_own_phase finish && systemctl is-active systemd-networkd NetworkManager >/dev/null; then
    note 'NOTE: until the last step, change addresses only with ip. Applying a network' \
      "configuration would remove this change's routes."
  fi
}

# systemd stops these together with the service that they depend on, and does not start them again.
show_dependent_services() {
  local service dependents

  for service in $(services_of_this_host); do
    dependents=$(
      query systemctl show "$service" -p RequiredBy -p BoundBy -p ConsistsOf |
        tr '= ' '\n' | awk '/[.]service$/ && $0 != "kubelet.service"' | sort -u | paste -sd ' '
    )
    if [[ -n $dependents ]]; then
      problem dependent-services "stopping $service also stops other services." \
        "After this host's steps, run: systemctl start $dependents"
      show_warning
    fi
  done
}

# firewalld accepts every connection with a translated destination before it consults a zone.
show_firewalld_warning() {
  if [[ $(systemctl is-active firewalld 2>/dev/null) == active ]] && is_reconnected; then
    problem firewalld-bypassed "no check can test firewalld's zones while reconnect.sh is on." \
      "Before this host moves, allow the ports $CLIENT_PORT and $PEER_PORT from the new addresses"
    show_warning
  fi
}

show_new_addresses() {
  local name port
  local -a ports

  if ((${#active_members[@]} == 1)); then
    return
  fi
  print_line ''
  print_line 'New addresses of the other members:'
  for name in "${active_members[@]}"; do
    ports=("$PEER_PORT" "$CLIENT_PORT")
    # shellcheck disable=SC2046 # One name per word.
    if is_kubernetes_node && contains_word "$name" $(active_control_plane); then
      ports+=("$API_PORT")
    fi
    for port in "${ports[@]}"; do
      if [[ $name != "$HOST" ]]; then
        note "$name ${NEW_ADDRESS[$name]} port $port: $(describe_port "$name" "$port")" &
      fi
    done
  done | sort
}

describe_port() {
  case $(port_state "${NEW_ADDRESS[$1]}" "$2") in
    open) echo 'open' ;;
    refused) echo 'refused (nothing listens there yet, or a firewall rejects it)' ;;
    filtered) echo 'filtered (a firewall drops it: open this port)' ;;
    *) echo 'no answer (the address is not added yet, or a firewall drops it)' ;;
  esac
}

# ------------------------------------------------------------------------------------------ ticket

# Prints the summary for the change ticket. "etcd-renumber report" reads it.
show_ticket() {
  print_line "----- etcd-renumber $CLUSTER $CHANGE, $HOST -----"
  print_line "digest $DIGEST, this folder sha256 $(checksum_of "$HERE/SHA256SUMS")"
  # A member that does not move has no list from before.
  sed 's/^/before: /' "$STATE/before.txt" 2>/dev/null || true
  if [[ -n $STOPPED_MANIFESTS ]] || keeps_old_addresses_in_v3_store; then
    print_line 'Before you upgrade to etcd 3.6, upgrade every member to 3.5.26 or later.'
  fi
  if [[ $ROLE == member ]] && ! print_member_list | sed 's/^/after:  /'; then
    print_line 'The current member list could not be read.'
  fi
  print_line '----- end -----'
}

# In etcd 3.5.1 to 3.5.19, "member update" does not reach the store that 3.6 reads.
keeps_old_addresses_in_v3_store() {
  # Matches "etcdctl version: 3.5.6", but not 3.5.0 or 3.5.20.
  local affected=' 3[.]5[.]([1-9]|1[0-9])([^0-9]|$)'

  [[ $("$(find_tool etcdctl)" version 2>/dev/null) =~ $affected ]]
}

# Prints "NUMBER:NAME" for each step of this host that is not complete.
open_steps() {
  local step name completed

  completed=$(completed_phases "$STATE/journal.jsonl")
  for step in "${STEPS[@]}"; do
    name=${step#*:}
    if runs_on_another_api_server "$name"; then
      continue
    elif [[ $completed == *" $name "* ]]; then
      # A phase can appear twice, so only what was completed after it counts for later steps.
      completed=" ${completed#*" $name "}"
    elif ! address_step_is_done "$name"; then
      printf '%s\n' "$step"
    fi
  done
}

address_step_is_done() {
  case $1 in
    add) has_address "$NEW" ;;
    remove | replace) ! has_address "$OLD" ;;
    *) return 1 ;;
  esac
}

next_phase() {
  local step

  for step in $(open_steps); do
    if has_own_phase "${step#*:}"; then
      printf '%s\n' "${step#*:}"
      return 0
    fi
  done
}
