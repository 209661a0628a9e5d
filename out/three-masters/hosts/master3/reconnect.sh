#!/usr/bin/env bash
# reconnect.sh -- restores the old IP addresses of cluster three-masters
#
# Use this script if the cluster is down because the IP addresses of its hosts have changed. Run
# it on every host, including workers, one host at a time. The file is the same for all hosts.
# This is a temporary repair. For a permanent one, use "etcd-renumber recover".
#
# The script changes no files, so run it again after a reboot. "on" makes these changes:
#   - It adds routes and NAT rules that redirect each old address to the new one.
#   - If this host has lost its old address, it adds that address to lo. For IPv4 it also sets
#     the sysctls net.ipv4.conf.all.arp_ignore=1 and net.ipv4.conf.all.arp_announce=2.
#     "off" does not restore these two sysctls. They keep their values until the next reboot.
#   - It kills kube-apiserver if this host has moved and its etcd is not running.
#   - It restarts kubelet.
#   - It starts etcd's service, k3s, rke2-server and k0scontroller if they are enabled.
#
# K3s, RKE2 and k0s are not supported. Follow the vendor's procedure for them.
#
# Usage:  bash reconnect.sh [status]   Check the old addresses. Changes nothing.
#         bash reconnect.sh on         Make the old addresses work.
#         bash reconnect.sh off        Remove the address, NAT rules and routes that "on" added.
#         bash reconnect.sh again      Rewrite the NAT rules. Only runbook.sh uses this.
#
# Exit status:
#   0  Success.
#   1  A command failed.
#   2  Usage error.
#   3  A precondition is not met. Nothing was changed.
set -o errexit -o nounset -o pipefail
export LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# --- values: 'NAME OLD NEW' for each etcd member; repeat OLD if the member has not moved ---
readonly -a MEMBERS=(
  'master1 192.168.100.10 192.168.110.10'
  'master2 192.168.100.11 192.168.110.11'
  'master3 192.168.100.12 192.168.110.12'
)
readonly FAMILY=4
readonly PREFIX_LENGTH=32
readonly NFT_FAMILY=ip
readonly IPTABLES=iptables
readonly CLIENT_PORT=2379
readonly PEER_PORT=2380
readonly API_PORT=6443
readonly -a ETCD_SERVICES=(
  etcd
)
readonly -a ETCD_FILES=(
  /etc/kubernetes/manifests/etcd.yaml
)
# --- end values ---

# runbook.sh detects that reconnect is on by these two values. The first is the name of the
# nftables table and the comment on the iptables rules. The second is set on every added route.
readonly NAT_NAME=etcd_renumber
readonly ROUTE_PROTOCOL=148

# Arguments that many functions share:
#   OLD, NEW  The addresses of this host. They are equal if the host has not moved, and both are
#             empty on a worker.
#   MOVES     One word FROM=TO for each other member whose old address must be redirected.
#
# errexit is off inside conditions and command substitutions, so queries end with "|| exit".

main() {
  local verb=${1-status}
  local member name old new moves

  case $verb in
    status | on | off | again) ;;
    -h | --help | help)
      print_help
      return
      ;;
    *)
      fail 2 unknown-verb "Unknown verb: $verb" 'Run: bash reconnect.sh --help'
      ;;
  esac
  if [[ $EUID != 0 ]]; then
    fail 2 not-root 'This script must run as root.' "Run: sudo bash reconnect.sh $verb"
  fi

  member=$(find_local_member)
  if [[ -z $member ]]; then
    require_worker
  fi
  read -r name old new <<<"$member"

  case $verb in
    status)
      if [[ -z $name ]]; then
        require_no_foreign_address ''
      fi
      print_status "$old"
      print_port_states
      report_obstacles "$old" "$new"
      ;;
    on)
      switch_on "$name" "$old" "$new"
      print_port_states
      report_obstacles "$old" "$new"
      ;;
    off)
      switch_off "$old" "$new"
      ;;
    again)
      moves=$(routed_moves)
      add_nat_rules "$old" "$new" "$moves"
      ;;
  esac
}

# switch_on NAME OLD NEW
switch_on() {
  local name=$1 old=$2 new=$3
  local others moves

  require_no_foreign_address "$name"
  require_current_address_listed "$old" "$new"
  flush_neighbour_cache "$name"
  others=$(locate_other_members "$name")
  moves=$(moves_of "$others")
  report_unreachable_members "$others"
  require_moved_member "$old" "$new" "$moves"
  require_majority "$name" "$others"
  # While reconnect is on, it makes the old addresses respond, so they cannot be checked.
  if ! is_on "$old"; then
    require_lost_address "$old" "$new" "$others"
  fi

  # The address is added last and removed first. If the script is interrupted, the address
  # therefore never exists without the NAT rules that runbook.sh detects.
  add_routes "$old" "$new" "$moves"
  add_nat_rules "$old" "$new" "$moves"
  add_old_address "$old" "$new"

  kill_apiserver_without_etcd "$old" "$new"
  restart_services
  if [[ -n $name ]]; then
    wait_for_control_plane "$old" "$others"
  fi
}

# switch_off OLD NEW
switch_off() {
  local old=$1 new=$2
  local moves

  moves=$(routed_moves)
  close_redirected_connections "$moves"
  remove_old_address "$old" "$new"
  remove_nat_rules
  remove_routes
}

