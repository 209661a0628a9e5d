# shellcheck shell=bash
# The file formats of netplan, systemd-networkd, NetworkManager and ifupdown.
# collect.sh contains this file too, so that `plan` knows what the runbook would refuse.
#
# Each format has an awk function "edit". It finds the lines of the file in code[1] to code[NR],
# without comments, and with the marks <OLD>, <NEW> and <GATEWAY> in place of the old address, the
# new address and the old gateway. It replaces the marks whose meaning it knows. If <OLD> or
# <GATEWAY> remains, the file is not understood and is never changed. "device" names the
# interface that the current line configures. It is empty for a setting of the whole host.
#
# These variables describe the version to write:
#   adds_new     Add new_cidr beside the old address.
#   drops_old    Put new_cidr in place of the old address.
#   gateway      The next hop of the routes that went through the old gateway.
#   source       The source address of the routes that started from the old address.

# shellcheck disable=SC2016 # These are awk programs.
readonly NETWORK_EDITOR='
  function note_setting(name) {
    found[name] = 1
    if (device != "") found[name "@" device] = 1
  }

  function edit_address(text) {
    note_setting("address")
    if (drops_old) sub(/<OLD>(\/[0-9]+)?/, new_cidr, text)
    else sub(/<OLD>/, old, text)
    return text
  }

  function edit_gateway(text) {
    if (gsub(/<GATEWAY>/, gateway, text)) note_setting("gateway")
    return text
  }

  function edit_source(text) {
    gsub(/<OLD>/, source, text)
    return text
  }

  # The old router is often a name server too. name_server_settings.sh decides about that.
  function edit_name_servers(text) {
    gsub(/<GATEWAY>/, old_gateway, text)
    return edit_source(text)
  }

  # For the words of "ip route add" and "route add".
  function edit_route_words(text) {
    if (text ~ /(via|gw)[ \t]+<GATEWAY>/) text = edit_gateway(text)
    if (text ~ /src[ \t]+<OLD>/) text = edit_source(text)
    return text
  }

  function add_line_after(number, text) {
    added[number] = added[number] text "\n"
  }

  {
    # Matches a comment, or the blanks at the end of a line.
    match($0, /^[ \t]*[#;].*|[ \t]+#.*|[ \t\r]*$/)
    end_of_code = RSTART ? RSTART - 1 : length($0)
    comment[NR] = substr($0, end_of_code + 1)
    code[NR] = renumber(substr($0, 1, end_of_code))
    if (code[NR] ~ /<NEW>\/[0-9]|IPADDR[0-9]*=.?<NEW>/) found["new-address"] = 1
    # YAML and systemd begin a new line there, but awk does not.
    if (/\r[ \t]*[^ \t\r]/ && !bare_return) bare_return = NR
  }

  END {
    if (bare_return) {
      print "line " bare_return ", has a carriage return without a line feed"
      exit 1
    }
    edit()
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /<(OLD|GATEWAY)>/ || i in refused) {
        print "line " i ", uses an address or the gateway in a way that cannot be edited safely"
        exit 1
      }
    }
    if (summarize) {
      for (setting in found) print setting
      exit
    }
    for (i = 1; i <= NR; i++) {
      gsub(/<NEW>/, new, code[i])
      if (!(i in dropped)) print code[i] comment[i]
      printf "%s", added[i]
    }
  }
'

