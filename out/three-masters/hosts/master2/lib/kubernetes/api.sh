# shellcheck shell=bash
# Requests to the Kubernetes API from any node, without kubectl.
#
# They go straight to the API servers, so they work whatever state the load balancer is in. A node
# uses its kubelet's certificate, which may annotate its own Node and list its own pods.

readonly LEASES=/apis/coordination.k8s.io/v1/namespaces

# The number of objects in one response, as with kubectl.
readonly PAGE_SIZE=500

# node_api METHOD PATH [JSON]
# For this host's own Node and pods. If only the members move, they need nothing but admin.conf.
node_api() {
  if [[ $MOVES_CLUSTER == yes ]]; then
    any_api_server kubelet_credential "$@"
  else
    admin_api "$@"
  fi
}

# admin_api METHOD PATH [JSON]
# Only control plane nodes have the administrator's certificate.
admin_api() {
  any_api_server admin_credential "$@"
}

# api_get ADDRESS PATH [EXPECTED_IP]
# Queries one particular API server.
api_get() {
  local address=$1 path=$2 expected_ip=${3:-$1}
  local credential=admin_credential

  if ! runs_api_server; then
    credential=kubelet_credential
  fi
  api_request "$credential" "$expected_ip" "$address" "$API_PORT" GET "$path"
}

# any_api_server CREDENTIAL_FUNCTION METHOD PATH [JSON]
# Prints the body of the response to a GET. If no server accepts the request, it prints the errors
# to stderr and fails with the status of the last attempt.
any_api_server() {
  local credential=$1 method=$2 path=$3
  local errors='' tried=' ' status=1
  local address body

  for address in $(api_server_addresses); do
    # A server that does not move is listed twice.
    if [[ $tried == *" $address "* ]]; then
      continue
    fi
    tried+="$address "
    status=0
    body=$(api_request "$credential" "$address" "$address" "$API_PORT" "${@:2}") || status=$?
    case $method:$status in
      GET:0)
        printf '%s\n' "$body"
        return 0
        ;;
      # What is already gone need not be deleted.
      *:0 | "DELETE:$NOT_FOUND") return 0 ;;
    esac
    errors+=$(request_error)
    # The other API servers would give the same response.
    if ((status == NOT_FOUND || status == FORBIDDEN || status == CONFLICT)); then
      break
    fi
    # A dry run has failed if any API server cannot reach a webhook.
    if [[ $path == *dryRun=All && $errors == *webhook* ]]; then
      break
    fi
  done
  record_request_error "$method $path has failed$errors"
  printf '%s\n' "$method $path has failed$errors" >&2
  return "$status"
}

# Prints the addresses of the API servers. Those that this node should be using come first.
api_server_addresses() {
  local name
  local -a on_old=() on_new=()

  for name in $(active_control_plane); do
    on_old+=("${OLD_ADDRESS[$name]}")
    on_new+=("${NEW_ADDRESS[$name]}")
  done
  # If only the members move, this host has no record of which addresses the others have now.
  if [[ $MOVES_CLUSTER == no ]]; then
    own_addresses | tac
  elif [[ $RECOVERS == yes ]] || { [[ $CUTS_OVER == yes ]] && ! has_address "$OLD"; }; then
    printf '%s\n' "${on_new[@]}"
  elif [[ $VERB == undo || $(remembered switched old) == old ]]; then
    printf '%s\n' "${on_old[@]}" "${on_new[@]}"
  else
    printf '%s\n' "${on_new[@]}" "${on_old[@]}"
  fi
}

# api_request CREDENTIAL_FUNCTION NAME ADDRESS PORT METHOD PATH [JSON]
# Every request to the API goes through this function. The server's certificate must be valid for
# NAME. See response_body for the result.
api_request() {
  local credential=$1 name=$2 address=$3 port=$4 method=$5 path=$6 json=${7-}
  local format='%s %s HTTP/1.0\r\nContent-Type: %s\r\n'
  format+='Content-Length: %d\r\n\r\n%s'
  local seconds=5 type=application/json
  local request response body

  # A list of all nodes or pods can be long, and a write can wait for webhooks.
  if [[ $method != GET || ($credential == admin_credential && $path == *'?'*) ]]; then
    seconds=35
  fi
  if [[ $method == PATCH ]]; then
    type=application/merge-patch+json
  fi
  # shellcheck disable=SC2059 # The format is the constant above.
  printf -v request "$format" "$method" "$path" "$type" "${#json}" "$json"
  response=$(
    tls_exchange "$seconds" "$name" "$address" "$port" \
      <("$credential" client-certificate) <("$credential" client-key) "$API_CA" "$request"
  ) || return
  body=$(response_body "$address" "$port" "$response") || return

  if [[ -z $body || ($body == '{'* && $body != *'}') ]]; then
    record_request_error "$(url_host "$address"):$port: the response is incomplete"
    return 1
  fi
  printf '%s\n' "$body"
}