# is_on OLD
# Succeeds if any route, address or NAT rule from "on" is present.
is_on() {
  local old=$1

  has_routes || has_address_marker "$old" || has_nat_rules
}

# print_status OLD
print_status() {
  local old=$1

  if is_on "$old"; then
    echo 'reconnect is on here'
  else
    echo 'reconnect is off here'
  fi
}

# Prints the comment at the top of this file.
print_help() {
  local line

  while IFS= read -r line; do
    case $line in
      '#!'*) ;;
      '#'*) printf '%s\n' "${line:2}" ;;
      *) break ;;
    esac
  done <"${BASH_SOURCE[0]}"
}

# --- Preconditions ---

# A host with etcd files is not a worker. If it has no member's address, MEMBERS is wrong.
require_worker() {
  local listing address
  local addresses=''

  if [[ ! -e /etc/kubernetes/manifests/etcd.yaml && ! -d /var/lib/etcd/member ]]; then
    return 0
  fi
  listing=$(query ip "-$FAMILY" -o address show scope global) || exit
  while read -r _ _ _ address _; do
    addresses+=" $address"
  done <<<"$listing"
  fail 3 unknown-host "This host has etcd files, but none of its addresses is listed:$addresses" \
    'Correct MEMBERS at the top of this script.'
}

# require_no_foreign_address OWN_NAME
# Connections to an address of this host cannot be redirected to another member.
require_no_foreign_address() {
  local own_name=$1
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if [[ $name != "$own_name" ]] && has_address "$old"; then
      fail 3 address-conflict "This host has $old, which is the old address of $name." \
        'Use "etcd-renumber recover", or give this host a different address first.' \
        "If an incorrect MEMBERS list left it on lo: ip address del $old/$PREFIX_LENGTH dev lo"
    fi
  done
}

# require_current_address_listed OLD NEW
# After a second change of address, the host has OLD only because an earlier "on" has added it.
require_current_address_listed() {
  local old=$1 new=$2

  if [[ $old == "$new" ]] && has_address_marker "$old"; then
    fail 3 address-changed-again \
      "This host has $old from an earlier \"on\", but no longer has its new address." \
      'Write its current address as NEW into MEMBERS, on every host. Then run "on" again.' \
      'If it has its old address back, run: bash reconnect.sh off'
  fi
}

# require_moved_member OLD NEW MOVES
require_moved_member() {
  local old=$1 new=$2 moves=$3

  if [[ -z $moves && $old == "$new" ]]; then
    fail 3 no-member-moved 'No member was found on a new address.' \
      'Check whether OLD and NEW are swapped in MEMBERS at the top of this script.'
  fi
}

# require_majority OWN_NAME OTHERS
require_majority() {
  local own_name=$1 others=$2
  local reachable

  reachable=$(count_responses "$others" etcd host)
  if [[ -n $own_name ]]; then
    reachable=$((reachable + 1))
  fi
  if ! is_majority "$reachable"; then
    fail 3 no-majority \
      "Only $reachable of ${#MEMBERS[@]} members are reachable on port $PEER_PORT or $API_PORT." \
      'etcd needs more than half of its members. Start the other hosts and check the firewalls.'
  fi
}

# require_lost_address OLD NEW OTHERS
# NAT and a kubelet restart cannot repair a cluster that still has all its old addresses.
require_lost_address() {
  local old=$1 new=$2 others=$3
  local name from to response state
  local found_both=no undecided=''

  if [[ $old != "$new" ]]; then
    if ! has_address "$old"; then
      return 0
    fi
    found_both=yes
  fi

  while read -r name from to response; do
    if [[ $from == "$to" || $response == none ]]; then
      continue
    fi
    state=$(old_address_state "$from" "$to" "$response") || exit
    case $state in
      lost) return 0 ;;
      kept) found_both=yes ;;
      unknown) undecided+=" $name" ;;
    esac
  done < <(lines_of "$others")

  # A host with both addresses indicates a rolling change. Without that sign, an inconclusive
  # check must not block the recovery of a cluster.
  if [[ -n $undecided && $found_both == no ]]; then
    warn not-checked "Could not determine whether these members lost their old address:$undecided"
    return 0
  fi
  fail 3 no-address-lost 'Found no member that has lost its old address.' \
    'If a member is unhealthy, check its etcd log. This script cannot repair it.' \
    'If a host has lost its old address, start that host and run "on" there first.'
}

