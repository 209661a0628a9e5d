# shellcheck shell=bash
# The driver for lvscare, the static pod with which a worker of Sealos reaches the API.
# drivers.sh describes the hooks.
#
# lvscare adds its backends to the kernel's IPVS table, and a route through the node's own address.
# After a restart with other arguments, it neither checks nor removes the former ones.

lvscare_process_names() {
  printf '%s\n' lvscare
}

lvscare_open_rules() {
  # shellcheck disable=SC2016 # This is awk.
  printf '%s\n' '{ print renumber($0); next }'
}

lvscare_obstacles() {
  return 0
}

# lvscare_repair VIP_PREFIX FILE
lvscare_repair() {
  without_former_addresses "$2"
}

# lvscare_flush DIRECTION
lvscare_flush() {
  local direction=$1
  local service

  if [[ -z $(config_files lvscare) ]]; then
    return 0
  fi
  wait_for_stable 120 "kubelet has applied lvscare's manifest" lvscare_has_switched "$direction"
  for service in $(lvscare_values_of --vs); do
    replace_lvscare_route "$direction" "${service%:*}"
    remove_ipvs_backends "$direction" "$service"
  done
}

# lvscare_values_of OPTION
lvscare_values_of() {
  local pid
  local -a words

  for pid in $(processes_of lvscare); do
    read -ra words <<<"$(tr '\0=' '  ' <"/proc/$pid/cmdline")"
    options_with_values "$1" ${words[@]+"${words[@]}"} | without_lines "$1" | tr , '\n'
  done
}

# lvscare_has_switched DIRECTION
lvscare_has_switched() {
  local backends

  backends=$(lvscare_values_of --rs | without_ports)
  if [[ -z $backends ]]; then
    problem program-not-running 'lvscare does not run'
  elif grep -qFx -f <(addresses_left "$1") <<<"$backends"; then
    problem not-reloaded "lvscare still has the backends ${backends//$'\n'/ }"
  else
    return 0
  fi
  hint 'See the logs: journalctl -u kubelet; crictl ps -a; crictl logs ID.'
  return 1
}

# replace_lvscare_route DIRECTION VIRTUAL_ADDRESS
# The route decides the source address of each connection to the API.
replace_lvscare_route() {
  local direction=$1 virtual=$2
  local from to

  while read -r from to; do
    if [[ -n $(query ip route show "$virtual" via "$from") ]]; then
      run ip route replace "$virtual" via "$to" metric 50
    fi
  done < <(address_pairs "$direction" "$HOST")
}

# remove_ipvs_backends DIRECTION SERVICE
remove_ipvs_backends() {
  local direction=$1 service=$2
  local table backend left

  # Only a recovery gets here without it. A cluster that is down must not wait for a package.
  if ! type -P ipvsadm >/dev/null; then
    problem program-missing "without ipvsadm, the former backends of $service cannot be removed." \
      'Reboot this node, or some of its connections to the API may fail'
    show_warning
    return 0
  fi

  left=" $(addresses_left "$direction" | paste -sd ' ') "
  # Example: -a -t 10.103.97.2:6443 -r 192.0.2.10:6443 -m -w 1
  table=$(query ipvsadm --save --numeric)
  while read -r backend; do
    if [[ $left == *" ${backend%:*} "* ]]; then
      remember ipvs-backend-removed yes
      run ipvsadm --delete-server --tcp-service "$service" --real-server "$backend"
    fi
  done < <(awk -v service="$service" '$1 == "-a" && $3 == service { print $5 }' <<<"$table")

  # The connections to a removed backend would hang.
  if is_remembered ipvs-backend-removed; then
    run ss -Kt state established dst "$service"
    forget ipvs-backend-removed
  fi
}
