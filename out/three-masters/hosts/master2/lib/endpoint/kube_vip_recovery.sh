# shellcheck shell=bash
# Recovers a VIP that kube-vip holds as a DaemonSet.
#
# Its pods need kubelet, kube-proxy and the controller manager, and those need the VIP. So one
# member answers on the new VIP until they work. It uses a local route, because a kube-vip that
# starts deletes its VIP from the interfaces.

# What find_vip_daemon_set has found: NAMESPACE/NAME, the variable with the VIP, and its value.
found_daemon_set='' found_variable='' found_vip=''

# The API was down when the runbook was rendered, so the DaemonSet is found by its image.
has_vip_daemon_set() {
  require_within 180 find_vip_daemon_set
  if [[ -z $found_daemon_set ]]; then
    note "No DaemonSet of kube-vip was found with the API's address."
    return 1
  fi
}

find_vip_daemon_set() {
  local containers='.spec.template.spec.containers[*]'
  local format='{range .items[*]}{.metadata.namespace}/{.metadata.name}'
  format+="|{$containers.image}|{$containers.env[?(@.name==\"address\")].value}"
  format+="|{$containers.env[?(@.name==\"vip_address\")].value}"'{"\n"}{end}'
  local -a objects=(daemonsets --all-namespaces --server="https://$(url_host "$NEW"):$API_PORT")
  local rows name images address legacy_address

  if ! rows=$(kubectl_get "jsonpath=$format" "${objects[@]}"); then
    kubectl_has_failed "${objects[@]}"
    return 1
  fi
  while IFS='|' read -r name images address legacy_address; do
    if [[ $images == *kube-vip* ]] &&
      contains_word "${address:-$legacy_address}" "$OLD_API_ADDRESS" "$NEW_API_ADDRESS"; then
      found_daemon_set=$name
      found_vip=${address:-$legacy_address}
      found_variable=address
      if [[ -z $address ]]; then
        found_variable=vip_address
      fi
    fi
    # After an unfinished move, each VIP has a DaemonSet. Only one may announce the new VIP.
    if [[ $found_vip == "$NEW_API_ADDRESS" ]]; then
      break
    fi
  done <<<"$rows"
}

lend_vip_unless_it_answers() {
  if ! with_retries api_answers_at "$NEW_API_ADDRESS" "$NEW_API_ADDRESS" "$API_PORT"; then
    require_address_unused "$NEW_API_ADDRESS"
    add_vip_route
  fi
}

add_vip_route() {
  # With its own metric, it does not replace the kernel's route to an address of this host.
  run ip route replace local "$NEW_API_ADDRESS" dev lo metric 1
}

has_vip_route() {
  [[ -n $(query ip "-$FAMILY" route show table local "$NEW_API_ADDRESS" dev lo metric 1) ]]
}

remove_vip_route() {
  if has_vip_route; then
    # As in remove_vip_copy: first the other machines, then the clients on this host.
    reset_vip_connections "$NEW_API_ADDRESS"
    run ip route del local "$NEW_API_ADDRESS" dev lo metric 1
    reset_vip_connections "$NEW_API_ADDRESS"
  fi
}

repair_vip_daemon_set() {
  if [[ $found_vip != "$NEW_API_ADDRESS" ]]; then
    remember vip-repaired yes
    set_vip_of_daemon_set "$NEW_API_ADDRESS"
  fi
  roll_out_vip_daemon_set "$found_daemon_set"
  wait_for_stable 120 "kube-vip announces $NEW_API_ADDRESS" new_vip_is_announced
}

# The rollback of the earlier phases still needs the new VIP.
restore_vip_daemon_set() {
  if is_remembered vip-repaired && has_vip_daemon_set; then
    add_vip_route
    set_vip_of_daemon_set "$OLD_API_ADDRESS"
    forget vip-repaired
  fi
}

# set_vip_of_daemon_set ADDRESS
set_vip_of_daemon_set() {
  local namespace=${found_daemon_set%/*} name=${found_daemon_set#*/}

  require_admitted new_pod_is_admitted "$namespace" "$name"
  run kubectl "${ADMIN_OPTIONS[@]}" set env "daemonset/$name" --namespace="$namespace" \
    "$found_variable=$1"
}

new_vip_is_announced() {
  local interface

  interface=$(address_lines "$NEW" | awk 'NR == 1 { print $2 }')
  if has_vip_route && ! has_address "$NEW_API_ADDRESS" &&
    ! answers_on_link "$NEW_API_ADDRESS" "$interface"; then
    problem vip-unreachable "no node has $NEW_API_ADDRESS on the link of $interface"
    hint "See: kubectl logs -n ${found_daemon_set%/*} daemonset/${found_daemon_set#*/}"
    return 1
  fi
}