# is_majority COUNT
is_majority() {
  local count=$1

  ((2 * count > ${#MEMBERS[@]}))
}

# --- Locating the members ---

# Prints "NAME OLD NEW" for the member on this host, or nothing on a worker.
find_local_member() {
  local entry name old new

  for entry in "${MEMBERS[@]}"; do
    read -r name old new <<<"$entry"
    if has_address "$new"; then
      printf '%s %s %s\n' "$name" "$old" "$new"
      return 0
    fi
  done

  # A host that has only its old address has not moved. A host without etcd is a worker that has
  # received this address, for example from DHCP.
  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if has_address "$old" && has_etcd; then
      printf '%s %s %s\n' "$name" "$old" "$old"
      return 0
    fi
  done
}

# flush_neighbour_cache OWN_NAME
# A stale ARP or NDP entry can make an old address appear to work.
flush_neighbour_cache() {
  local own_name=$1
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    if [[ $name != "$own_name" ]]; then
      run ip neigh flush to "$old"
    fi
  done
}

# locate_other_members OWN_NAME
# Prints the list that other functions take as OTHERS: one line "NAME FROM TO RESPONSE" for each
# other member. FROM is its old address, TO is its current address, and RESPONSE is the result
# of probe_host.
locate_other_members() {
  local own_name=$1
  local entry name from to response

  for entry in "${MEMBERS[@]}"; do
    read -r name from to <<<"$entry"
    if [[ $name == "$own_name" ]]; then
      continue
    fi
    response=$(probe_host "$to")
    # A member that responds only on its old address has not moved.
    if [[ $response == none ]]; then
      response=$(probe_host "$from")
      if [[ $response != none ]]; then
        to=$from
      fi
    fi
    printf '%s %s %s %s\n' "$name" "$from" "$to" "$response"
  done
}

# moves_of OTHERS
# Prints MOVES. An unreachable member is included, because it is expected on its new address.
moves_of() {
  local others=$1
  local from to

  while read -r _ from to _; do
    if [[ $from != "$to" && -n $(next_hop "$to") ]]; then
      printf '%s=%s ' "$from" "$to"
    fi
  done < <(lines_of "$others")
}

# report_unreachable_members OTHERS
report_unreachable_members() {
  local others=$1
  local name to response

  while read -r name _ to response; do
    if [[ $response == none ]]; then
      warn member-unreachable "$name does not respond on its new address $to." \
        'Check that it is up. If it starts with its old address, run "off" and then "on" here.'
    fi
  done < <(lines_of "$others")
}

# count_responses OTHERS RESPONSE...
# Prints the number of members that gave one of these responses.
count_responses() {
  local others=$1 wanted=" ${*:2} "
  local response
  local count=0

  while read -r _ _ _ response; do
    if [[ $wanted == *" $response "* ]]; then
      count=$((count + 1))
    fi
  done < <(lines_of "$others")
  echo "$count"
}

# old_address_state FROM TO RESPONSE
# Prints "lost", "kept" or "unknown" for a member that gave RESPONSE on its new address TO.
# A response on FROM is not enough, because another machine may have taken that address.
old_address_state() {
  local from=$1 to=$2 new_response=$3
  local old_response api_state machines

  old_response=$(probe_host "$from")
  if [[ $old_response == none ]]; then
    echo lost
    return 0
  fi

  # kube-apiserver normally listens on all addresses of its host. If etcd is on the new address
  # and the old address has neither etcd nor an API, the old one belongs to another machine.
  if [[ $new_response == etcd && $old_response != etcd ]]; then
    api_state=$(probe_port "$from" "$API_PORT")
    if [[ $api_state == closed || $api_state == silent ]]; then
      echo lost
      return 0
    fi
  fi

  machines=$(compare_mac_addresses "$from" "$to") || exit
  if [[ $machines == different ]]; then
    echo lost
  elif [[ $machines == same ]]; then
    echo kept
  elif [[ $old_response == etcd && $new_response != etcd ]]; then
    echo kept
  else
    echo unknown
  fi
}

# compare_mac_addresses ADDRESS ADDRESS
# Prints "same" or "different" if both addresses are neighbours on one interface, and "unknown"
# otherwise. Probe both addresses first, so that the neighbour cache contains them.
compare_mac_addresses() {
  local address entry
  local -a interfaces=() macs=()
  # Example: 192.0.2.1 dev eth0 lladdr 02:00:00:00:00:01 REACHABLE
  local neighbour_pattern=' dev ([^ ]+) lladdr ([^ ]+)'

  for address in "$@"; do
    entry=$(query ip neigh show to "$address") || exit
    if [[ ! $entry =~ $neighbour_pattern ]]; then
      echo unknown
      return 0
    fi
    interfaces+=("${BASH_REMATCH[1]}")
    macs+=("${BASH_REMATCH[2]}")
  done

  if [[ ${interfaces[0]} != "${interfaces[1]}" ]]; then
    echo unknown
  elif [[ ${macs[0]} == "${macs[1]}" ]]; then
    echo same
  else
    echo different
  fi
}

# --- The etcd on this host ---

has_etcd() {
  [[ -d /var/lib/etcd/member || -n $(etcd_files) || -n $(pids_of etcd) ]]
}

# etcd_listens_on_old OLD NEW
# Succeeds on a member, unless etcd's configuration contains NEW and does not contain OLD.
etcd_listens_on_old() {
  local old=$1 new=$2
  local settings kind urls
  # Examples: the ends of --listen-peer-urls=URL and of ETCD_INITIAL_ADVERTISE_PEER_URLS="URL"
  local urls_pattern='[-_]peer[-_]urls[= ][^ ]+'

  if [[ -z $old ]]; then
    return 1
  elif [[ $old == "$new" ]]; then
    return 0
  fi
  settings=$(etcd_settings) || exit
  # A path or a token can keep the old address, so the most specific setting decides.
  for kind in listen advertise; do
    urls=$(grep -oiE "$kind$urls_pattern" <<<"$settings") || true
    if grep -qwF -e "$old" -e "$new" <<<"$urls"; then
      settings=$urls
      break
    fi
  done
  grep -qwF "$old" <<<"$settings" || ! grep -qwF "$new" <<<"$settings"
}

# Prints etcd's configuration without its comment lines.
etcd_settings() {
  local file

  while read -r file; do
    query awk '!/^[ \t]*[#;]/' "$file"
  done < <(etcd_files)
}

# Prints the files that configure etcd. ETCD_FILES is exact if this script was rendered from facts.
etcd_files() {
  local files

  files=$(printf '%s\n' "${ETCD_FILES[@]}" | only_existing_files)
  if [[ -z $files ]]; then
    files=$(etcd_service_files | only_existing_files)
  fi
  lines_of "$files"
}

# Prints the unit files and environment files of etcd's service, or else the usual places.
etcd_service_files() {
  local service files
  # Example: /etc/etcd/etcd.conf in "EnvironmentFiles=/etc/etcd/etcd.conf (ignore_errors=yes)"
  local path_pattern='/[^ ]+'

  files=$(
    for service in "${ETCD_SERVICES[@]}"; do
      systemctl show "$service" -p FragmentPath -p DropInPaths -p EnvironmentFiles 2>/dev/null
    done | grep -oE "$path_pattern"
  ) || true
  if [[ -n $files ]]; then
    printf '%s\n' "$files"
  else
    printf '%s\n' /etc/etcd.env /etc/default/etcd /etc/systemd/system/etcd.service
  fi
}

only_existing_files() {
  local file

  while read -r file; do
    if [[ -f $file ]]; then
      printf '%s\n' "$file"
    fi
  done
}

# --- Probing ports ---

readonly PROBE_SECONDS=2
readonly REPLY_SECONDS=0.3

# probe_port ADDRESS PORT
# Prints one word:
#   open     The port accepts a connection and reacts to a request.
#   waiting  The port accepts a connection but does not reply. kube-apiserver does this while it
#            starts or has no etcd.
#   closed   The connection is refused, so a host has this address.
#   silent   The address is unreachable, or the connection attempt times out.
probe_port() {
  local address=$1 port=$2
  local output
  local read_timed_out=142
  # Bash returns status 1 for every failed connection. The name of the error, which LC_ALL=C
  # keeps constant, is the only way to distinguish ECONNREFUSED from an unreachable host.
  local econnrefused='Connection refused'
  # A bash that was built without /dev/tcp, as on Flatcar, looks for a file of that name.
  local enoent='No such file or directory'
  # shellcheck disable=SC2016 # The inner bash expands these variables.
  local probe='
    exec 3<>"/dev/tcp/$1/$2" || exit
    echo connected
    printf "GET / HTTP/1.0\n\n" >&3
    read -rt "$3" <&3
    echo "$?"'
  local -a command=(bash -c "$probe" probe "$address" "$port" "$REPLY_SECONDS")

  output=$(timeout "$PROBE_SECONDS" "${command[@]}" 2>&1) || true
  case $output in
    connected*"$read_timed_out") echo waiting ;;
    connected*) echo open ;;
    *"$econnrefused"*) echo closed ;;
    *"$enoent"*) probe_port_with_openssl "$address" "$port" ;;
    *) echo silent ;;
  esac
}

