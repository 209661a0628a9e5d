# shellcheck shell=bash
# Addresses in text.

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

# address_pattern ADDRESS...
# Prints a regular expression for these addresses in any spelling. For fd00::a it also matches
# fd00:0:0:0:0:0:0:000a, as openssl prints it. The caller must match without regard to case.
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

# is_one_of_addresses TEXT ADDRESS...
is_one_of_addresses() {
  grep -qxiE -e "$(address_pattern "${@:2}")" <<<"$1"
}

# mentions TEXT ADDRESS [PORT]
# With a port, it matches 192.0.2.1:6443, [fd00::1]:6443 and "192.0.2.1 6443".
mentions() {
  local text=$1 address=$2 port=${3-}

  grep -qwiE "$(address_pattern "$address")${port:+]?[: ]+$port}" <<<"$text"
}

# first_mentioned TEXT ADDRESS...
# Prints the first of these addresses that is in the text, or fails.
first_mentioned() {
  local text=$1
  local found

  found=$(grep -owiE -f <(address_pattern "${@:2}") <<<"$text") || return 1
  printf '%s\n' "${found%%$'\n'*}"
}

# whole_address_script [FROM TO]...
# Prints a sed script. It finds 192.0.2.1 in 192.0.2.1:6443, but not in 192.0.2.10.
whole_address_script() {
  local longer

  while (($# > 0)); do
    # Characters that would make it part of a longer address or name, as in ip-192.0.2.1.nip.io.
    # A colon counts only for IPv6. A single slash before it would make it part of a path.
    longer="${1//[^:]/}0-9a-z_.%-"
    # Twice, because one space between two equal addresses can be part of only one match.
    for _ in 1 2; do
      printf 's#(^|//|[^/%s])%s([^%s]|$)#\\1%s\\2#gI\n' "$longer" "${1//./[.]}" "$longer" "$2"
    done
    shift 2
  done
}

# The start of each awk program that rewrites a file of the endpoint. renumber() replaces whole
# addresses: it finds 192.0.2.1 in 192.0.2.1:6443, but not in 192.0.2.10 or 192.0.2.1.nip.io.
readonly AWK_RENUMBER='
  BEGIN {
    count = split(pairs, pair, " ")
    for (i = 1; i < count; i += 2) new_for[pair[i]] = pair[i + 1]
  }
  function renumber(text,  result, word, address) {
    while (match(text, /[0-9A-Za-z_.:%-]+/)) {
      result = result substr(text, 1, RSTART - 1)
      word = substr(text, RSTART, RLENGTH)
      text = substr(text, RSTART + RLENGTH)
      address = tolower(word)
      # HAProxy also puts a port after an IPv6 address without brackets: fd00::1:6443.
      if (address ~ /[.]/ || (kind == "haproxy" && result !~ /\[$/ && !(address in new_for))) {
        sub(/:[0-9-]*$/, "", address)
      }
      if (address in new_for) word = new_for[address] substr(word, length(address) + 1)
      result = result word
    }
    return result text
  }
  function moves(text) { return renumber(text) != text }
'
