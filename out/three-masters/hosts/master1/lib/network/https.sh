# shellcheck shell=bash
# HTTPS requests. They use openssl, because not every host has curl.

# The statuses of a request after a failed handshake or HTTP status 401, after 404, and after 403.
readonly REJECTED=3
readonly NOT_FOUND=4
readonly FORBIDDEN=5
readonly CONFLICT=6

# Requests run in subshells, which cannot set a variable. So the reason why the latest one has
# failed is kept in a file. See open_request_log.
request_log=/dev/null

# https_get ADDRESS PORT PATH CERTIFICATE KEY CA [EXPECTED_IP]
# Queries etcd. See response_body for the result.
https_get() {
  local response

  response=$(https_request "$@") || return
  response_body "$1" "$2" "$response"
}

# response_body ADDRESS PORT RESPONSE
# Prints the body of a successful response. Otherwise it fails, and request_error has the reason.
response_body() {
  local address=$1 port=$2 response=$3
  local headers=${response%%$'\r\n\r\n'*}

  if [[ $headers == *HTTP/1.?' 20'[0-2]' '* ]]; then
    printf '%s\n' "${response:${#headers}+4}"
    return 0
  fi
  record_request_error "$(url_host "$address"):$port: $(describe_response "$response")"
  case $headers in
    *HTTP/1.?' 401 '*) return "$REJECTED" ;;
    *HTTP/1.?' 403 '*) return "$FORBIDDEN" ;;
    *HTTP/1.?' 404 '*) return "$NOT_FOUND" ;;
    *HTTP/1.?' 409 '*) return "$CONFLICT" ;;
    *) return 1 ;;
  esac
}

# https_request ADDRESS PORT PATH CERTIFICATE KEY CA [EXPECTED_IP]
# Prints the whole response to a GET request, or fails if there is none. The certificate of the
# server must contain EXPECTED_IP, which is ADDRESS by default.
#
# HTTP/1.0 avoids chunked responses. The request announces a body that never comes: etcd then
# closes at once instead of after 5 s.
https_request() {
  local address=$1 port=$2 path=$3 certificate=$4 key=$5 ca=$6
  local expected_ip=${7:-$1}
  local request="GET $path HTTP/1.0"$'\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n'

  tls_exchange 3 "$expected_ip" "$address" "$port" "$certificate" "$key" "$ca" "$request"
}

# tls_exchange SECONDS NAME ADDRESS PORT CERTIFICATE KEY CA REQUEST
# Prints the response. Without one, it fails: with status 1 after a timeout, otherwise REJECTED.
# The server's certificate must be valid for NAME, unless that is "-".
#
# These options make openssl accept what etcd and Kubernetes accept:
#   -partial_chain  The CA may be an intermediate one.
#   -cert_chain     The client's file may continue with intermediate CAs, which -cert omits.
#   -verify         Before OpenSSL 1.1.1b, -verify_return_error has no effect without it.
tls_exchange() {
  local seconds=$1 name=$2 address=$3 port=$4 certificate=$5 key=$6 ca=$7 request=$8
  local server chain response
  local status=0
  local -a verify=(-verify 9 -verify_return_error -partial_chain -CAfile "$ca")

  server=$(url_host "$address"):$port
  if is_address "$name"; then
    verify+=(-verify_ip "$name")
  elif [[ $name != - ]]; then
    verify+=(-verify_hostname "$name")
  fi
  if [[ ! -r $certificate ]]; then
    record_request_error "$certificate cannot be read"
    return "$REJECTED"
  fi
  # The certificate is needed twice, and a pipe can be read only once.
  chain=$(<"$certificate")

  # No pipeline here: bash 4.2 would close a key that was passed as <(...).
  response=$(
    timeout -k 1 "$seconds" openssl s_client -quiet -connect "$server" "${verify[@]}" \
      -cert <(printf '%s\n' "$chain") -cert_chain <(printf '%s\n' "$chain") -key "$key" \
      < <(printf '%s' "$request") 2>"$request_log" 9>&-
  ) || status=$?

  # s_client can fail after a complete response, so only an empty response counts as a failure.
  if [[ -n $response ]]; then
    record_request_error ''
    printf '%s\n' "$response"
    return 0
  fi
  record_openssl_error "$server" "$status"
  if has_timed_out "$status"; then
    return 1
  fi
  return "$REJECTED"
}

# has_timed_out STATUS
# timeout exits with status 137 if it had to send SIGKILL.
has_timed_out() {
  [[ $1 == 124 || $1 == 137 ]]
}

# use_openssl_configuration FILE
# The host's crypto policy applies to openssl, but not to etcd and Kubernetes. It can forbid their
# keys or protocol. With this file, the administrator can make an exception for the runbooks.
use_openssl_configuration() {
  if [[ -f $1 ]]; then
    export OPENSSL_CONF=$1
  fi
}

# ------------------------------------------------------------------------------------------ errors

# A job that runs beside others and reports its errors must call this again.
open_request_log() {
  open_scratch_file request_log
}

# Prints " (REASON)" for the end of a message if the latest request has failed, or else nothing.
request_error() {
  local reason

  reason=$(<"$request_log")
  reason=${reason##*$'\n'}
  printf '%s\n' "${reason:+ ($reason)}"
}

# record_request_error REASON
record_request_error() {
  { printf '%s\n' "$1" >"$request_log"; } 2>/dev/null || true
}

# record_openssl_error SERVER STATUS
# Replaces the messages that openssl has written to the request log with their summary.
record_openssl_error() {
  local server=$1 status=$2
  local reason

  if has_timed_out "$status"; then
    reason='timed out'
  else
    reason=$(summarize_openssl_errors <"$request_log")
  fi
  record_request_error "$server: ${reason:-no response, and openssl exited with status $status}"
}

# Reads the messages of s_client, and prints the first three errors on one line.
summarize_openssl_errors() {
  awk -F : '
    /^(depth=|verify return|verify depth|connect:errno|issuer=|Connecting to)/ { next }
    /^Can.t use SSL_get_servername/ { next }
    # Matches: 40F7:error:0A00018F:SSL routines:SSL_use_certificate:ee key too small:ssl_rsa.c:221:
    $2 == "error" && NF > 6 { $0 = $6 }
    $0 != "" && !seen[$0]++ && ++count <= 3 { text = text (count > 1 ? ", " : "") $0 }
    END { print text }
  '
}

# describe_response RESPONSE
# Prints the status line and the start of the body. Of /readyz, it prints the checks that failed.
describe_response() {
  local response=$1
  local body

  body=$(sed '1,/^\r$/d; /^\[+\]/d' <<<"$response")
  body=${body//$'\n'/ }
  printf '%s\n' "${response%%$'\r'*}${body:+: ${body:0:400}}"
}
