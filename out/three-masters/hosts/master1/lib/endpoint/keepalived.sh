# shellcheck shell=bash
# The driver for keepalived. drivers.sh describes the hooks, and stages.sh the stages.
#
# A VIP that moves gets a second instance. With both VIPs in one instance, nodes would ignore each
# other's advertisements until all have reloaded, and there would be two masters. A reload
# recognises an instance by its router ID. So in the end, the new one can take the old one's name.
#
# An instance whose VIP stays needs three steps if it uses unicast, because it receives only on its
# source address: send to both addresses of each peer, change the source, drop the old addresses.

# keepalived_stage STAGE FILE ROUTER_ID PREFIX OLD_INTERFACE NEW_INTERFACE
# ROUTER_ID and PREFIX are those of the new VIP. The prefix "-" keeps the old one.
keepalived_stage() {
  local stage=$1 file=$2

  if [[ $stage == reviewed ]]; then
    stage_config "$file" cat
  else
    stage_config "$file" keepalived_config "$stage" "${@:3}"
  fi
}

# keepalived_config STAGE ROUTER_ID PREFIX OLD_INTERFACE NEW_INTERFACE FILE
keepalived_config() {
  awk_with_moves -v stage="$1" -v router_id="$2" -v prefix="$3" -v old_interface="$4" \
    -v new_interface="$5" -v old="$OLD" -v new="$NEW" "$AWK_READ_KEEPALIVED"'
    # Replaces the word after a keyword, and keeps the spaces and the comment.
    function with_value(text, keyword, word) {
      if (!match(text, keyword "[ \t]+")) return text
      keyword = substr(text, 1, RSTART + RLENGTH - 1)
      text = substr(text, RSTART + RLENGTH)
      sub(/^[^ \t\r]+/, word, text)
      return keyword text
    }
    # Without a source, keepalived takes the first address of the interface, which is the old one.
    # IPv6 multicast is sent from the link-local address, which stays.
    function print_missing_source(n,  b, indent) {
      b = block[n]
      if (key[n] != "virtual_router_id" || has_source[b] || old == new) return
      if (interface_of[b] != old_interface || (!is_unicast[b] && new ~ /:/)) return
      indent = line[n]
      sub(/[^ \t].*/, "", indent)
      print indent (is_unicast[b] ? "unicast" : "mcast") "_src_ip " new
    }
    function print_for_new_vip(n,  text) {
      text = renumber(line[n])
      if (key[n] == "virtual_router_id") text = with_value(text, key[n], router_id)
      if (code[n] ~ "(interface|dev)[ \t]+" old_interface "([ \t]|$)") {
        text = with_value(text, "(interface|dev)", new_interface)
      }
      if (section[n] ~ /^virtual_ipaddress/) {
        if (prefix != "-" && text !~ (new ~ /:/ ? "/128" : "/32")) sub(/\/[0-9]+/, "/" prefix, text)
        sub(/[ \t]+(brd|broadcast)[ \t]+[0-9.]+/, "", text)
      }
      if (key[n] == "vrrp_instance" && stage != "closed") {
        sub(/vrrp_instance[ \t]+("[^"]+|[^ \t\r{"]+)/, "&_new", text)
      }
      print text
      print_missing_source(n)
    }
    function print_for_staying_vip(n) {
      if (stage == "closed" || (stage == "switched" && key[n] ~ /_src_ip$/)) print renumber(line[n])
      else print line[n]
      if (stage != "closed" && section[n] == "unicast_peer" && moves(code[n])) {
        print renumber(line[n])
      }
      if (stage != "opened" && is_unicast[block[n]]) print_missing_source(n)
    }
    END {
      for (n = 1; n <= NR; n++) {
        b = block[n]
        if (has_vip[b] && n <= last[b] && stage == "closed") print_for_new_vip(n)
        else if (!has_vip[b] && key[b] == "vrrp_instance") print_for_staying_vip(n)
        else print (stage == "closed" ? renumber(line[n]) : line[n])

        if (has_vip[b] && n == last[b] && stage != "closed") {
          print ""
          for (copied = b; copied <= n; copied++) print_for_new_vip(copied)
        }
      }
    }
  ' "$6"
}

# keepalived_repair VIP_PREFIX FILE
keepalived_repair() {
  # shellcheck disable=SC2016 # This is awk.
  awk_with_repairs -v prefix="$1" '
    {
      text = renumber($0)
      # A VIP without a subnet keeps its prefix length.
      has_subnet = text ~ (new_vip "/[0-9]") && text !~ (new_vip (new_vip ~ /:/ ? "/128" : "/32"))
      if (prefix != "-" && has_subnet) sub(new_vip "/[0-9]+", new_vip "/" prefix, text)
      # As in a move, the broadcast address of the old network is dropped.
      if (moves($0)) sub(/[ \t]+(brd|broadcast)[ \t]+[0-9.]+/, "", text)
      print text
    }
  ' "$2"
}

# ------------------------------------------------------------------------------------------- checks

# Prints the keyword of each line of the instances that have the old VIP.
vip_instance_keywords() {
  local file

  while IFS= read -r file; do
    awk_with_moves "$AWK_READ_KEEPALIVED"'
      END { for (n = 1; n <= NR; n++) if (has_vip[block[n]]) print key[n] }
    ' "$(original_of "$file")"
  done < <(config_files keepalived)
}

# keepalived_preflight ROUTER_ID
keepalived_preflight() {
  local id=$1
  local file

  while IFS= read -r file; do
    if grep -qE "^[^#!]*virtual_router_id[[:space:]]+$id\\b" "$(original_of "$file")"; then
      problem router-id-in-use "$file already has the router ID $id, which the new VIP would get"
      hint 'Collect, render and review again. The change then gets a free ID.'
      refuse 3
    fi
  done < <(config_files keepalived)
}

# A script that stops the load balancer on a backup would now do so on the old VIP's master too.
keepalived_confirm() {
  if [[ $'\n'$(vip_instance_keywords) == *$'\n'notify* ]]; then
    problem notify-scripts "keepalived's instance for $OLD_API_ADDRESS has notify scripts." \
      'They will also run for the new VIP, and for a fault when the old one is removed'
    hint 'If they only send messages, add --confirm. If they start or stop something,' \
      'remove them. Then collect, render and review again.'
    refuse_unless_confirmed
  fi
}

# keepalived_test_paths VIP
# If a firewall blocks VRRP between the new addresses, every node takes the VIP, and it still
# answers. Another holder replies to this host's ARP request. With IPv6, the kernel drops the reply.
keepalived_test_paths() {
  local vip=$1
  local interface

  interface=$(address_lines "$vip" | awk 'NR == 1 { print $2 }')
  if [[ -n $interface ]] && answers_on_link "$vip" "$interface"; then
    blocking_reference split-vip "this node has $vip, and another machine answers on it too"
  fi
  refuse_blocking_references 'Allow VRRP (IP protocol 112) between the new addresses.'
}

# -------------------------------------------------------------------------------------- the process

# keepalived_check_options PID WORD...
keepalived_check_options() {
  local pid=$1 line=${*:2}
  local -a words

  read -ra words <<<"${line//--use-file[= ]/-f }"
  printf '%s\n' -t
  if is_in_container "$pid" && ! contains_word -f "${words[@]}"; then
    printf '%s\n' -f /etc/keepalived/keepalived.conf
  fi
  options_with_values '-f|-i' "${words[@]}"
}

# keepalived_runs_despite STATUS
keepalived_runs_despite() {
  contains_word "$1" 5 6
}

keepalived_require_reloadable() {
  return 0
}

# keepalived_reload PID
keepalived_reload() {
  reload_process "$1" HUP
}