# api_table API_FUNCTION PATH FIELD...
# Prints one line for each object of a list, with one word for each field. See json_table.
api_table() {
  local api=$1 path=$2
  # Matches the list's own metadata, which is indented less than any value of an object:
  #     "continue": "eyJ2IjoibWV0YS5rOHMuaW8vdjEi",
  local token_line='^    "continue": "([^"]*)",?$'
  local table='' token=''
  local json rows

  if [[ $path != *'?'* ]]; then
    path+='?'
  fi
  while true; do
    json=$("$api" GET "$path&limit=$PAGE_SIZE${token:+&continue=$token}&pretty=true" 2>/dev/null) ||
      return 1
    # A response that was cut off must not pass for a shorter list.
    [[ $json == *$'\n}' ]] || return 1
    rows=$(json_table "${@:3}" <<<"$json") || return 1
    if [[ -n $rows ]]; then
      table+=$rows$'\n'
    fi
    if [[ $json != *'"continue"'* ]]; then
      break
    fi
    token=$(sed -nE "s/$token_line/\1/p" <<<"$json") || return 1
    if [[ -z $token ]]; then
      break
    fi
  done
  printf '%s' "$table"
}

# json_table FIELD...
# Reads a list as the API prints it with pretty=true: one value per line, indented by its depth.
# A field is a path such as metadata.name. An entry of an array that has a "type" is named by it,
# as in status.conditions.Ready.status. Commas join several values, and "-" stands for none.
# Only a field named "message" keeps its spaces, so it must be the last one.
json_table() {
  awk -v fields="$*" '
    function print_object(  line, i) {
      for (i = 1; i <= count; i++) {
        line = line (i > 1 ? " " : "") (wanted[i] in found ? found[wanted[i]] : "-")
      }
      print line
      split("", found)
    }
    BEGIN { count = split(fields, wanted, " ") }
    /^    }/ && path[1] == "items." { print_object(); next }
    {
      match($0, /^ */)
      depth = RLENGTH / 2
      value = substr($0, RLENGTH + 1)
      key = ""
      # Matches the key in: "name": "master1",
      if (match(value, /^"([^"\\]|\\.)*": /)) {
        key = substr(value, 2, RLENGTH - 4)
        value = substr(value, RLENGTH + 1)
      }
      if (value == "{" || value == "[") {
        path[depth] = key == "" ? "" : key "."
        next
      }
      if (depth < 3 || value ~ /^[]}]/) next
      gsub(/^"|"?,?$/, "", value)
      if (key != "message") gsub(/[ \t]/, "_", value)
      if (key == "type" && path[depth - 1] == "") path[depth - 1] = value "."

      name = ""
      for (i = 3; i < depth; i++) name = name path[i]
      name = name key
      sub(/[.]$/, "", name)
      if (name in found) value = found[name] "," value
      if (value != "") found[name] = value
    }
  '
}

# own_node FIELD...
own_node() {
  local path row

  path="/api/v1/nodes?fieldSelector=metadata.name%3D$(node_name)"
  row=$(api_table node_api "$path" "$@") || return 1
  if [[ -z $row ]]; then
    record_request_error 'there is no such Node'
    return 1
  fi
  printf '%s\n' "$row"
}

# own_pods LABEL_SELECTOR FIELD...
own_pods() {
  pods_on_node node_api "$(node_name)" "$@"
}

# pods_on_node API_FUNCTION NODE LABEL_SELECTOR FIELD...
# With an empty selector, it lists all pods of the node.
pods_on_node() {
  local api=$1 node=$2 selector=${3//=/%3D}

  api_table "$api" "/api/v1/pods?labelSelector=$selector&fieldSelector=spec.nodeName%3D$node" \
    "${@:4}"
}

api_has_failed() {
  problem not-checked "$1 cannot be read from any API server$(request_error)"
  hint "Check that this host reaches port $API_PORT of the control plane nodes."
}

# annotate_node NAME VALUE
# An empty value removes the annotation.
annotate_node() {
  run node_api PATCH "$(node_status_path)" "$(annotation_patch "$@")"
}

# flannel and Calico write their annotations here too. A webhook for "nodes" is not called.
node_status_path() {
  printf '/api/v1/nodes/%s/status\n' "$(node_name)"
}

# annotation_patch NAME VALUE
annotation_patch() {
  local name=$1 value=${2:+\"$2\"}

  printf '{"metadata":{"annotations":{"%s":%s}}}\n' "$name" "${value:-null}"
}

api_is_ready() {
  local address=$1

  if [[ $(api_get "$address" /readyz) != ok ]]; then
    problem api-not-ready "kube-apiserver is not ready on $address, port $API_PORT$(request_error)"
    hint 'See its log on that host: crictl ps -a; crictl logs ID.' \
      'Also check whether admin.conf has expired: kubeadm certs check-expiration.'
    return 1
  fi
}

# Prints an address of this host on which its API server is ready, or fails.
ready_api_address() {
  local address

  for address in "$NEW" "$OLD"; do
    if has_address "$address" && api_is_ready "$address"; then
      printf '%s\n' "$address"
      return 0
    fi
  done
  return 1
}

# api_answers_at NAME ADDRESS PORT
api_answers_at() {
  local name=$1 address=$2 port=$3

  if [[ $(api_request kubelet_credential "$@" GET /readyz) != ok ]]; then
    problem api-not-ready "the API does not answer on $address, port $port," \
      "with a certificate for $name$(request_error)"
    hint 'Check that the earlier steps are complete on all nodes, and the firewalls.' \
      'kube-apiserver can take a minute to present a new certificate.'
    return 1
  fi
}