# The meaning of an address follows from the last key before it, in block style and in flow style.
readonly NETPLAN_FORMAT='
  function edit(    i, rest, done, word, before) {
    # Matches a key such as "via: ", or a value such as "<OLD>/24". Both can be in quotes.
    key_or_value = "[A-Za-z0-9_.-]+[\"\047]?:([ \t]|$)|[\"\047]?<(OLD|GATEWAY)>(/[0-9]+)?[\"\047]?"
    for (i = 1; i <= NR; i++) {
      done = ""
      rest = code[i]
      while (match(rest, key_or_value)) {
        before = substr(rest, 1, RSTART - 1)
        word = substr(rest, RSTART, RLENGTH)
        rest = substr(rest, RSTART + RLENGTH)
        count_braces(before)
        if (word ~ /</) {
          word = edit_value(i, word, done before, rest)
        } else {
          note_key(i, word)
          note_device(done before)
        }
        done = done before word
      }
      count_braces(rest)
      code[i] = done rest
    }
  }

  function count_braces(text) {
    depth += gsub(/[{]/, "", text) - gsub(/[}]/, "", text)
  }

  # The devices are the keys at the level of the first one in a section such as "ethernets".
  function note_device(before,    level) {
    if (key ~ /^(ethernets|bonds|bridges|vlans|wifis|tunnels|vrfs|[a-z]+-(devices|ethernets))$/) {
      depth = 0
      expects_device = 1
      return
    }
    if (expects_device) is_flow_style = depth > 0
    sub(/["\047]$/, "", before)
    level = is_flow_style ? "depth " depth : "after " before
    if (expects_device) device_level = level
    expects_device = 0
    if (level == device_level) device = key
  }

  function note_key(i, word) {
    key = word
    sub(/["\047]?:.*/, "", key)
    if (key == "routes" || key == "routing-policy") list = key
    # Such a key would overwrite the new address, which is inserted right after the old one.
    if (key ~ "^ipv" (old ~ /:/ ? 6 : 4) "[.]address(es)?[2-9]" && code[i] !~ /<OLD>/) {
      if (("address@" device) in found) refused[i] = 1
    }
  }

  function edit_value(i, word, before, rest,    sibling) {
    if (key ~ /^ipv[46][.]/) return edit_passthrough(word, before)
    if (key ~ /^(via|gateway4|gateway6)$/) return edit_gateway(word)
    if (key == "from" && list == "routes") return edit_source(word)
    if (key == "addresses" && word !~ /\//) return edit_name_servers(word)
    # An address that is followed by a colon has options.
    if (key != "addresses" || word !~ /<OLD>/ || rest ~ /^[ \t]*:/) return word

    sibling = word
    sub(/<OLD>\/[0-9]+/, new_cidr, sibling)
    if (adds_new && before ~ /^ *- +$/) add_line_after(i, before sibling)
    else if (adds_new) return edit_address(word) ", " sibling
    return edit_address(word)
  }

  # The settings of a keyfile that netplan has no key for. They override what netplan generates.
  # Example: ipv4.address1: "192.0.2.10/24,192.0.2.1"
  function edit_passthrough(word, before) {
    if (key ~ /[.]dns$/) return edit_name_servers(word)
    if (key ~ /[.]gateway$/) return edit_gateway(word)
    if (key ~ /[.](address(es)?|routes?)[0-9]*$/ && before ~ /,$/) return edit_gateway(word)
    if (key ~ /[.]routes?[0-9]*_options$/ && before ~ /src=$/) return edit_source(word)
    # The new address can only be added to the list "addresses", so that must have the old one too.
    if (key ~ /[.]address(es)?[0-9]*$/ && "address" in found) return edit_address(word)
    return word
  }
'

readonly NETWORKD_FORMAT='
  function edit(    i, section, start, own_start) {
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^[ \t]*\[/) {
        section = code[i]
        start = i
      }
      section_start[i] = start
      if (section ~ /\[(Network|Address)\]/ && is_setting(i, "Address", "<OLD>/[0-9]+$")) {
        code[i] = edit_address(code[i])
        # A section [Address] can have only one address.
        if (section ~ /Address/) own_start = start
        else if (adds_new) add_line_after(i, "Address=" new_cidr)
      }
      if (is_setting(i, "Gateway")) code[i] = edit_gateway(code[i])
      if (is_setting(i, "PreferredSource")) code[i] = edit_source(code[i])
      if (is_setting(i, "DNS|NTP")) code[i] = edit_name_servers(code[i])
    }
    if (own_start && adds_new) add_line_after(NR, "\n[Address]\nAddress=" new_cidr)
    for (i = 1; i <= NR; i++) {
      if (drops_old && section_start[i] == own_start && is_setting(i, "Broadcast")) dropped[i] = 1
    }
  }

  function is_setting(i, names, value) {
    return code[i] ~ "^[ \t]*(" names ")[ \t]*=[ \t]*" value
  }
'

# A keyfile has lines such as "address1=192.0.2.10/24,192.0.2.1" and "route1=10.0.0.0/8,192.0.2.1".
readonly KEYFILE_FORMAT='
  function edit(    i, section, number, highest, own) {
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^\[/) section = code[i]
      if (section != (old ~ /:/ ? "[ipv6]" : "[ipv4]")) continue
      if (code[i] ~ /^address(es)?[0-9]*=/) {
        number = code[i]
        sub(/^[a-z]+/, "", number)
        if (number + 0 > highest) highest = number + 0
      }
      if (code[i] ~ /^address(es)?[0-9]*=<OLD>\/[0-9]+/) {
        own = i
        code[i] = edit_address(code[i])
      }
      if (code[i] ~ /^(gateway=|(address(es)?|routes?)[0-9]*=[^,]*,)<GATEWAY>/) {
        code[i] = edit_gateway(code[i])
      }
      if (code[i] ~ /^routes?[0-9]*_options=.*src=<OLD>/) code[i] = edit_source(code[i])
      if (code[i] ~ /^dns=/) code[i] = edit_name_servers(code[i])
    }
    if (own && adds_new) add_line_after(own, "address" (highest + 1) "=" new_cidr)
  }
'

# This covers ifcfg-NAME, route-NAME and route6-NAME. IPADDR2 goes with PREFIX2 or NETMASK2.
readonly IFCFG_FORMAT='
  function edit(    i) {
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^IPADDR[0-9]*=["\047]?<OLD>["\047]?$/) edit_ipv4(i)
      if (code[i] ~ /^IPV6ADDR(_SECONDARIES)?=.*<OLD>/) edit_ipv6(i)
      if (code[i] ~ /^(GATEWAY[0-9]*|IPV6_DEFAULTGW)=/) code[i] = edit_gateway(code[i])
      if (code[i] ~ /^DNS[0-9]*=/) code[i] = edit_name_servers(code[i])
      if (code[i] !~ /=/) code[i] = edit_route_words(code[i])
    }
  }

  function edit_ipv4(own,    i, suffix, prefix, highest) {
    note_setting("address")
    suffix = substr(code[own], 7, index(code[own], "=") - 7)
    prefix = substr(new_cidr, index(new_cidr, "/") + 1)
    sub(/<OLD>/, drops_old ? new : old, code[own])
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^IPADDR/ && substr(code[i], 7) + 0 > highest) highest = substr(code[i], 7) + 0
      if (drops_old && code[i] ~ "^(PREFIX|NETMASK|NETWORK|BROADCAST)" suffix "=") dropped[i] = 1
    }
    if (drops_old) add_line_after(own, "PREFIX" suffix "=" prefix)
    if (adds_new) {
      add_line_after(NR, "IPADDR" (highest + 1) "=" new)
      add_line_after(NR, "PREFIX" (highest + 1) "=" prefix)
    }
  }

  function edit_ipv6(own,    i, others) {
    code[own] = edit_address(code[own])
    if (!adds_new) return
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^IPV6ADDR_SECONDARIES=/) {
        others = substr(code[i], index(code[i], "=") + 1)
        gsub(/["\047]/, "", others)
        code[i] = "IPV6ADDR_SECONDARIES=\"" others (others == "" ? "" : " ") new_cidr "\""
        return
      }
    }
    add_line_after(own, "IPV6ADDR_SECONDARIES=" new_cidr)
  }
