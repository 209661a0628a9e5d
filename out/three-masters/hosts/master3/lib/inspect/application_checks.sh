# shellcheck shell=bash
# The URLs that the mapping lists under "checks".

APPLICATION_CHECKS=()

# application_check ID SCHEME OLD_HOST NEW_HOST PORT [PATH]
# Declares a check. OLD_HOST is "-" for an address that need only answer at the end.
application_check() {
  APPLICATION_CHECKS+=("$*")
}

# Prints a fault for each URL that does not answer. See health.sh for the format.
application_faults() {
  due_application_checks | for_each_line test_application
}

# Prints "ID SCHEME HOST PORT [PATH]" for each check that applies to this phase.
due_application_checks() {
  local check id scheme old new port_and_path

  for check in ${APPLICATION_CHECKS[@]+"${APPLICATION_CHECKS[@]}"}; do
    read -r id scheme old new port_and_path <<<"$check"
    if [[ $old == - && $PHASE != verify-cluster ]]; then
      continue
    fi
    # preflight takes the baseline, and its undo is the last step of a rollback.
    if is_before_any_move; then
      echo "$id $scheme $old $port_and_path"
    else
      echo "$id $scheme $new $port_and_path"
    fi
  done
}

# test_application ID SCHEME HOST PORT [PATH]
# Of a response, only the status code is printed. The rest could contain a secret.
test_application() {
  local id=$1 scheme=$2 host=$3 port=$4 path=${5-}
  # Matches: HTTP/1.1 200 OK
  local status_line='^HTTP/1\.[01] ([0-9]{3})'
  local url response

  url=$scheme://$(url_host "$host"):$port$path
  if [[ $scheme == tcp ]]; then
    if ! connect_to "$host" "$port" 2>/dev/null; then
      echo "$id $url accepts no connection from $HOST"
    fi
    return 0
  fi

  # The exit status has no meaning, because the response is cut off.
  response=$(start_of_response "$scheme" "$host" "$port" "$path" 2>/dev/null) || true
  if [[ ! $response =~ $status_line ]]; then
    echo "$id $url gives no HTTP response to $HOST"
  elif [[ ${BASH_REMATCH[1]} != [23]* ]]; then
    echo "$id $url returns the HTTP status ${BASH_REMATCH[1]}"
  fi
}

# start_of_response http|https HOST PORT PATH
# Unlike tls_exchange, this sends no credential, and does not verify the server's certificate.
start_of_response() {
  local scheme=$1 host=$2 port=$3 path=$4
  local seconds=5
  local authority request
  local -a client

  authority=$(url_host "$host"):$port
  if [[ $scheme == https ]]; then
    client=(openssl s_client -quiet -connect "$authority")
    if ! is_address "$host"; then
      client+=(-servername "$host")
    fi
    authority=${authority%:443}
  else
    # shellcheck disable=SC2016 # The inner bash expands these.
    client=(bash -c 'exec 3<>"/dev/tcp/$1/$2" && cat >&3 && cat <&3' check "$host" "$port")
    authority=${authority%:80}
  fi
  printf -v request '%s\r\n' "GET $path HTTP/1.1" "Host: $authority" \
    'User-Agent: etcd-renumber' 'Connection: close' ''
  printf '%s' "$request" | timeout -k 1 "$seconds" "${client[@]}" | head -c 12 | tr -d '\0'
}
