# shellcheck shell=bash
# The query behind every check of this host's addresses.

# address_lines ADDRESS_OR_SUBNET [FLAG...]
# Prints the matching lines of "ip address". In IPVS mode, kube-proxy adds the addresses of Services
# to kube-ipvs0 on every node. With externalIPs, one of them can be a node's, so they are left out.
address_lines() {
  local lines

  lines=$(query ip -o address show to "$@") || return
  if [[ $lines == *kube-ipvs0* ]]; then
    # shellcheck disable=SC2016 # This is awk.
    query awk '$2 != "kube-ipvs0"' <<<"$lines"
  elif [[ -n $lines ]]; then
    printf '%s\n' "$lines"
  fi
}
