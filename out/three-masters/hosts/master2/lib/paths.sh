# shellcheck shell=bash
# Checks that this node reaches the new addresses, before anything depends on them.

readonly KUBELET_PORT=10250

# require_within SECONDS CHECK...
# Like "require 3", for something that may need a moment after an earlier step.
require_within() {
  local deadline=$(($(uptime_seconds) + $1))

  until "${@:2}"; do
    if ! is_changing || (($(uptime_seconds) >= deadline)); then
      refuse 3
      return 0
    fi
    sleep 1
  done
}

# for_each_line FUNCTION
# Calls the function with the words of each line of standard input, up to 32 times at once.
for_each_line() {
  local function=$1
  local count=0
  local -a words

  while read -ra words; do
    if ((${#words[@]} > 0)); then
      "$function" "${words[@]}" </dev/null 9>&- &
      count=$((count + 1))
    fi
    if ((count % 32 == 0)); then
      wait
    fi
  done
  wait
}

# answers ADDRESS PORT
# A refusal also shows that packets get there and back.
answers() {
  contains_word "$(port_state "$1" "$2")" open refused
}

require_paths_to_new_addresses() {
  local name results blocked unchecked

  results=$(
    for name in "${NODES[@]}"; do
      if [[ $name != "$HOST" ]] && ! is_left_out "$name"; then
        printf '%s\n' "$name"
      fi
    done | for_each_line test_path_to
  )
  blocked=$(sed -n 's/^blocked //p' <<<"$results" | sort | paste -sd ' ')
  unchecked=$(sed -n 's/^unchecked //p' <<<"$results" | sort | paste -sd ' ')

  if [[ -n $unchecked ]]; then
    note "WARNING: not checked, because the old address does not answer either: $unchecked" \
      '[not-checked]'
  fi
  if [[ -n $blocked ]]; then
    problem new-address-unreachable "no answer on port $KUBELET_PORT from: $blocked"
    hint 'Check that these nodes have their new address, and the routes and firewalls to it.'
    refuse 3
  else
    note 'ok: the other nodes answer on their new addresses'
  fi
}

# test_path_to NODE
# A firewall may have blocked this port before the change. That says nothing about the new address.
test_path_to() {
  local name=$1
  local new=${NEW_ADDRESS[$name]}

  if with_retries answers "$new" "$KUBELET_PORT"; then
    return 0
  elif answers "${OLD_ADDRESS[$name]}" "$KUBELET_PORT"; then
    printf 'blocked %s (%s)\n' "$name" "$new"
  elif ! is_neighbour "$new"; then
    printf 'unchecked %s\n' "$name"
  fi
}

# Pods reach the API servers directly, through the Service "kubernetes".
require_api_servers_on_new_addresses() {
  local name address

  for name in "${active_members[@]}"; do
    address=${NEW_ADDRESS[$name]}
    require_within 20 api_answers_at "$address" "$address" "$API_PORT"
  done
}

# require_endpoint DIRECTION
# Checks the server that kubelet and kubectl will use after the switch in this direction.
require_endpoint() {
  local direction=$1
  # Matches "https://api.example.com:6443" and "https://[fd00::1]".
  local url='^https://\[?([^]/:]+|[0-9a-fA-F:]+\])(:([0-9]+))?'
  local server name port address

  for server in $(kubeconfig_servers "$KUBERNETES"/{kubelet,admin}.conf | sort -u); do
    [[ $server =~ $url ]] || continue
    name=${BASH_REMATCH[1]%]}
    port=${BASH_REMATCH[3]:-443}
    for address in $(resolve "$name"); do
      require_within 20 api_answers_at "$(switched_address "$direction" "$name")" \
        "$(switched_address "$direction" "$address")" "$port"
    done
  done
}

# api_answers_at NAME ADDRESS PORT
api_answers_at() {
  local name=$1 address=$2 port=$3

  if [[ $(api_exchange kubelet_credential "$@" GET /readyz) != *$'\r\n\r\nok' ]]; then
    problem api-not-ready "the API does not answer on $address, port $port," \
      "with a certificate for $name$(request_error)"
    hint 'Check that the earlier steps are complete on all nodes, and the firewalls.' \
      'kube-apiserver can take a minute to present a new certificate.'
    return 1
  fi
}
