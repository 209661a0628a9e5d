# shellcheck shell=bash
# Tests a name server with a DNS query. Many hosts have neither dig nor nslookup.

# A query with the ID "er" that asks for recursion (RFC 1035, section 4.1), and two questions.
readonly DNS_HEADER='er\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00'
readonly DNS_ROOT_QUESTION='\x00\x00\x02\x00\x01'
readonly DNS_LOCALHOST_QUESTION='\x09localhost\x00\x00\x01\x00\x01'

# name_server_answers ADDRESS [REPLACED_ADDRESS]
# A server without internet access responds with an error, and so does one that refuses this client.
# An error therefore counts as an answer, unless the server that it replaces resolves names.
name_server_answers() {
  local address=$1 replaced=${2-}

  case $(name_server_state "$address") in
    resolves) return 0 ;;
    limited)
      if [[ -z $replaced || $(name_server_state "$replaced") != resolves ]]; then
        return 0
      fi
      problem name-server-refuses "the name server $address fails a query that $replaced answers"
      ;;
    unknown) problem not-checked "this bash has no /dev/udp, so $address cannot be queried" ;;
    *) problem name-server-silent "the name server $address does not answer a DNS query" ;;
  esac
  hint 'Check that it listens on this address, and that it accepts clients of the new subnet.'
  return 1
}

# name_server_state ADDRESS
# Prints one word:
#   resolves  It answers a query for the root zone.
#   limited   It responds, but with an error or only for a local name.
#   silent    It does not respond.
#   unknown   bash cannot send a datagram, as on Flatcar.
name_server_state() {
  local address=$1
  # Matches the ID and the flags of a response. The last digit is its code. Example: 65 72 81 80
  local response='65 72 8. .(.)' no_error=0 no_such_name=3
  local question output

  # A datagram can be lost, so the first question is repeated.
  for question in "$DNS_ROOT_QUESTION" "$DNS_ROOT_QUESTION" "$DNS_LOCALHOST_QUESTION"; do
    output=$(send_dns_query "$address" "$DNS_HEADER$question" 2>&1) || true
    if [[ $output == *'No such file or directory'* ]]; then
      echo unknown
    elif [[ ! $output =~ $response ]]; then
      continue
    elif [[ $question == "$DNS_ROOT_QUESTION" ]] &&
      contains_word "${BASH_REMATCH[1]}" "$no_error" "$no_such_name"; then
      echo resolves
    else
      echo limited
    fi
    return 0
  done
  echo silent
}

# send_dns_query ADDRESS BYTES
# Prints the first four bytes of the response in hexadecimal.
send_dns_query() {
  # shellcheck disable=SC2016 # The inner bash expands these.
  timeout 2 bash -c 'exec 3<>"/dev/udp/$1/53" && printf %b "$2" >&3 && exec od -An -tx1 -N4 <&3' \
    probe "$@" 9>&-
}
