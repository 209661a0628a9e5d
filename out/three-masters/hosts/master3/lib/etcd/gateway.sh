# shellcheck shell=bash
# Requests to etcd's JSON gateway, from a control plane node that has no member and no etcdctl.

# etcd_gateway ADDRESS range|deleterange KEY
etcd_gateway() {
  local address=$1 operation=$2 key=$3
  local json request response

  json="{\"key\":\"$(printf %s "$key" | base64 -w 0)\"}"
  printf -v request 'POST /v3/kv/%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s' \
    "$operation" "${#json}" "$json"
  response=$(tls_exchange 3 "$address" "$address" "$CLIENT_PORT" "${CLIENT_TLS[@]}" "$request") ||
    return
  response_body "$address" "$CLIENT_PORT" "$response"
}

# revision_through_gateway ADDRESS KEY
# Prints nothing if there is no such key.
revision_through_gateway() {
  etcd_gateway "$1" range "$2" | sed -nE 's/.*"mod_revision": *"([0-9]+)".*/\1/p'
}

# gateway_with_key KEY
# Prints the address of a member whose gateway returns this key, or fails.
gateway_with_key() {
  local address

  for address in $(addresses_of_other_members); do
    if [[ -n $(revision_through_gateway "$address" "$1") ]]; then
      printf '%s\n' "$address"
      return 0
    fi
  done
  return 1
}
