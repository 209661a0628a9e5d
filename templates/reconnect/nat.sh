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
