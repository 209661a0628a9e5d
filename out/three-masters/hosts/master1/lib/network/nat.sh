# shellcheck shell=bash
# NAT rules that a recovery adds or removes. NAME is their comment in iptables, or their table in
# nftables. No rule survives a reboot.

# Prints iptables or ip6tables.
iptables_program() {
  printf 'ip%stables\n' "${FAMILY#4}"
}

# Prints ip or ip6.
nft_family() {
  printf 'ip%s\n' "${FAMILY#4}"
}

# Before Linux 4.18, NAT in nftables switches off that of kube-proxy. So iptables comes first.
has_iptables_nat() {
  "$(iptables_program)" -w -t nat -S OUTPUT >/dev/null 2>&1
}

can_list_nat_rules() {
  has_iptables_nat || nft list tables >/dev/null 2>&1
}

require_nat() {
  if ! can_list_nat_rules; then
    problem program-missing "neither $(iptables_program) nor nft works on this host"
    hint 'Install one of them. etcd needs NAT until its new addresses are registered.'
    refuse 3
  fi
}

# add_port_redirect NAME PORT FROM TO
# Sends this host's own connections to a TCP port of FROM to the same port of TO.
add_port_redirect() {
  local name=$1 port=$2 from=$3 to=$4
  local family
  local -a rule=(OUTPUT -d "$from" -p tcp --dport "$port" -m comment --comment "$name")
  rule+=(-j DNAT --to-destination "$to")

  if has_iptables_nat; then
    if ! "$(iptables_program)" -w -t nat -C "${rule[@]}" 2>/dev/null; then
      run "$(iptables_program)" -w -t nat -I "${rule[@]}"
    fi
    return 0
  fi

  family=$(nft_family)
  if [[ $(nft_redirect_target "$name" "$from") != "$to" ]]; then
    run nft add table "$family" "$name"
    run nft add chain "$family" "$name" output '{ type nat hook output priority -110; }'
    # The rule must come before any that an unfinished recovery has left.
    run nft insert rule "$family" "$name" output "$family" daddr "$from" tcp dport "$port" \
      dnat to "$to"
  fi
}

# nft_redirect_target NAME FROM
# Prints the address to which the first rule for FROM redirects, or nothing.
nft_redirect_target() {
  local name=$1 from=$2

  # Each rule is such as: ip daddr 192.0.2.1 tcp dport 2380 dnat to 192.0.2.2
  nft list table "$(nft_family)" "$name" 2>/dev/null |
    awk -v from="$from" '$2 == "daddr" && $3 == from && !count++ { print $NF }'
}

# delete_nat_rules NAME
delete_nat_rules() {
  local name=$1
  local -a rule

  if nft list table "$(nft_family)" "$name" >/dev/null 2>&1; then
    run nft delete table "$(nft_family)" "$name"
  fi
  # Each line is such as: -A OUTPUT -d 192.0.2.1/32 -m comment --comment NAME -j DNAT ...
  while read -ra rule; do
    run "$(iptables_program)" -w -t nat -D "${rule[@]:1}"
  done < <("$(iptables_program)" -w -t nat -S 2>/dev/null | grep -F -- " --comment $name ")
}
