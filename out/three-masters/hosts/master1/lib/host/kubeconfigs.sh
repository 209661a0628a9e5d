# shellcheck shell=bash
# Reads and replaces the servers in kubeconfigs.

# stage_servers DIRECTION FILE...
# Replaces the servers of each kubeconfig, if they are addresses that move.
stage_servers() {
  stage_servers_from "$(address_pairs "$1")" "${@:2}"
}

# stage_servers_from PAIRS FILE...
# A file can be staged only once, so all its servers are replaced together.
stage_servers_from() {
  local pairs=$1
  local file used

  for file in "${@:2}"; do
    used=$(
      awk -v servers=" $(kubeconfig_hosts "$file" | paste -sd ' ') " \
        'NF && index(tolower(servers), " " $1 " ")' <<<"$pairs"
    )
    if [[ -n $used ]]; then
      # shellcheck disable=SC2086 # One address per word.
      stage_kubeconfigs $used "$file"
    fi
  done
}

# stage_kubeconfigs FROM TO [FROM TO] FILE...
# Replaces the address in "server:" lines. A file that names another server stays as it is.
stage_kubeconfigs() {
  local script=''
  local file

  while [[ $1 != /* ]]; do
    script+=${script:+;}$(server_substitution "$1" "$2")
    shift 2
  done
  for file in "$@"; do
    stage_output "$file" sed -E "$script" "$file"
  done
}

# server_substitution FROM TO
server_substitution() {
  local from to
  # Matches the start of a line such as: - server: "https://
  local before="^([ -]*server: *[\"']?https://)"
  # Matches what ends the address, so that 192.0.2.1 is not found in 192.0.2.10.
  local after="([:/\"']|\$)"

  from=$(url_host "$1" | sed 's/[].[]/\\&/g')
  to=$(url_host "$2")
  printf 's#%s%s%s#\\1%s\\2#I\n' "$before" "$from" "$after" "$to"
}

# kubeconfig_hosts FILE...
# Prints the host name or address of each server in these kubeconfigs. Missing files are skipped.
kubeconfig_hosts() {
  kubeconfig_servers "$@" | sed -E 's#^https://([^/]*).*#\1#; s/:[0-9]+$//; s/[][]//g' | sort -u
}

# kubeconfig_servers FILE...
kubeconfig_servers() {
  # Matches: server: "https://192.0.2.1:6443"
  local server_line="^[ -]*server: *[\"']?(https://[^\"' ]*).*"

  sed -nE "s#$server_line#\\1#p" "$@" 2>/dev/null || true
}

# Prints "NAME PORT" for each server in this node's kubeconfigs.
kubeconfig_endpoints() {
  # Matches "https://api.example.com:6443" and "https://[fd00::1]".
  local url='^https://(\[[^]]+\]|[^/:]+)(:([0-9]+))?'
  local server

  for server in $(kubeconfig_servers "$KUBERNETES"/{kubelet,admin}.conf | sort -u); do
    if [[ $server =~ $url ]]; then
      printf '%s %s\n' "${BASH_REMATCH[1]}" "${BASH_REMATCH[3]:-443}" | tr -d '[]'
    fi
  done
}

has_kubeconfig_endpoint() {
  if [[ -z $(kubeconfig_endpoints) ]]; then
    problem not-checked "no server can be read from $KUBERNETES/kubelet.conf or admin.conf"
    hint 'Check that they exist, and have a line such as: server: https://HOST:PORT'
    return 1
  fi
}

# Prints each server that this host's kubeconfigs reach through a name or a load balancer.
indirect_servers() {
  local server

  for server in $(kubeconfig_hosts "$KUBERNETES"/{admin,kubelet}.conf); do
    if ! contains_word "$server" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      printf '%s\n' "$server"
    fi
  done
}

# require_independent_kubeconfigs [ENDPOINT_ADDRESS]
# A client of another member's old address would be cut off when that address is removed.
require_independent_kubeconfigs() {
  local address files

  for address in $(former_addresses); do
    if contains_word "$address" "$OLD" "$@"; then
      continue
    fi
    files=$(grep -lsF "https://$(url_host "$address"):" "$KUBERNETES"/*.conf) || true
    if [[ -n $files ]]; then
      problem foreign-kubeconfig "another member's old address $address is the server in:" \
        "${files//$'\n'/ }"
      hint 'Point that file to this host or to the load balancer. If all hosts connect to one' \
        'member, set "endpoint: NAME" in the mapping and render again.'
      refuse 4
    fi
  done
}
