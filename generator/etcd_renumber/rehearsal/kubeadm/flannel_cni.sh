#!/usr/bin/env bash
# The CNI plugin "flannel" on lab nodes. Like flannel's own plugin, it reads the subnet that
# flanneld has written to /run/flannel/subnet.env and delegates to the plugin "bridge".
# A pod therefore gets no network until flanneld has started on its node.
set -o errexit -o nounset -o pipefail

readonly SUBNET_FILE=/run/flannel/subnet.env
readonly BRIDGE=${BASH_SOURCE[0]%/*}/bridge

# The configuration of each pod is kept for its deletion, which may come after a reboot.
readonly SAVED=/var/lib/cni/flannel/${CNI_CONTAINERID:-none}

add_pod() {
  local key value mtu
  local ranges=''
  if [[ ! -s $SUBNET_FILE ]]; then
    printf '{"cniVersion": "0.3.1", "code": 11, "msg": "%s does not exist"}\n' "$SUBNET_FILE"
    exit 1
  fi
  while IFS='=' read -r key value; do
    case $key in
      # The value is the bridge's address, such as 10.244.1.1/24 or fd00:244:0:1::1/64.
      FLANNEL_SUBNET | FLANNEL_IPV6_SUBNET) ranges+=",[{\"subnet\": \"${value/1\//0/}\"}]" ;;
      FLANNEL_MTU) mtu=$value ;;
    esac
  done <"$SUBNET_FILE"

  mkdir -p "${SAVED%/*}"
  cat >"$SAVED" <<EOF
{
  "cniVersion": "0.3.1", "name": "cbr0", "type": "bridge", "mtu": $mtu,
  "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "ranges": [${ranges#,}]}
}
EOF
  "$BRIDGE" <"$SAVED"
}

delete_pod() {
  if [[ -s $SAVED ]]; then
    "$BRIDGE" <"$SAVED"
    rm "$SAVED"
  fi
}

case $CNI_COMMAND in
  ADD) add_pod ;;
  DEL) delete_pod ;;
  *) exec "$BRIDGE" ;;
esac
