# shellcheck shell=bash
# Reads the files of keepalived. collect.sh contains this file too, so it calls nothing else.

# Reads the file. For line n, block[n] is the first line of its top-level block, section[n] is its
# keyword in that block, and code[n] is the line without strings and comments.
# shellcheck disable=SC2016 # This is awk.
readonly AWK_READ_KEEPALIVED='
  { line[NR] = $0 }
  NR == 1 && /^#!/ { is_script = 1 }
  is_script { next }
  {
    gsub(/"[^"]*"/, "")
    sub(/[#!\r].*/, "")
    # "@master1 priority 100" applies only to that host.
    sub(/^[ \t]*@[^ \t]*/, "")
    # A brace needs no space beside it. Examples: "vrrp_instance api{" and "{192.0.2.1}"
    gsub(/[{]([ \t]|$)|(^|[ \t])[{]/, " { ")
    gsub(/[}]([ \t]|$)/, " } ")
    code[NR] = $0; key[NR] = $1; value[NR] = $2
    if (depth == 0 && NF > 0 && $1 != "{") { start = NR; inner = "" }
    if (depth == 1 && NF > 0 && $1 != "{") inner = $1
    block[NR] = start; section[NR] = inner
    if (NF > 0) last[start] = NR
    if (inner ~ /^(unicast|mcast)_src_ip$/) has_source[start] = 1
    if (inner == "unicast_peer") is_unicast[start] = 1
    if (inner == "interface") interface_of[start] = $2
    for (i = 1; i <= NF; i++) {
      if ($i == "{") depth++
      if ($i == "}") depth--
      address = tolower($i)
      sub(/\/.*/, "", address)
      if ($(i - 1) ~ /^(brd|broadcast)$/) continue
      if (inner ~ /^virtual_ipaddress/ && address ~ /^[0-9.]+$|^[0-9a-f]*:/) {
        if (address == old_vip) has_vip[start] = 1
        if (!is_listed[start, address]++) vips[start] = vips[start] " " address
      }
    }
    if ($1 == "virtual_server" && tolower($2) == old_vip) has_vip[start] = 1
  }
'

keepalived_process_names() {
  echo keepalived
}

# keepalived_obstacles FILE
keepalived_obstacles() {
  awk "$AWK_READ_KEEPALIVED"'
    function if_vip_moves(reason) { print "vip\tline " n " " reason "\t" vips[b] }
    function if_line_moves(reason) { print "moves\tline " n " " reason "\t" code[n] }
    END {
      # Examples: 192.0.2.1, fd00::1 and unicast_peer
      inner_word = "^([0-9]+[.]|[0-9A-Fa-f]*:|virtual_ipaddress|unicast_|mcast_src_ip)"
      for (n = 1; n <= NR && !is_script; n++) {
        b = block[n]
        if (n == b && split(vips[b], list, " ") > 1) {
          if_vip_moves("begins an instance that has other VIPs too, which need their own instance")
        } else if (key[n] ~ /^virtual_(routes|rules)$/) {
          if_vip_moves("has routes or rules, which two instances cannot share")
        } else if (key[n] ~ /^use_(vmac|ipvlan)$/ && value[n] != "") {
          if_vip_moves("names a device, which two instances cannot share")
        } else if (key[n] ~ /^[$]/) {
          if_line_moves("puts an address into a variable")
        } else if (key[b] ~ inner_word) {
          if_line_moves("is part of an instance that begins in another file")
        } else if (section[n] == "unicast_peer" && code[n] ~ /[{}]/) {
          if_line_moves("has a peer that is not alone on its line")
        }
      }
    }
  ' "$1"
}

# keepalived_can_check PID
# Version 1.3.5 has no --config-test, and exits with status 0 for an unknown option.
keepalived_can_check() {
  grep -qas config-test "/proc/$1/exe" || (($? > 1))
}

# keepalived_main_files PID
keepalived_main_files() {
  tr '\0' '\n' <"/proc/$1/cmdline" | awk '
    previous ~ /^(-f|--use-file)$/ || sub(/^--use-file=/, "") { file = $0 }
    { previous = $0 }
    END { print (file != "" ? file : "/etc/keepalived/keepalived.conf") }
  '
}

# keepalived_includes FILE
keepalived_includes() {
  # Example: include /etc/keepalived/conf.d/*.conf
  local include="^[[:space:]]*include[a-z]*[[:space:]]+[\"']?([^\"'#]*[^\"'#[:space:]]).*"

  sed -nE "s/$include/\1/p" "$1"
}

keepalived_names() {
  return 0
}