# probe_port_with_openssl ADDRESS PORT
# Prints the same words as probe_port. Any reply to the TLS handshake counts, even a rejection.
probe_port_with_openssl() {
  local address=$1 port=$2
  local output
  local status=0 timed_out=124 not_installed=127

  if [[ $address == *:* ]]; then
    address=[$address]
  fi
  # -state prints "SSL_connect:" once the connection exists. Unlike "CONNECTED", it is unbuffered.
  output=$(
    timeout "$PROBE_SECONDS" openssl s_client -state -connect "$address:$port" </dev/null 2>&1
  ) || status=$?
  case $status:$output in
    "$timed_out":*SSL_connect:*) echo waiting ;;
    *SSL_connect:*) echo open ;;
    *'Connection refused'*) echo closed ;;
    "$not_installed":*)
      warn not-checked "Could not probe $address: bash has no /dev/tcp, and openssl is missing."
      echo silent
      ;;
    *) echo silent ;;
  esac
}

# probe_host ADDRESS
# Prints "etcd" if etcd responds, "host" if only the host responds, and "none" otherwise. The API
# port is tried as well, because a firewall may allow only that port.
probe_host() {
  local address=$1
  local state

  state=$(probe_port "$address" "$PEER_PORT")
  if [[ $state == open ]]; then
    echo etcd
  elif [[ $state != silent || $(probe_port "$address" "$API_PORT") != silent ]]; then
    echo host
  else
    echo none
  fi
}

# Probes all members in parallel, because a silent member takes 4 s.
print_port_states() {
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    printf '  %s on %s: etcd %s, API %s\n' \
      "$name" "$old" "$(probe_port "$old" "$PEER_PORT")" "$(probe_port "$old" "$API_PORT")" &
  done | query sort
}

# --- Routes ---

