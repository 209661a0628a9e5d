# --- Probing ports ---

readonly PROBE_SECONDS=2
readonly REPLY_SECONDS=0.3

# probe_port ADDRESS PORT
# Prints one word:
#   open     The port accepts a connection and reacts to a request.
#   waiting  The port accepts a connection but does not reply. kube-apiserver does this while it
#            starts or has no etcd.
#   closed   The connection is refused, so a host has this address.
#   silent   The address is unreachable, or the connection attempt times out.
probe_port() {
  local address=$1 port=$2
  local output
  local read_timed_out=142
  # Bash returns status 1 for every failed connection. The name of the error, which LC_ALL=C
  # keeps constant, is the only way to distinguish ECONNREFUSED from an unreachable host.
  local econnrefused='Connection refused'
  # A bash that was built without /dev/tcp, as on Flatcar, looks for a file of that name.
  local enoent='No such file or directory'
  # shellcheck disable=SC2016 # The inner bash expands these variables.
  local probe='
    exec 3<>"/dev/tcp/$1/$2" || exit
    echo connected
    printf "GET / HTTP/1.0\n\n" >&3
    read -rt "$3" <&3
    echo "$?"'
  local -a command=(bash -c "$probe" probe "$address" "$port" "$REPLY_SECONDS")

  output=$(timeout "$PROBE_SECONDS" "${command[@]}" 2>&1) || true
  case $output in
    connected*"$read_timed_out") echo waiting ;;
    connected*) echo open ;;
    *"$econnrefused"*) echo closed ;;
    *"$enoent"*) probe_port_with_openssl "$address" "$port" ;;
    *) echo silent ;;
  esac
}

# probe_port_with_openssl ADDRESS PORT
# Prints the same words as probe_port. Any reply to the TLS handshake counts, even a rejection.
probe_port_with_openssl() {
  local address=$1 port=$2
  local output
  local status=0 timed_out=124 not_installed=127

  if [[ $address == *:* ]]; then
    address=[$address]
  fi
  # -state prints "SSL_connect:" once the connection exists. Unlike "CONNECTED", it is unbuffered.
  output=$(
    timeout "$PROBE_SECONDS" openssl s_client -state -connect "$address:$port" </dev/null 2>&1
  ) || status=$?
  case $status:$output in
    "$timed_out":*SSL_connect:*) echo waiting ;;
    *SSL_connect:*) echo open ;;
    *'Connection refused'*) echo closed ;;
    "$not_installed":*)
      warn not-checked "Could not probe $address: bash has no /dev/tcp, and openssl is missing."
      echo silent
      ;;
    *) echo silent ;;
  esac
}

# probe_host ADDRESS
# Prints "etcd" if etcd responds, "host" if only the host responds, and "none" otherwise. The API
# port is tried as well, because a firewall may allow only that port.
probe_host() {
  local address=$1
  local state

  state=$(probe_port "$address" "$PEER_PORT")
  if [[ $state == open ]]; then
    echo etcd
  elif [[ $state != silent || $(probe_port "$address" "$API_PORT") != silent ]]; then
    echo host
  else
    echo none
  fi
}

# Probes all members in parallel, because a silent member takes 4 s.
print_port_states() {
  local entry name old

  for entry in "${MEMBERS[@]}"; do
    read -r name old _ <<<"$entry"
    printf '  %s on %s: etcd %s, API %s\n' \
      "$name" "$old" "$(probe_port "$old" "$PEER_PORT")" "$(probe_port "$old" "$API_PORT")" &
  done | query sort
}
