# shellcheck shell=bash
# Addresses in text.
#
# One matcher finds and replaces them, so that a check never objects to what a rewrite has kept.
# It accepts any spelling of an IPv6 address, and only whole addresses:
#   found       192.0.2.1:6443   https://192.0.2.1/   192.0.2.1/24     [FD00:0::1]
#   not found   192.0.2.10       192.0.2.1.nip.io     /data/192.0.2.1  fd00::1:2

# The start of each awk program that matches addresses. These variables widen the rule:
#   bare_ports  An IPv6 address can have a port without brackets, as in HAProxy: fd00::1:6443.
#   zones       An IPv6 address can have a zone, as a gateway can: fe80::1%eth0.
#   embedded    An address also counts as a part of a name, a path or a range.
readonly AWK_ADDRESSES='
  BEGIN {
    while ((getline pair_line < pairs_file) > 0) {
      if (split(pair_line, pair, " ")) {
        new_for[canonical(pair[1])] = pair[2]
        has_family[pair[1] ~ /:/ ? 6 : 4] = 1
      }
    }
  }

  # Returns the text with its addresses replaced. For each n up to hit_count, it also sets hit[n] to
  # the replacement, and after_hit[n] to the characters that follow it.
  function renumber(text) {
    hit_count = 0
    if (has_family[4]) text = renumber_family(text, "[0-9]+[.][0-9]+[.][0-9.]*[0-9]")
    if (has_family[6]) text = renumber_family(text, "[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:]*")
    return text
  }

  function moves(text) { return renumber(text) != text }

  function renumber_family(text, shape,  done, start, word, before, after) {
    while (match(text, shape)) {
      start = RSTART
      word = substr(text, RSTART, RLENGTH)
      # The end of a label can look like a group of IPv6, as in "source:fd00::1".
      if (!is_known(word) && start > 1 && substr(text, start - 1, 1) ~ /[A-Za-z]/) {
        start += index(word, ":")
        word = substr(word, index(word, ":") + 1)
      }
      done = done substr(text, 1, start - 1)
      text = substr(text, start)
      before = length(done) > 16 ? substr(done, length(done) - 15) : done
      word = with_right_end(word, before, substr(text, length(word) + 1, 5))
      text = substr(text, length(word) + 1)
      after = substr(text, 1, 32)
      if (is_known(word) && (embedded || is_whole(before, after))) {
        word = hit[++hit_count] = new_for[canonical(word)]
        after_hit[hit_count] = after
      }
      done = done word
    }
    return done text
  }

  # Adds the prefix length of a network that is searched for, or removes a colon or a bare port.
  function with_right_end(word, before, after) {
    if (match(after, /^\/[0-9]+/) && is_known(word substr(after, 1, RLENGTH))) {
      return word substr(after, 1, RLENGTH)
    }
    if (word ~ /[^:]:$/ || (bare_ports && before !~ /\[$/ && word ~ /.:/ && !is_known(word))) {
      sub(/:[0-9]*$/, "", word)
    }
    return word
  }

  function is_whole(before, after) {
    if (before ~ /[0-9A-Za-z_][.-]*$/ || after ~ /^[.-]*[0-9A-Za-z_]/) return 0
    if (after ~ /^%/ && !zones) return 0
    # A slash makes it part of a path, except in a URL. The check scripts of keepalived can also
    # have /dev/tcp/192.0.2.1/6443, or the pattern /192.0.2.1/ after a single quote or a tilde.
    return before !~ /\/$/ || before ~ /(\/|\/dev\/(tcp|udp)|\047|~ ?)\/$/
  }

  function is_known(word) { return canonical(word) in new_for }

  # Returns one spelling for each address. FD00::0a becomes :fd00:::::::a.
  function canonical(address,  groups, count) {
    if (address !~ /:/) return address
    count = split(address, groups, ":")
    while (count++ < 8) sub(/::/, ":::", address)
    address = ":" tolower(address)
    gsub(/:0+/, ":", address)
    return address
  }
'

# awk_with_addresses PAIRS [-v NAME=VALUE]... PROGRAM FILE
# PAIRS are lines of "FROM TO". If an address appears twice, the later line counts. They are passed
# as a file, because those of thousands of nodes are too long for a command line.
awk_with_addresses() {
  local pairs=$1
  shift
  awk -v pairs_file=<(printf '%s\n' "$pairs") "${@:1:$#-2}" "$AWK_ADDRESSES${*:$#-1:1}" "${@:$#}"
}

# find_addresses TEXT ADDRESSES [-v NAME=VALUE]...
# Prints each of the space-separated addresses or networks that is in the text. With the variable
# "port", only an address that is followed by this port counts.
find_addresses() {
  local text=$1 addresses=$2
  local address
  local pairs=''

  for address in $addresses; do
    pairs+="$address $address"$'\n'
  done
  # shellcheck disable=SC2016 # This is awk.
  query awk_with_addresses "$pairs" "${@:3}" '
    {
      renumber($0)
      for (n = 1; n <= hit_count; n++) {
        has_port = port == "" || after_hit[n] ~ ("^]?[: \t]+" port "([^0-9]|$)")
        if (has_port && !seen[hit[n]]++) print hit[n]
      }
    }
  ' - <<<"$text"
}

# first_mentioned TEXT ADDRESS...
# Prints the first of these addresses that is in the text, or fails.
first_mentioned() {
  local found

  found=$(find_addresses "$1" "${*:2}")
  [[ -n $found ]] || return 1
  printf '%s\n' "${found%%$'\n'*}"
}

# mentions TEXT ADDRESS...
mentions() {
  first_mentioned "$@" >/dev/null
}

# mentions_server TEXT ADDRESS [PORT]
# For a load balancer's file. It finds 192.0.2.1:6443, "192.0.2.1 6443" and fd00::1:6443.
mentions_server() {
  [[ -n $(find_addresses "$1" "$2" -v bare_ports=1 -v port="${3-}") ]]
}

# -------------------------------------------------------------------------------- single addresses

# url_host ADDRESS
# Prints the address as URLs and ss need it: in brackets if it is an IPv6 address.
url_host() {
  if [[ $1 == *:* ]]; then
    printf '[%s]\n' "$1"
  else
    printf '%s\n' "$1"
  fi
}

# Reads lines such as 192.0.2.1:2379 or [fd00::1]:2379, and prints the addresses.
without_ports() {
  sed -E 's/:[0-9]+$//; s/[][]//g'
}

is_address() {
  [[ $1 == *:* || $1 != *[^0-9.]* ]]
}

# is_one_of_addresses TEXT ADDRESS...
is_one_of_addresses() {
  grep -qxiE -e "$(address_pattern "${@:2}")" <<<"$1"
}

# address_pattern ADDRESS...
# Prints a regular expression for these addresses in any spelling. For fd00::a it also matches
# fd00:0:0:0:0:0:0:000a, as openssl prints it. The caller must match without regard to case.
# It has no boundaries: use it for a whole value, or to select the lines for find_addresses.
address_pattern() {
  printf '%s\n' "$@" |
    sed -E '
      /:/!s/[.]/[.]/g
      /:/ {
        s/::/:_/
        s/([0-9a-f]+)/0*\1/g
        s/_/(0*:)+/
      }' |
    paste -sd '|'
}
