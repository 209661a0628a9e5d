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