# add_routes OLD NEW MOVES
# The kernel looks up a route before it applies NAT, so each old address needs one.
add_routes() {
  local old=$1 new=$2 moves=$3
  local move from to
  local -a hop

  for move in $moves; do
    IFS='=' read -r from to <<<"$move"
    if ! read -ra hop < <(next_hop "$to"); then
      continue
    fi
    if [[ $old != "$new" ]]; then
      hop+=(src "$new")
    fi
    run ip route replace "$from" "${hop[@]}" proto "$ROUTE_PROTOCOL" metric 4096
  done
}

remove_routes() {
  run ip "-$FAMILY" route flush proto "$ROUTE_PROTOCOL"
}

# has_routes [DESTINATION]
# Succeeds if the main routing table contains a route that "on" added.
has_routes() {
  local routes

  routes=$(query ip "-$FAMILY" route show "$@" proto "$ROUTE_PROTOCOL") || exit
  [[ -n $routes ]]
}

# Prints MOVES as an earlier "on" left them in the routing table.
routed_moves() {
  local entry from to

  for entry in "${MEMBERS[@]}"; do
    read -r _ from to <<<"$entry"
    if has_routes "$from"; then
      printf '%s=%s ' "$from" "$to"
    fi
  done
}

# next_hop ADDRESS
# Prints "via GATEWAY dev INTERFACE onlink", or only a warning if there is no route. An address
# on a directly connected network is its own gateway.
next_hop() {
  local address=$1
  local route
  # Example: 192.0.2.1 via 198.51.100.1 dev eth0 src 198.51.100.2
  # Example: 192.0.2.1 via inet6 fe80::1 dev eth0 src 198.51.100.2
  local gateway_pattern=' via ((inet6? )?[^ ]+) +dev ([^ ]+)'
  # Example: 192.0.2.1 dev eth0 src 192.0.2.2
  local direct_pattern=' dev ([^ ]+)'

  if ! route=$(ip -o route get "$address" 2>&1); then
    warn no-route "Found no route to $address: $route"
  elif [[ $route =~ $gateway_pattern ]]; then
    printf 'via %s dev %s onlink\n' "${BASH_REMATCH[1]}" "${BASH_REMATCH[3]}"
  elif [[ $route =~ $direct_pattern ]]; then
    printf 'via %s dev %s onlink\n' "$address" "${BASH_REMATCH[1]}"
  fi
}

# --- NAT ---
# The nftables and iptables back ends write the same four kinds of rules:
#   output       A connection to a member's old address goes to its new address.
#   input        A connection from a member's new address appears to come from its old address,
#                because etcd checks the address of a peer against the peer's certificate.
#   prerouting   A connection to etcd on this host's new address goes to the old address.
#   postrouting  A connection from this host's old address leaves with the new address.

# add_nat_rules OLD NEW MOVES
# Replaces any rules from an earlier run.
add_nat_rules() {
  local old=$1 new=$2 moves=$3
  local ruleset

  # After the local etcd has moved, this host's own old address must be redirected as well.
  if [[ -n $old ]] && ! etcd_listens_on_old "$old" "$new"; then
    moves+="$old=$new "
  fi

  ruleset=$(nft_ruleset "$old" "$new" "$moves") || exit
  # The check fails if nft is missing or the kernel does not support these rules.
  if ! must_use_iptables && nft -c "$ruleset" 2>/dev/null; then
    run nft "$ruleset"
  else
    add_iptables_rules "$old" "$new" "$moves"
  fi
}

# Before Linux 4.18, NAT rules in nftables disable those in iptables, which kube-proxy needs.
must_use_iptables() {
  local major minor

  # Example: 3.10.0-1160.el7.x86_64
  IFS='.-+' read -r major minor _ < <(uname -r)
  ((major * 100 + minor < 418)) && is_installed "$IPTABLES"
}

remove_nat_rules() {
  if has_nft_table; then
    run nft delete table "$NFT_FAMILY" "$NAT_NAME"
  fi
  remove_iptables_rules
}

has_nat_rules() {
  has_nft_table || [[ -n $(list_iptables_rules) ]]
}

# close_redirected_connections MOVES
# These connections would hang without the NAT rules. Not every kernel can close them.
close_redirected_connections() {
  local moves=$1
  local move destination connections

  for move in $moves; do
    destination=${move%=*}/$PREFIX_LENGTH
    if ! connections=$(ss -Htn state established dst "$destination" 2>&1); then
      warn not-checked "Could not list the connections to $destination: $connections"
    elif [[ -n $connections ]]; then
      run_optional ss -Kt state established dst "$destination"
    fi
  done
}

# peers_must_appear_old OLD NEW
# Succeeds on a member until its etcd listens on NEW and its peer certificate contains NEW.
peers_must_appear_old() {
  local old=$1 new=$2

  if [[ -z $old ]]; then
    return 1
  fi
  etcd_listens_on_old "$old" "$new" || ! peer_certificate_contains "$new"
}

# peer_certificate_contains ADDRESS
# Also fails if the certificate is not at kubeadm's path. That is the safe result: the input rule
# stays, and peers keep the old addresses that their certificates contain.
peer_certificate_contains() {
  local address=$1
  local certificate=/etc/kubernetes/pki/etcd/peer.crt
  local result

  # Most OpenSSL versions exit with status 0 for either result, so the output must be read.
  result=$(openssl x509 -noout -checkip "$address" -in "$certificate" 2>&1) || return 1
  [[ $result == *"IP $address does match certificate"* ]]
}

