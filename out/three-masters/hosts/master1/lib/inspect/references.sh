# shellcheck shell=bash
# Finds what still refers to an old address: files, API objects, routes and clients. It only reads.
# Only the place and the address are printed, because the rest of a line may be secret.
#
# A finding is one line of "URGENCY CATEGORY PLACE", separated by tabs. The urgency is:
#   now        Whatever reads it is cut off when the address is removed.
#   later      It does no harm for now.
#   unchecked  A search has failed, so there may be more.

# show_references [ADDRESS...]
# By default, it searches for the old address of every member that moves.
# shellcheck disable=SC2120 # runbook.sh passes addresses.
show_references() {
  local findings

  findings=$(find_references "$@" 9>&- | tr -c '[:print:]\n\t' '?' | sort -V | uniq) || true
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

# finding URGENCY CATEGORY PLACE
finding() {
  printf '%s\t%s\t%s\n' "$1" "$2" "${3//[^[:print:]]/?}"
}

# find_references [ADDRESS...]
# This runs in a subshell. A search that fails is reported, and the next one follows.
find_references() {
  local addresses=$*

  set +o errexit
  shopt -s nocasematch
  if (($# == 0)); then
    addresses=$(addresses_left new)
  fi
  # These networks contain an old address but not the new one, for example 192.168.100.0/24.
  if [[ -s $HERE/old-networks.txt ]]; then
    addresses+=" $(<"$HERE/old-networks.txt")"
  fi

  search_files "$addresses"
  if [[ $ROLE != worker && -n $API_PORT ]]; then
    search_configmaps "$addresses"
    search_objects_once "$addresses" "$#"
  fi
  if [[ $ROLE == member && $OLD != "$NEW" ]]; then
    # With "host_network: auto", the runbook moves the routes itself.
    if ! has_own_phase remove-address; then
      search_routes
    fi
    search_clients
  fi
}

# report_matches ADDRESSES PLACE TEXT
# This list stops nothing, so it also has names such as 192.0.2.1.nip.io, which no phase rewrites.
report_matches() {
  local addresses=$1 place=$2 text=$3
  local bare_ports=0
  local found address category

  if [[ $place == *haproxy* ]]; then
    bare_ports=1
  fi
  found=$(find_addresses "$text" "$addresses" -v embedded=1 -v bare_ports="$bare_ports")
  for address in $found; do
    if ! is_handled_by_runbook "${place%:*}" "$address" "$text"; then
      category=$(category_of "${place%:*}" "$text")
    elif [[ $MOVES_CLUSTER == yes ]]; then
      # blocking_references.sh checks these at the right time.
      continue
    elif [[ $place == /* && $(completed_phases "$STATE/journal.jsonl") == *' move '* ]]; then
      category='now Changed back after the move. Run: bash runbook.sh apply move'
    else
      continue
    fi
    finding "${category%% *}" "${category#* }" "$place: $address"
  done
}

# line_filter ADDRESSES
# Prints a pattern with which grep quickly selects the lines for report_matches.
line_filter() {
  # shellcheck disable=SC2086 # One address per word.
  address_pattern $1
}

# ---------------------------------------------------------------------------------------- searches

# search_files ADDRESSES
search_files() {
  local addresses=$1
  local directory file match

  if ! directory=$(mktemp -d); then
    finding unchecked 'Files' 'no temporary directory could be created'
    return
  fi
  # With thousands of nodes, the pattern is too long for a command line.
  line_filter "$addresses" >"$directory/pattern"
  list_searchable_files >"$directory/files"
  # find also fails for a directory that does not exist. Status 124 comes from timeout.
  if (($? == 124)); then
    finding unchecked 'Files' 'the search was stopped after 60 s'
  fi

  # grep prints "FILE", a null byte, and "LINE_NUMBER:TEXT".
  while IFS= read -r -d '' file && IFS= read -r match; do
    report_matches "$addresses" "$file:${match%%:*}" "${match#*:}"
  done < <(
    sort -zu "$directory/files" |
      nice xargs -0r grep -IHZniE -f "$directory/pattern" 2>"$directory/errors"
  )
  if [[ -s $directory/errors ]]; then
    finding unchecked 'Files' "$(head -n 1 "$directory/errors")"
  fi
  rm -rf "$directory"
}

# Private keys are not opened.
list_searchable_files() {
  # Matches: - --audit-webhook-config-file=/srv/webhook.conf
  local file_flag="^ *- [\"']?--[a-z-]*(config|webhook)[a-z-]*=(/[^\"' ]+).*"
  local -a roots=(
    /etc /root /home /opt /usr/local/bin /usr/local/sbin
    /var/spool/cron /var/lib/kubelet /var/lib/cloud/seed
  )

  mapfile -t -O "${#roots[@]}" roots < <(
    sed -nE "s#$file_flag#\\2#p" "$MANIFESTS/kube-apiserver.yaml" 2>/dev/null
  )
  timeout 60 find -H "${roots[@]}" -maxdepth 5 \
    \( -path "${HERE%/hosts/"$HOST"}" -o -path '/var/lib/kubelet/*/*' \
    -o -name .git -o -name '*cache' \) -prune -o \
    -type f -size -1024k ! -name '*.key' ! -name '*-key.pem' ! -name '*.log' \
    ! -name '.*_history' ! -name known_hosts -print0 2>/dev/null
}

# search_configmaps ADDRESSES
# These three matter most, so they are read without kubectl, on every host.
search_configmaps() {
  local addresses=$1
  local name json

  if ! ready_api_address >/dev/null; then
    finding unchecked "kubeadm's ConfigMaps" 'kube-apiserver is not ready on this host'
    return
  fi
  for name in "${KUBEADM_CONFIGMAPS[@]}"; do
    if json=$(configmap_json admin_api "$name"); then
      report_matches "$addresses" "ConfigMap $name" "$json"
    else
      finding unchecked "kubeadm's ConfigMaps" "$name cannot be read$(request_error)"
    fi
  done
}

# search_objects_once ADDRESSES ADDRESS_COUNT
# The search for all old addresses loads the API, so only one host runs it.
search_objects_once() {
  local addresses=$1 address_count=$2
  local searcher=${active_members[0]}

  if [[ $ROLE == apiserver ]]; then
    searcher=${API_SERVERS[0]}
  fi
  if [[ $HOST == "$searcher" ]] || ((address_count > 0)); then
    search_objects "$addresses"
  else
    finding later 'Policies, webhooks and other API objects' "these are listed on $searcher"
  fi
}

# search_objects ADDRESSES
search_objects() {
  local addresses=$1
  local directory place text cause

  if ! directory=$(mktemp -d); then
    finding unchecked 'API objects' 'no temporary directory could be created'
    return
  fi
  # A failure of one kind does not stop kubectl from printing the others.
  if ! list_objects "$directory" >"$directory/objects" 2>"$directory/errors"; then
    # kubectl also prints a warning for each deprecated kind. It prints no error after a timeout.
    cause=$(sed '/^Warning: /d' "$directory/errors" | tail -n 1)
    finding unchecked 'Policies, webhooks and other API objects' \
      "kubectl has failed: ${cause:-it has printed no error, so it has probably timed out}"
  fi

  while IFS=$'\t' read -r place text; do
    # The API servers maintain the Service and the Endpoints named "kubernetes" themselves.
    if [[ $place != *' default/kubernetes' ]]; then
      report_matches "$addresses" "${place/ \// }" "$text"
    fi
  done < <(
    grep -E $'^[A-Za-z0-9]+ [^ ]+\t' "$directory/objects" | grep -iE -f <(line_filter "$addresses")
  )
  rm -rf "$directory"
}

# list_objects CACHE_DIRECTORY
# Prints "KIND NAMESPACE/NAME", a tab and the object. It fails if any query has failed.
list_objects() {
  # Nodes, pods and the like follow by themselves. Secrets are never read.
  local skipped='^(events|pods|nodes|secrets|leases|endpointslices|replicasets'
  skipped+='|controllerrevisions|ciliumnodes|ciliumendpoints|ipamblocks)([.]|$)'
  local name='{.metadata.namespace}/{.metadata.name}{"\t"}'
  # Without a cache, kubectl up to 1.25 repeats its discovery for every kind, which takes minutes.
  local -a kubectl=(
    timeout 60 kubectl --kubeconfig="$KUBERNETES/admin.conf" --cache-dir="$1" --request-timeout=10s
  )
  local kinds pods
  local status=0

  kinds=$("${kubectl[@]}" api-resources --verbs=list -o name) || status=1
  kinds=$(grep -vE "$skipped" <<<"$kinds" | paste -sd ,)
  if [[ -z $kinds ]]; then
    return 1
  fi
  "${kubectl[@]}" get "$kinds" -A \
    -o jsonpath="{range .items[*]}{.kind} $name{@}{\"\\n\"}{end}" || status=1

  # The exception among pods: the load balancer that Sealos runs on each worker.
  pods=$("${kubectl[@]}" get pods -n kube-system \
    -o jsonpath="{range .items[*]}Pod $name{.spec.containers}{\"\\n\"}{end}") || status=1
  grep '^Pod [^[:blank:]]*lvscare' <<<"$pods"
  return "$status"
}

search_routes() {
  local route

  while read -r route; do
    finding now "Routes that depend on $OLD. Replace them with routes from $NEW" "$route"
  done < <(routes_that_need_old_address)
}

search_clients() {
  local ports="sport = :$CLIENT_PORT${API_PORT:+ or sport = :$API_PORT}"
  local found client

  if ! found=$(connections "( $ports ) and src $(url_host "$OLD")"); then
    finding unchecked "Clients of $OLD" 'ss has failed'
    return
  fi
  for client in $(awk '{ print $4 }' <<<"$found" | without_ports | sort -u); do
    if ! contains_word "$client" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      finding now "Clients of $OLD. Pods reconnect by themselves; others must use $NEW" "$client"
    fi
  done | sed -n 1,20p
}

# -------------------------------------------------------------------------------------- categories

# is_handled_by_runbook PLACE ADDRESS TEXT
is_handled_by_runbook() {
  local place=$1 address=$2 text=$3
  # Matches the settings that `move` rewrites: "server: ", "--node-ip=", "healthzBindAddress: ".
  local setting='(server|address|node-ip)[:= ]'

  if [[ $ROLE == apiserver && $place == "$MANIFESTS/kube-apiserver.yaml" ]]; then
    [[ $text == *--etcd-servers=* ]]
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
      [[ $UPDATES_HOSTS_FILE == yes && $address == "$OLD" ]]
      ;;
    *)
      if is_reviewed_file "$place"; then
        new_version_lacks "$place" "$address"
      else
        [[ $address == "$OLD" && $text =~ $setting ]] && is_rewritten_by_move "$place"
      fi
      ;;
  esac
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
    member:* | worker:yes)
      # shellcheck disable=SC2046 # One file per word.
      contains_word "$file" "$KUBERNETES"/{admin,super-admin,controller-manager,scheduler}.conf \
        "$KUBERNETES/kubelet.conf" /var/lib/kubelet/{kubeadm-flags.env,config.yaml} \
        /etc/default/kubelet $(kubelet_files)
      ;;
    *) return 1 ;;
  esac
}

# category_of PLACE TEXT
# Prints the urgency and the category. It goes by names, so it can be wrong.
category_of() {
  local place=$1 text=$2

  if [[ $place == /* ]] && is_backup_file "$place"; then
    echo 'later Backup copies, which nothing reads'
  elif is_balancer_file "$place"; then
    echo 'now Load balancers'
  elif [[ $text == *IPAddressAllow* ]]; then
    echo 'now Firewalls and network policies'
  elif [[ $text == *etcd[_-]endpoints* && $place != 'ConfigMap kube-system/kubeadm-config' ]]; then
    echo 'now Network plugin and BGP'
  else
    category_by_name "$place"
  fi
}

category_by_name() {
  case $1 in
    'ConfigMap kube-system/kubeadm-config' | 'ConfigMap kube-public/cluster-info' | \
      'ConfigMap kube-system/kube-proxy')
      echo "now kubeadm's ConfigMaps"
      ;;
    /etc/hosts.* | *firewalld* | *ufw* | *tables* | *polic[iy]* | *networkset* | \
      *hostendpoint* | *cidrgroup*)
      echo 'now Firewalls and network policies'
      ;;
    /etc/hosts | /etc/resolv.conf | *dnsmasq* | /etc/unbound* | /etc/bind* | /etc/named* | \
      *coredns | *nodelocaldns)
      echo 'now Host names and DNS'
      ;;
    /etc/kubernetes/*.conf | "$MANIFESTS"/* | *kube-apiserver* | machine*)
      echo 'now Kubernetes settings that this change does not rewrite'
      ;;
    /etc/environment* | /etc/apt/* | *system.conf* | *proxy* | *kubelet*)
      echo 'now Proxy settings such as NO_PROXY'
      ;;
    *webhook* | customresourcedefinition* | apiservice*)
      echo 'now Webhook URLs'
      ;;
    *calico* | *cilium* | *ovn* | /etc/cni/* | *kubernetes-services-endpoint | *bgp*)
      echo 'now Network plugin and BGP'
      ;;
    /etc/containerd* | /etc/docker* | /etc/containers* | /etc/crio* | persistentvolume* | \
      storageclass* | *ceph* | /etc/fstab | /etc/exports*)
      echo 'now Registries and storage'
      ;;
    /etc/netplan* | /etc/network* | /etc/sysconfig/network* | /etc/systemd/network* | *cloud*)
      echo 'later Network configuration, which brings the old address back at the next boot'
      ;;
    *)
      echo 'later Other places'
      ;;
  esac
}
