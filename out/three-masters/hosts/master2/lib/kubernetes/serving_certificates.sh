# shellcheck shell=bash
# The kubelets' serving certificates, with serverTLSBootstrap.
#
# A kubelet requests a new one when its Node's address changes, and nothing in Kubernetes approves
# that request. Until it is approved, clients that verify the kubelet cannot get logs or metrics.

readonly KUBELET_SIGNER=kubernetes.io/kubelet-serving
readonly CERTIFICATE_REQUESTS=/apis/certificates.k8s.io/v1/certificatesigningrequests

# Lines of "NAME USER PEM_IN_BASE64", and of "NAME INTERNAL_IPS EXTERNAL_IPS HOST_NAMES...".
pending_requests='' node_identities=''

# Lines of "FROM TO" for the kubelets that do not have their certificate yet.
waiting_kubelets=''

require_readable_certificate_requests() {
  require 3 read_certificate_requests
}

read_certificate_requests() {
  local requests

  if ! requests=$(api_table admin_api "$CERTIFICATE_REQUESTS" spec.signerName \
    status.conditions.{Approved,Denied,Failed}.status metadata.name spec.username spec.request) ||
    ! node_identities=$(api_table admin_api /api/v1/nodes metadata.name \
      status.addresses.{InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS}.address); then
    api_has_failed 'the Nodes and their certificate requests'
    return 1
  fi
  # An unusual name is altered in the table, and could then be that of another request.
  pending_requests=$(
    awk -v signer="$KUBELET_SIGNER" '
      $1 == signer && $2 $3 $4 == "---" && $5 ~ /^[a-z0-9.-]+$/ { print $5, $6, $7 }
    ' <<<"$requests"
  )
}

# approve_serving_certificates DIRECTION
approve_serving_certificates() {
  local direction=$1
  local name

  waiting_kubelets=$(
    for name in "${NODES[@]}"; do
      if ! is_left_out "$name"; then
        list_moves "$direction" "$name"
      fi
    done | cut -d ' ' -f 2,3
  )
  # wait_for does nothing in a plan.
  if [[ $VERB == plan ]]; then
    approve_waiting_kubelets || true
  fi
  wait_for 300 'every kubelet serves a certificate for its address' approve_waiting_kubelets
}

# Succeeds when no kubelet is waiting any more. It does not matter who has approved its request.
approve_waiting_kubelets() {
  local from to
  local still_waiting='' lacking=''

  read_certificate_requests || return 1
  while read -r from to; do
    if [[ -n $to ]] && ! kubelet_certificate_fits "$from" "$to"; then
      lacking+=" $to$(request_error)"
      approve_requests_for "$to"
      still_waiting+="$from $to"$'\n'
    fi
  done <<<"$waiting_kubelets"
  waiting_kubelets=$still_waiting

  if [[ -n $lacking ]]; then
    problem serving-certificate "these kubelets serve no certificate for their address:$lacking"
    hint "See: kubectl get csr. A request is approved only if all its names are its Node's." \
      "If a kubelet has a tlsCertFile, issue that again. Port $KUBELET_PORT must be reachable."
    return 1
  fi
}

# kubelet_certificate_fits FROM TO
# A self-signed certificate contains no address, so it needs no change.
kubelet_certificate_fits() {
  local from=$1 to=$2
  local server served text
  local status=0

  server=$(url_host "$to"):$KUBELET_PORT
  served=$(timeout -k 1 5 openssl s_client -connect "$server" </dev/null 2>"$request_log" 9>&-) ||
    status=$?
  if ! text=$(openssl x509 -noout -text <<<"$served" 2>/dev/null); then
    record_openssl_error "$server" "$status"
    return 1
  fi
  record_request_error ''
  mentions "$text" "$to" || ! mentions "$text" "$from"
}

# approve_requests_for ADDRESS
# Approves the pending requests of the Node that has this address.
approve_requests_for() {
  local address=$1
  local node internal external names request pem

  read -r node internal external names < <(
    awk -v address=",$address," 'index("," $2 ",", address)' <<<"$node_identities"
  ) || return 0
  while read -r request _ pem; do
    if is_own_request "$pem" "$node" "$address" "$internal,$external" "${names// /,}"; then
      heading "Approve the serving certificate of $node"
      run kubectl "${ADMIN_OPTIONS[@]}" certificate approve -- "$request"
    fi
  done < <(awk -v user="system:node:$node" '$2 == user' <<<"$pending_requests")
}

# is_own_request PEM_IN_BASE64 NODE ADDRESS NODE_ADDRESSES NODE_NAMES
# The request must contain ADDRESS, and nothing that is not in the two comma-separated lists.
is_own_request() {
  local pem=$1 node=$2 address=$3 address_list=$4 name_list=$5
  local subject entries entry

  subject=$(base64 -d <<<"$pem" | openssl req -noout -subject -nameopt RFC2253 2>/dev/null) ||
    return 1
  [[ ${subject#subject=} == "CN=system:node:$node,O=system:nodes" ]] || return 1
  entries=$(requested_names "$pem") || return 1
  mentions "$(sed -n 's/^IP Address://p' <<<"$entries")" "$address" || return 1

  while IFS= read -r entry; do
    case $entry in
      # A kubelet writes its Node's names itself, so it could claim those of the API.
      DNS:kubernetes | DNS:kubernetes.default*) return 1 ;;
      DNS:*) [[ ,$name_list, == *",${entry#DNS:},"* ]] || return 1 ;;
      'IP Address:'*) is_own_address "${entry#*:}" "$address" "$address_list" || return 1 ;;
      *) return 1 ;;
    esac
  done <<<"$entries"
}

# requested_names PEM_IN_BASE64
# Prints one line for each name, such as "DNS:worker1". It fails if anything else follows them in
# the request, because a name with a line break could hide other names.
requested_names() {
  base64 -d <<<"$1" | openssl req -noout -text -reqopt no_sigdump 2>/dev/null |
    awk '
      found && NF { names = $0; count++ }
      /X509v3 Subject Alternative Name:/ { found = 1 }
      END {
        sub(/^ */, "", names)
        gsub(/, /, "\n", names)
        print names
        exit count != 1
      }
    '
}

# is_own_address REQUESTED ADDRESS NODE_ADDRESSES
# Any further address of a Node must not be that of another node or of the API.
is_own_address() {
  local requested=$1 address=$2 address_list=$3

  if is_one_of_addresses "$requested" "$address"; then
    return 0
  fi
  # shellcheck disable=SC2086 # One address per word, and none for an empty variable.
  is_one_of_addresses "$requested" ${address_list//,/ } &&
    ! is_one_of_addresses "$requested" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}" \
      $OLD_API_ADDRESS $NEW_API_ADDRESS $SERVICE_ADDRESS
}