# --- NAT with nftables ---

# nft_ruleset OLD NEW MOVES
# Prints one transaction that replaces the table.
nft_ruleset() {
  local old=$1 new=$2 moves=$3
  local table="table $NFT_FAMILY $NAT_NAME"
  local move from to
  local old_to_new='' new_to_old=''

  for move in $moves; do
    IFS='=' read -r from to <<<"$move"
    old_to_new+="${old_to_new:+,}$from : $to"
    new_to_old+="${new_to_old:+,}$to : $from"
  done

  # The table is added first, because deleting a table that does not exist is an error.
  printf 'add %s; delete %s; %s {\n' "$table" "$table" "$table"
  if [[ -n $moves ]]; then
    nft_chain output -110 "dnat to $NFT_FAMILY daddr map { $old_to_new }"
    if peers_must_appear_old "$old" "$new"; then
      nft_chain input 90 "snat to $NFT_FAMILY saddr map { $new_to_old }"
    fi
  fi
  if [[ $old != "$new" ]]; then
    if etcd_listens_on_old "$old" "$new"; then
      nft_chain prerouting -110 \
        "$NFT_FAMILY daddr $new tcp dport { $CLIENT_PORT,$PEER_PORT } dnat to $old"
    fi
    nft_chain postrouting 90 "oifname != lo $NFT_FAMILY saddr $old snat to $new"
  fi
  printf '}\n'
}

# nft_chain HOOK PRIORITY RULE
nft_chain() {
  local hook=$1 priority=$2 rule=$3

  printf ' chain %s { type nat hook %s priority %s; %s; }\n' "$hook" "$hook" "$priority" "$rule"
}

# A failed query is only a warning, because a host needs just one working back end.
has_nft_table() {
  local tables

  if ! is_installed nft; then
    return 1
  fi
  if ! tables=$(nft list tables 2>&1); then
    warn not-checked "Could not list the nftables tables: $tables"
    return 1
  fi
  [[ $tables$'\n' == *"table $NFT_FAMILY $NAT_NAME"$'\n'* ]]
}

# --- NAT with iptables ---

# add_iptables_rules OLD NEW MOVES
add_iptables_rules() {
  local old=$1 new=$2 moves=$3
  local -a insert=("$IPTABLES" -w -t nat -m comment --comment "$NAT_NAME" -I)
  local move from to

  remove_iptables_rules
  for move in $moves; do
    IFS='=' read -r from to <<<"$move"
    run "${insert[@]}" OUTPUT -d "$from" -j DNAT --to-destination "$to"
    if peers_must_appear_old "$old" "$new"; then
      run "${insert[@]}" INPUT -s "$to" -j SNAT --to-source "$from"
    fi
  done

  if [[ $old != "$new" ]]; then
    if etcd_listens_on_old "$old" "$new"; then
      run "${insert[@]}" PREROUTING -d "$new" -p tcp \
        -m multiport --dports "$CLIENT_PORT,$PEER_PORT" -j DNAT --to-destination "$old"
    fi
    run "${insert[@]}" POSTROUTING ! -o lo -s "$old" -j SNAT --to-source "$new"
  fi
}

remove_iptables_rules() {
  local -a rule

  while read -ra rule; do
    run "$IPTABLES" -w -t nat -D "${rule[@]}"
  done < <(list_iptables_rules)
}

# Prints each rule that "on" added, starting with the name of its chain. A failed query is only a
# warning, because a host needs just one working back end.
list_iptables_rules() {
  local rules rule
  # Example: -A OUTPUT -d 192.0.2.1/32 -m comment --comment etcd_renumber -j DNAT ...
  local rule_pattern="^-A (.* --comment $NAT_NAME .*)"

  if ! is_installed "$IPTABLES"; then
    return 0
  fi
  if ! rules=$("$IPTABLES" -w -t nat -S 2>&1); then
    warn not-checked "Could not list the $IPTABLES rules: $rules"
    return 0
  fi
  # kube-proxy can create many thousands of rules, so grep selects the candidates.
  while read -r rule; do
    if [[ $rule =~ $rule_pattern ]]; then
      printf '%s\n' "${BASH_REMATCH[1]}"
    fi
  done < <(grep -F "$NAT_NAME" <<<"$rules")
}

# --- The old address of this host ---
# Some hosts have their own address on lo, for example with BGP, and "off" must not delete it.
# IPv6 addresses have no labels, so "on" records the address that it adds as a marker route. The
# marker is in a separate routing table that no rule refers to, so it affects no traffic.

readonly MARKER_TABLE=148148

# add_old_address OLD NEW
# etcd cannot listen on its old address unless the host has that address.
add_old_address() {
  local old=$1 new=$2

  if [[ $old == "$new" ]] || has_address "$old"; then
    return 0
  fi
  # Another machine may have the old address by now, so this host must not use it in ARP.
  if [[ $FAMILY == 4 ]]; then
    run sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
  fi
  # The marker comes first, so that "off" can clean up after an interruption at any point.
  run ip route replace "$old" dev lo table "$MARKER_TABLE" proto "$ROUTE_PROTOCOL"
  run ip address add "$old/$PREFIX_LENGTH" dev lo
}

