# shellcheck shell=bash
# Name servers in the files of network managers and resolvers.
#
# They change independently of the addresses and the gateway, so this edit follows formats.sh.

# shellcheck disable=SC2016 # This is an awk program.
readonly NAME_SERVER_EDITOR='
  BEGIN {
    # Examples: "nameserver ", "dns-nameservers ", "DNS=", "dns=", "DNS1=" and "name_servers="
    setting = "^[ \t]*((dns-)?nameservers?[ \t]|" \
      "((Fallback)?DNS[0-9]*|dns|name_servers(_append)?)[ \t]*=)"
  }

  # In netplan, a name server is an entry of "addresses" that has no prefix length, or the
  # value of a key such as "ipv4.dns" that is passed through to NetworkManager.
  function edit_netplan(rest,    done, word) {
    while (match(rest, /[^][{}, \t\r]+/)) {
      done = done substr(rest, 1, RSTART - 1)
      word = substr(rest, RSTART, RLENGTH)
      rest = substr(rest, RSTART + RLENGTH)
      if (word ~ /[^:]:$/) in_addresses = word ~ /^["\047]?(addresses|ipv[46][.]dns)["\047]?:$/
      else if (in_addresses && word !~ /\//) word = renumber(word)
      done = done word
    }
    return done rest
  }

  {
    end_of_code = match($0, /(^|[ \t])#/) ? RSTART - 1 : length($0)
    code = substr($0, 1, end_of_code)
    if (kind == "netplan") code = edit_netplan(code)
    else if (code ~ setting) code = renumber(code)
    print code substr($0, end_of_code + 1)
  }
'

# with_name_servers KIND FILE [FROM TO]...
# Prints the file with these name servers replaced. The FILE "-" is standard input.
with_name_servers() {
  local kind=$1 file=$2

  if (($# == 2)); then
    cat "$file"
  else
    awk_with_addresses "$(printf '%s %s\n' "${@:3}")" -v zones=1 -v kind="$kind" \
      "$NAME_SERVER_EDITOR" "$file"
  fi
}

# with_switched_name_servers KIND FILE
with_switched_name_servers() {
  # shellcheck disable=SC2046 # One address per word.
  with_name_servers "$1" "$2" $(switched_name_servers)
}

# with_all_new_name_servers KIND FILE
with_all_new_name_servers() {
  # shellcheck disable=SC2086 # One address per word.
  with_name_servers "$1" "$2" $NAME_SERVER_PAIRS
}

# Prints "OLD NEW" for each name server that this host has replaced.
switched_name_servers() {
  printf '%s\n' "${name_servers_of_this_run-$(remembered switched-name-servers '')}"
}

# set_switched_name_servers PAIRS
# plan and verify write no note, so they need the variable.
set_switched_name_servers() {
  name_servers_of_this_run=$1
  remember switched-name-servers "$1"
}
