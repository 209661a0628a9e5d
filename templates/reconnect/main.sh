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