# remove_old_address OLD NEW
remove_old_address() {
  local old=$1 new=$2

  if has_address_marker "$old"; then
    # The phase "release" of runbook.sh may have deleted the address already.
    if has_address "$old" dev lo; then
      run ip address del "$old/$PREFIX_LENGTH" dev lo
    fi
    run ip route del "$old" table "$MARKER_TABLE" proto "$ROUTE_PROTOCOL"
  elif [[ $old != "$new" ]] && has_address "$old" dev lo; then
    warn address-kept "$old stays on lo, because there is no record that \"on\" added it." \
      "If this host does not need it: ip address del $old/$PREFIX_LENGTH dev lo"
  fi
}

# has_address_marker OLD
has_address_marker() {
  local old=$1
  local marker

  if [[ -z $old ]]; then
    return 1
  fi
  # All tables are listed, because listing a table that does not exist is an error.
  marker=$(query ip "-$FAMILY" route show "$old" dev lo table all proto "$ROUTE_PROTOCOL") || exit
  [[ -n $marker ]]
}

# has_address ADDRESS [dev INTERFACE]
has_address() {
  local listing

  listing=$(query ip -o address show to "$@") || exit
  [[ -n $listing ]]
}

# --- Starting the control plane ---

readonly WAIT_ATTEMPTS=25
readonly -a UNSUPPORTED_SERVICES=(k3s rke2-server k0scontroller)

# kill_apiserver_without_etcd OLD NEW
# Without etcd, kube-apiserver accepts connections and never replies. kubelet would wait for that
# reply before it starts etcd.
kill_apiserver_without_etcd() {
  local old=$1 new=$2
  local pids pid

  if [[ $old == "$new" ]]; then
    return 0
  fi
  pids=$(pids_of etcd) || return 0
  if [[ -n $pids ]]; then
    return 0
  fi
  pids=$(pids_of kube-apiserver) || return 0
  for pid in $pids; do
    run_optional kill -KILL "$pid"
  done
}

# pids_of NAME
# Searches only the host's network namespace, so an etcd in an ordinary pod is ignored. Prints a
# warning and fails if the search itself fails.
pids_of() {
  local name=$1
  local status=0

  pgrep -x --ns 1 --nslist net "$name" || status=$?
  # Status 1 means that no process matches.
  if ((status > 1)); then
    warn not-checked "Could not search for $name processes: pgrep exited with status $status."
    return 1
  fi
}

# Restarts a running kubelet, which resets its back-off for failed pods. Also starts each of these
# services that is enabled but not running.
restart_services() {
  local service enabled active

  for service in kubelet "${ETCD_SERVICES[@]}" "${UNSUPPORTED_SERVICES[@]}"; do
    # These queries fail for a disabled or stopped service, but they still print its state.
    enabled=$(systemctl is-enabled "$service" 2>/dev/null) || true
    active=$(systemctl is-active "$service" 2>/dev/null) || true
    if [[ $service == kubelet && $active == active ]]; then
      run systemctl restart --no-block "$service"
    elif [[ $enabled == enabled && $active != active ]]; then
      run systemctl restart --no-block "$service"
    elif [[ $service == kubelet && -z $active ]]; then
      warn not-checked 'systemctl did not report the state of kubelet.' \
        'If this host runs kubelet, restart it manually.'
    fi
  done
}

# wait_for_control_plane ADDRESS OTHERS
# Two etcd members that start at the same time delay each other, so this one should be up before
# the operator continues with the next host. A timeout is not an error.
wait_for_control_plane() {
  local address=$1 others=$2
  local other_etcds

  wait_for_port "$address" "$PEER_PORT" || return 0
  if [[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ]]; then
    return 0
  fi
  # The API can reply only if a majority of the etcd members is running.
  other_etcds=$(count_responses "$others" etcd)
  if is_majority $((other_etcds + 1)); then
    wait_for_port "$address" "$API_PORT" || true
  fi
}

# wait_for_port ADDRESS PORT
# Waits about 5 s for a closed port to open, or about 12 s for a waiting port to reply.
wait_for_port() {
  local address=$1 port=$2
  local attempt state

  for ((attempt = 0; attempt < WAIT_ATTEMPTS; attempt++)); do
    state=$(probe_port "$address" "$port")
    if [[ $state == open || $state == silent ]]; then
      return 0
    fi
    sleep 0.2
  done
  return 1
}

# --- Problems that redirecting addresses does not solve ---

# report_obstacles OLD NEW
report_obstacles() {
  local old=$1 new=$2

  report_unsupported_distribution
  report_firewalld "$old" "$new"
  report_expired_certificates
}

# Without a configured address, these take the new one, and etcd rejects them as before.
report_unsupported_distribution() {
  local service

  for service in "${UNSUPPORTED_SERVICES[@]}"; do
    if [[ $(systemctl is-enabled "$service" 2>/dev/null) == enabled ]]; then
      warn unsupported-distribution "This host runs $service, which is not supported." \
        "Run \"off\", and follow the vendor's procedure for changed IP addresses."
    fi
  done
}

