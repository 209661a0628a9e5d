# shellcheck shell=bash
# Lists what still refers to an old address: files, mounts, API objects, routes and clients.
# It only reads.
#
# A finding is one line of "URGENCY CATEGORY PLACE", separated by tabs. The urgency is:
#   now        Whatever reads it is cut off when the address is removed.
#   later      It does no harm for now.
#   unchecked  A search has failed, so there may be more.

# What read_references has found, as judge_references prints it.
found_references=''
has_read_references=no

# show_references [ADDRESS]
# By default, it lists all old addresses.
# shellcheck disable=SC2120 # runbook.sh passes an address.
show_references() {
  local findings

  read_references "$@"
  findings=$(list_findings "$@" 9>&- | tr -c '[:print:]\n\t' '?' | sort -V | uniq) || true
  # run.sh shows notes. What preflight finds is not due yet.
  if [[ $VERB == apply && $PHASE != preflight ]]; then
    note_findings now '' "$findings"
    note_findings unchecked 'NOT CHECKED: ' "$findings"
    print_findings later 'Update these when convenient:' "$findings"
    return 0
  fi
  print_findings now 'Update these before the old address is removed:' "$findings"
  print_findings later 'Update these when convenient:' "$findings"
  if [[ $'\n'$findings == *$'\nunchecked\t'* ]]; then
    print_findings unchecked 'NOT CHECKED. Search these yourself:' "$findings"
  fi
}

# print_findings URGENCY TITLE FINDINGS
print_findings() {
  awk -F '\t' -v urgency="$1" -v title="$2" '
    BEGIN { print "\n" title }
    $1 == urgency {
      if ($2 != category) print "    " $2
      category = $2
      print "        " $3
    }
    END { if (category == "") print "    nothing" }
  ' <<<"$3" || true
}

# note_findings URGENCY PREFIX FINDINGS
# Prints one line for each category.
note_findings() {
  awk -F '\t' -v urgency="$1" -v prefix="$2" '
    $1 != urgency { next }
    $2 == category { line = line "; " $3; next }
    line != "" { print line }
    { category = $2; line = "    NOTE: " prefix category ": " $3 }
    END { if (line != "") print line }
  ' <<<"$3" || true
}

# finding URGENCY CATEGORY PLACE
finding() {
  printf '%s\t%s\t%s\n' "$1" "$2" "${3//[^[:print:]]/?}"
}

