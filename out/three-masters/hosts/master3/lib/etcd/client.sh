# shellcheck shell=bash
# Requests to etcd with etcdctl.

# Prints the URL on which this host's etcd accepts clients.
local_endpoint() {
  local listener

  if [[ $LISTENS_ON_LOOPBACK == no ]]; then
    listener=$(listeners_on "$CLIENT_PORT" | awk '!/^127|^.::1/')
    printf 'https://%s\n' "${listener%%$'\n'*}"
  elif [[ $FAMILY == 6 ]]; then
    printf 'https://[::1]:%s\n' "$CLIENT_PORT"
  else
    printf 'https://127.0.0.1:%s\n' "$CLIENT_PORT"
  fi
}

# query_etcd ENDPOINTS WORDS...
# Runs an etcdctl command that changes nothing.
query_etcd() {
  timeout 15 "$ETCDCTL" --endpoints="$1" \
    --cacert="${CLIENT_TLS[2]}" --cert="${CLIENT_TLS[0]}" --key="${CLIENT_TLS[1]}" "${@:2}" 9>&-
}

# run_etcdctl SECONDS ENDPOINTS WORDS...
run_etcdctl() {
  run timeout "$1" "$ETCDCTL" --endpoints="$2" \
    --cacert="${CLIENT_TLS[2]}" --cert="${CLIENT_TLS[0]}" --key="${CLIENT_TLS[1]}" "${@:3}"
}

# try_etcdctl SECONDS ENDPOINTS WORDS...
try_etcdctl() {
  run_and_ignore_failure timeout "$1" "$ETCDCTL" --endpoints="$2" \
    --cacert="${CLIENT_TLS[2]}" --cert="${CLIENT_TLS[0]}" --key="${CLIENT_TLS[1]}" "${@:3}"
}

# field_value NAME
# Reads the output of "etcdctl -w fields", and prints the number in a line such as "Leader" : 42.
field_value() {
  sed -nE "s/^\"$1\" : ([0-9]+)\$/\\1/p"
}

# revision_of_key KEY
# Prints nothing if there is no such key. It fails if etcd cannot be queried.
revision_of_key() {
  query_etcd "$(local_endpoint)" get --keys-only "$1" -w fields 2>"$request_log" |
    field_value ModRevision
}