# report_firewalld OLD NEW
# firewalld decides on a connection with a translated destination before it consults any zone.
report_firewalld() {
  local old=$1 new=$2
  local ports="$CLIENT_PORT and $PEER_PORT"

  if [[ $old != "$new" && $(systemctl is-active firewalld 2>/dev/null) == active ]]; then
    warn firewalld-bypassed \
      "While reconnect is on, firewalld's zones do not apply to the ports $ports on $new." \
      'Every source can connect to them, or none if firewalld.conf has StrictForwardPorts=yes.' \
      'Allow these ports from the new addresses before you make those addresses permanent.'
  fi
}

report_expired_certificates() {
  local pki=/etc/kubernetes/pki kubelet_conf=/etc/kubernetes/kubelet.conf
  local file
  local authorities='' others='' of_kubelet=''

  if ! is_installed openssl; then
    warn not-checked 'Could not check the expiry dates of certificates: openssl is missing.'
    return 0
  fi
  for file in "$pki"/*.crt "$pki"/etcd/*.crt; do
    case $file in
      */ca.crt | *-ca.crt) authorities+=$(name_if_expired "$file") ;;
      *) others+=$(name_if_expired "$file") ;;
    esac
  done
  for file in /etc/kubernetes/{admin,controller-manager,scheduler}.conf; do
    others+=$(name_if_expired "$file")
  done
  of_kubelet=$(name_if_expired /var/lib/kubelet/pki/kubelet-client-current.pem)
  of_kubelet=${of_kubelet:-$(name_if_expired "$kubelet_conf")}

  if [[ -n $authorities ]]; then
    warn ca-expired "These CA certificates have expired:$authorities" \
      'Check the clock. Then follow "Manual Rotation of CA Certificates" on kubernetes.io.'
  fi
  if [[ -n $others ]]; then
    warn certificate-expired "These certificates have expired:$others" \
      'Check the clock. Then run: kubeadm certs renew all' \
      'Afterwards, restart the static pods that are running, and run "on" again.'
  fi
  if [[ -n $of_kubelet ]]; then
    warn kubelet-certificate-expired "kubelet's client certificate has expired:$of_kubelet" \
      'Check the clock. Then run on a control plane node, with the Node name of this host:' \
      'kubeadm kubeconfig user --org system:nodes --client-name system:node:NODE' \
      "Save the output here as $kubelet_conf, and keep the line \"server:\" of the old file." \
      'Then delete /var/lib/kubelet/pki/kubelet-client-*, and run "on" again.'
  fi
}

# name_if_expired FILE
# Prints " FILE (EXPIRY DATE)" for an expired certificate, or for a kubeconfig that contains one.
name_if_expired() {
  local file=$1
  local result
  # Example: notAfter=Jan  1 00:00:00 2020 GMT, and "Certificate will expire" on the next line
  local expired_pattern='notAfter=([A-Za-z0-9: ]+).*will expire'

  if [[ ! -f $file ]]; then
    return 0
  fi
  # OpenSSL 1.0.2 prints no verdict, and reports it only in its exit status.
  result=$(openssl x509 -noout -enddate -checkend 0 2>&1 < <(certificate_in "$file")) ||
    result+=$'\nwill expire'
  if [[ $result =~ $expired_pattern ]]; then
    printf ' %s (%s)' "$file" "${BASH_REMATCH[1]}"
  fi
}

# certificate_in FILE
certificate_in() {
  local file=$1

  if [[ $file == *.conf ]]; then
    awk '$1 == "client-certificate-data:" { print $2 }' "$file" | base64 -d
  else
    cat "$file"
  fi
}

# --- Running commands and reporting errors ---

# run COMMAND...
# Prints a command and runs it. Every failure exits with status 1, because the command's own
# status could be mistaken for status 2 or 3 of this script.
run() {
  print_command "$@"
  "$@" || fail 1 command-failed "Command failed with status $?: $*" \
    'Fix the error above and run this script again.'
}

# run_optional COMMAND...
# Prints a command and runs it. A failure is only a warning.
run_optional() {
  print_command "$@"
  "$@" || warn optional-command-failed "Command failed with status $?: $*"
}

# print_command COMMAND...
print_command() {
  printf '# %s\n' "$*"
}

# query COMMAND...
# Runs a read-only command whose result is required.
query() {
  "$@" || fail 1 query-failed "Query failed with status $?: $*" \
    'Fix the error above and run this script again.'
}

# fail STATUS CODE MESSAGE [HINT...]
fail() {
  local status=$1

  report "${@:2}"
  exit "$status"
}

# warn CODE MESSAGE [HINT...]
warn() {
  local code=$1 message=$2

  report "$code" "warning: $message" "${@:3}"
}

# report CODE MESSAGE [HINT...]
report() {
  local code=$1 message=$2
  local hint

  printf 'reconnect.sh: %s [%s]\n' "${message//$'\n'/ }" "$code" >&2
  for hint in "${@:3}"; do
    printf 'reconnect.sh: hint: %s\n' "$hint" >&2
  done
}

# is_installed PROGRAM
is_installed() {
  command -v "$1" >/dev/null
}

# lines_of TEXT
# Prints the text. Unlike a here-string, it prints no line at all for an empty text.
lines_of() {
  local text=$1

  if [[ -n $text ]]; then
    printf '%s\n' "$text"
  fi
}

main "$@"
