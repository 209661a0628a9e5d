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