# list_findings [ADDRESS]
# This runs in a subshell. A search that fails is reported, and the next one follows.
list_findings() {
  local -a values

  set +o errexit
  shopt -s nocasematch
  while IFS=$'\t' read -ra values; do
    if [[ ${values[0]-} == unsearched ]]; then
      finding unchecked 'Files and API objects' "${values[1]}: ${values[2]}"
    elif ((${#values[@]} > 0)); then
      describe_reference "${values[0]}" "${values[@]:3}"
    fi
  done <<<"$found_references"

  if runs_api_server && ! searches_objects "$@"; then
    finding later 'Policies, webhooks and other API objects' \
      "these are listed on $(object_searcher)"
  fi
  if [[ ($ROLE == member || $ROLE == control-plane) && $OLD != "$NEW" ]]; then
    # With "host_network: auto", the runbook moves the routes itself.
    if ! has_own_phase remove-address && ! has_own_phase next-boot; then
      search_routes
    fi
    if [[ $MOVES_CLUSTER == no ]]; then
      search_clients "$OLD" "$NEW" "$CLIENT_PORT" "$API_PORT"
    fi
  fi
  if [[ $MOVES_CLUSTER == yes ]]; then
    search_clients_of_node
  fi
}

# describe_reference DEADLINE CATEGORY RULE KIND RESOURCE NAME FIELD ADDRESS
describe_reference() {
  local deadline=$1 category=$2 rule=$3 kind=$4 resource=$5 name=$6 field=$7 address=$8
  local place="$kind $name" detail='' urgency=now

  case $deadline in
    *-objects) return 0 ;;
    later) urgency=later ;;
  esac
  if [[ $resource == file ]]; then
    place=$name
    detail=:$field
  elif [[ $field != - && $rule != kubeadm-configmap ]]; then
    detail=" $field"
  fi

  if ! is_handled_by_runbook "$place" "$address" "$field"; then
    finding "$urgency" "$category" "$place$detail: $address"
  # In a move of the whole cluster, blocking_references.sh checks these at the right time.
  elif [[ $MOVES_CLUSTER == no && $resource == file ]] &&
    [[ $(completed_phases "$STATE/journal.jsonl") == *' move '* ]]; then
    finding now 'Changed back after the move. Run: bash runbook.sh apply move' \
      "$place$detail: $address"
  fi
}

# ---------------------------------------------------------------------------------------- searches

# read_references [ADDRESS]
# Searches only once in a run.
read_references() {
  local rules

  if [[ $has_read_references == yes ]]; then
    return 0
  fi
  has_read_references=yes
  if ! rules=$(cat "$HERE/reference-rules.txt") || [[ ! -f $HERE/reference-scope.txt ]]; then
    found_references=$(unsearched results 'this copy of the folder is incomplete')
    return 0
  fi
  found_references=$(
    search_everything "$rules" "$@" 9>&- | judge_references "$rules" <(scope_lines "$@")
  ) || found_references+=$'\n'$(unsearched results 'the search has failed')
}

# scope_lines [ADDRESS]
scope_lines() {
  # shellcheck disable=SC2016 # This is awk.
  query awk -v only="${1-}" '$1 != "move" || only == "" || $2 == only' "$HERE/reference-scope.txt"
}

# search_everything RULES [ADDRESS]
search_everything() {
  local rules=$1
  local own_folder=${HERE%/hosts/"$HOST"}
  # Matches: - --audit-webhook-config-file=/srv/webhook.conf
  local file_flag="^ *- [\"']?--[a-z-]*(config|webhook)[a-z-]*=(/[^\"' ]+).*"
  local -a roots=(
    /root /home /opt /usr/local/bin /usr/local/sbin
    /var/spool/cron /var/lib/kubelet /var/lib/cloud/seed
  )

  mapfile -t -O "${#roots[@]}" roots < <(
    sed -nE "s#$file_flag#\\2#p" "$MANIFESTS/kube-apiserver.yaml" 2>/dev/null
  )
  if [[ -f $HERE/config-files.txt ]]; then
    mapfile -t -O "${#roots[@]}" roots < <(config_files "${BALANCER_KINDS[@]}" | grep -v '^/etc/')
  fi
  search_files "$rules" "$own_folder" /etc
  # Few files outside /etc can stop a move, so a failed search there must not stop it.
  search_files "$rules" "$own_folder" "${roots[@]}" |
    sed $'s/^unsearched\tfile/unsearched\tother-files/'
  search_mounts "$rules" /proc/mounts
  # A move of the whole cluster has its own checks for these ConfigMaps.
  if runs_api_server && [[ $MOVES_CLUSTER == no ]]; then
    search_configmaps "$rules"
  fi
  if runs_api_server && searches_objects "${@:2}"; then
    search_objects "$rules" 600
  fi
}

# searches_objects [ADDRESS]
# The search for all old addresses loads the API, so only one host runs it.
searches_objects() {
  (($# > 0)) || [[ $HOST == "$(object_searcher)" ]]
}

object_searcher() {
  if [[ $ROLE == apiserver ]]; then
    printf '%s\n' "${API_SERVERS[0]}"
  else
    first_control_plane_node
  fi
}

# search_configmaps RULES
# These three matter most, so they are read without kubectl, on every host.
search_configmaps() {
  local rules=$1
  local name json

  if ! ready_api_address >/dev/null; then
    unsearched "kubeadm's ConfigMaps" 'kube-apiserver is not ready on this host'
    return 0
  fi
  for name in "${KUBEADM_CONFIGMAPS[@]}"; do
    if json=$(configmap_json admin_api "$name"); then
      printf '%s\t-:%s\n' "$name" "${json//$'\n'/ }" | scan_lines "$rules" ConfigMap configmaps
    else
      unsearched "kubeadm's ConfigMaps" "$name cannot be read$(request_error)"
    fi
  done
}

search_routes() {
  local route

  while read -r route; do
    finding now "Routes that depend on $OLD. Replace them with routes from $NEW" "$route"
  done < <(routes_that_need_old_address)
}

# Covers every server on this host, and the VIP. Port 22 would list the operator.
search_clients_of_node() {
  local address ports

  if ! ports=$(ss -Hltn | awk '{ sub(/.*:/, "", $4) } $4 != 22 { print $4 }'); then
    finding unchecked 'Clients of this host' 'ss has failed'
    return
  fi
  # shellcheck disable=SC2046,SC2086 # One address or port per word.
  for address in $OLD $OLD_API_ADDRESS; do
    if contains_word "$address" $(departing_addresses) && has_address "$address"; then
      search_clients "$address" "$(switched_address new "$address")" $ports
    fi
  done
}

# search_clients ADDRESS NEW_ADDRESS PORT...
search_clients() {
  local address=$1 new=$2 ports=" ${*:3} "
  local category="Clients of $address. Pods reconnect by themselves; others must use $new"
  local found client port

  if ! found=$(connections src "$(url_host "$address")"); then
    finding unchecked "Clients of $address" 'ss has failed'
    return
  fi
  awk -v ports="$ports" '
    { sub(/.*:/, "", $3); gsub(/^\[|\]?:[0-9]+$/, "", $4) }
    $4 != "" && index(ports, " " $3 " ") { print $4, $3 }
  ' <<<"$found" | sort -u | while read -r client port; do
    if ! contains_word "$client" "$address" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      finding now "$category" "$client (to port $port)"
    fi
  done | sed -n '1,20p; 21s/[^\t]*$/and more/p'
}

# -------------------------------------------------------------------------- what the runbook edits

# is_handled_by_runbook PLACE ADDRESS LINE_NUMBER
is_handled_by_runbook() {
  local place=$1 address=$2 line=$3
  # Matches the settings that `move` rewrites: "server: ", "--node-ip=", "healthzBindAddress: ".
  local setting='(server|address|node-ip)[:= ]'

  if [[ $ROLE == apiserver && $place == "$MANIFESTS/kube-apiserver.yaml" ]]; then
    [[ $(sed -n "${line}p" "$place") == *--etcd-servers=* ]]
    return
  fi
  if [[ $MOVES_CLUSTER == yes ]] && is_edited_in_cluster_move "$place"; then
    return 0
  fi
  case $place in
    'ConfigMap kube-system/kubeadm-config' | 'ConfigMap kube-public/cluster-info' | \
      'ConfigMap kube-system/kube-proxy')
      has_own_phase cluster || contains_word cluster ${STANDBY_PHASES[@]+"${STANDBY_PHASES[@]}"}
      ;;
    /etc/hosts)
      [[ $UPDATES_HOSTS_FILE == yes ]] && is_old_address "$address"
      ;;
    *)
      if is_reviewed_file "$place"; then
        new_version_lacks "$place" "$address"
      else
        is_old_address "$address" && is_rewritten_by_move "$place" &&
          [[ $(sed -n "${line}p" "$place") =~ $setting ]]
      fi
      ;;
  esac
}