'

# The stanza keeps the address that goes with its gateway. Its first "up" command adds the other
# address, so that later commands can add routes in both subnets.
# shellcheck disable=SC2016 # ifup sets $IFACE.
readonly IFUPDOWN_FORMAT='
  function edit(    i, start) {
    # Matches the start of a line that adds or deletes a route.
    route_command = "^[ \t]*((pre|post)-)?(up|down)[ \t].*route[ \t]"
    for (i = 1; i <= NR; i++) {
      if (code[i] ~ /^[ \t]*(iface|mapping|auto|allow-[a-z]+|source|source-directory)[ \t]/) {
        start = i
      }
      stanza[i] = start
    }
    for (i = 1; i <= NR; i++) {
      device = device_of(i)
      # ifup fails if it has to add the same address twice.
      if (code[i] ~ /<NEW>/) refused[i] = 1
      if (code[i] ~ /^[ \t]*address[ \t]+<OLD>(\/[0-9]+)?$/) edit_stanza(i)
      if (code[i] ~ /^[ \t]*gateway[ \t]/) code[i] = edit_gateway(code[i])
      if (code[i] ~ /^[ \t]*dns-nameservers?[ \t]/) code[i] = edit_name_servers(code[i])
      if (code[i] ~ route_command) code[i] = edit_route_words(code[i])
    }
  }

  # A command can name another interface than its stanza. eth0:1 is an alias of eth0.
  function device_of(i,    words) {
    if (match(code[i], /[ \t]dev[ \t]+[A-Za-z]/)) split(substr(code[i], RSTART), words, " ")
    else split(code[stanza[i]], words, " ")
    sub(/[:;].*/, "", words[2])
    return words[2]
  }

  function edit_stanza(own,    i, indent, second) {
    if (code[stanza[own]] !~ /^[ \t]*iface[ \t].*[ \t]inet6?[ \t]+static$/) return
    note_setting("address")
    indent = substr(code[own], 1, index(code[own], "address") - 1)
    if (source == new) {
      second = old_cidr
      code[own] = indent "address " new_cidr
      for (i = stanza[own]; stanza[i] == stanza[own]; i++) {
        if (code[i] ~ /^[ \t]*(netmask|network|broadcast)[ \t]/) dropped[i] = 1
      }
    } else {
      second = new_cidr
      sub(/<OLD>/, old, code[own])
    }
    if (!drops_old) {
      add_line_after(stanza[own], indent "up ip address replace " second " dev $IFACE")
    }
  }
