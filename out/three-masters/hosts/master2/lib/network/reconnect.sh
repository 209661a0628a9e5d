# shellcheck shell=bash
# What the phases need to know about reconnect.sh, which makes old addresses work over new ones.

# Succeeds if reconnect.sh is on: it has routes of protocol 148, or NAT rules with its name.
is_reconnected() {
  # Matches the name of the nftables table, which is also the comment on the iptables rules.
  local mark='etcd_renumber([^_]|$)'
  local rules

  if [[ -n $(query ip "-$FAMILY" route show proto 148) ]]; then
    return 0
  fi
  # A host may have only one of the two programs.
  rules=$(nft list tables 2>/dev/null) || true
  rules+=$'\n'$("ip${FAMILY#4}tables" -w -t nat -S 2>/dev/null) || true
  [[ $rules =~ $mark ]]
}

# Prints the old address on lo if reconnect.sh has added it, which it records with a marker route.
# Any other address on lo is the host's own, as is usual with BGP.
reconnect_address_on_lo() {
  if [[ -n $(query ip "-$FAMILY" route show "$OLD" dev lo table all proto 148) ]]; then
    query ip -o address show dev lo to "$OLD"
  fi
}

remove_reconnect_address() {
  if [[ -n $(reconnect_address_on_lo) ]]; then
    run ip address del "$OLD" dev lo
  fi
}

switch_reconnect_off() {
  if is_reconnected; then
    run bash "$HERE/reconnect.sh" off
  fi
}

require_reconnect_off() {
  if is_reconnected; then
    problem reconnect-is-on 'reconnect.sh is still on, so the old addresses still work'
    hint 'Run: bash reconnect.sh off'
    refuse 3
  elif command -v nft "$(iptables_program)" >/dev/null && ! can_list_nat_rules; then
    problem not-checked "neither nft nor $(iptables_program) can list the rules of reconnect.sh"
    hint 'If it has not been switched on since this host booted, add --confirm.'
    refuse_unless_confirmed
  fi
}

# hint_to_reconnect NAME
hint_to_reconnect() {
  local name=$1

  hint "$name has lost its old address ${OLD_ADDRESS[$name]}. Add that address again." \
    'If that is impossible, run this on every host: bash reconnect.sh on'
}

# Does what "reconnect.sh off" does, whichever copy of that script has switched it on.
remove_reconnect() {
  local address

  for address in $(former_addresses "$HOST"); do
    if [[ -n $(query ip -o address show dev lo to "$address") ]]; then
      run ip address del "$address" dev lo
    fi
  done
  delete_nat_rules etcd_renumber
  if [[ -n $(query ip "-$FAMILY" route show table all proto 148) ]]; then
    run ip "-$FAMILY" route flush table all proto 148
  fi
}