# The search prints an IPv6 address as the file spells it.
is_old_address() {
  [[ $1 == "$OLD" ]] || { [[ $1 == *:* ]] && is_one_of_addresses "$1" "$OLD"; }
}

is_edited_in_cluster_move() {
  local place=$1

  case $place in
    /etc/hosts) [[ $UPDATES_HOSTS_FILE == yes ]] ;;
    *.conf | /var/lib/kubelet/* | /etc/default/kubelet)
      has_config "$place" || is_rewritten_by_move "$place"
      ;;
    *) has_config "$place" ;;
  esac
}

# new_version_lacks FILE ADDRESS
new_version_lacks() {
  local new_version=$HERE/manifests/${1##*/}

  [[ -f $new_version ]] && [[ -z $(find_addresses "$(<"$new_version")" "$2" -v embedded=1) ]]
}

is_rewritten_by_move() {
  local file=$1

  case $ROLE:$MOVES_CLUSTER in
    worker:no) [[ $file == "$KUBERNETES/kubelet.conf" ]] ;;
    member:* | control-plane:* | worker:yes)
      # shellcheck disable=SC2046 # One file per word.
      contains_word "$file" "$KUBERNETES"/{admin,super-admin,controller-manager,scheduler}.conf \
        "$KUBERNETES/kubelet.conf" /var/lib/kubelet/{kubeadm-flags.env,config.yaml} \
        /etc/default/kubelet || contains_word "$file" $(kubelet_files)
      ;;
    *) return 1 ;;
  esac
}