'

# edit_network_file KIND FILE [-v NAME=VALUE]...
# Prints the edited file. If it is not understood, this prints "line NUMBER" and fails.
edit_network_file() {
  local kind=$1 file=$2
  local format marks
  case $kind:$file in
    netplan:*) format=$NETPLAN_FORMAT ;;
    networkd:*) format=$NETWORKD_FORMAT ;;
    ifupdown:*) format=$IFUPDOWN_FORMAT ;;
    networkmanager:*/sysconfig/*) format=$IFCFG_FORMAT ;;
    networkmanager:*) format=$KEYFILE_FORMAT ;;
  esac
  printf -v marks '%s\n' "$OLD_GATEWAY <GATEWAY>" "$NEW <NEW>" "$OLD <OLD>"
  awk_with_addresses "$marks" -v zones=1 -v old="$OLD" -v old_cidr="$OLD_CIDR" \
    -v new="$NEW" -v new_cidr="$NEW_CIDR" -v old_gateway="$OLD_GATEWAY" \
    -v device="$(device_of_file "$file")" "${@:3}" "$NETWORK_EDITOR$format" "$file"
}

# device_of_file FILE
# Prints one word that is the same for all files of an interface.
device_of_file() {
  local name=${1##*/}

  case $1 in
    */sysconfig/network) name='' ;;
    */sysconfig/*) name=${name#*-} ;;
    *.network.d/*) name=${1%.d/*} ;;
  esac
  name=${name##*/}
  printf '%s\n' "${name//[^[:alnum:].-]/_}"
}

# find_edit_obstacle [KIND FILE]...
# Prints why OLD and OLD_GATEWAY cannot be replaced in these files, or nothing. The reason has the
# number of a line but not its text, which could contain a secret.
find_edit_obstacle() {
  local summary setting
  local settings=' '

  while (($# > 0)); do
    if ! summary=$(edit_network_file "$1" "$2" -v summarize=1); then
      echo "$2, ${summary:-which is a network file, cannot be read}"
      return 0
    fi
    settings+="${summary//$'\n'/ } "
    shift 2
  done

  if [[ $settings != *' address '* ]]; then
    echo "no network file sets $OLD as a static address"
  elif [[ $OLD_GATEWAY != - && $settings != *' gateway '* ]]; then
    echo "no network file sets $OLD_GATEWAY as a gateway"
  else
    # Only the interface that moves gets an address from which it can reach the new gateway.
    for setting in $settings; do
      if [[ $setting == gateway@* && $settings != *" address@${setting#*@} "* ]]; then
        echo "the gateway $OLD_GATEWAY is also set for ${setting#*@}, which does not have $OLD"
        return 0
      fi
    done
  fi
}
