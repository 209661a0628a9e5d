# shellcheck shell=bash
# The client certificates of the administrator and of kubelet, and the Node name in the latter.

NODE_NAME=''

admin_credential() {
  sed -n "s/^ *$1-data: *//p" "$KUBERNETES/admin.conf" | base64 -d
}

# kubelet_credential client-certificate|client-key
# kubelet.conf either names a file or contains the data.
kubelet_credential() {
  # Matches "client-key: /var/lib/kubelet/pki/a.pem" and "client-key-data: LS0t".
  local entry="^ *$1(-data)?: *[\"']?([^\"' ]*).*"
  local line
  local value=''

  while IFS= read -r line || [[ -n $line ]]; do
    if [[ $line == *"$1"* && $line =~ $entry ]]; then
      value+=${value:+$'\n'}${BASH_REMATCH[2]}
    fi
  done 2>/dev/null <"$KUBERNETES/kubelet.conf"
  if [[ -f $value ]]; then
    printf '%s\n' "$(<"$value")"
  else
    base64 -d <<<"$value" 2>/dev/null
  fi
}

# Prints the name of this host's Node as kubelet's certificate has it, or nothing.
certified_node_name() {
  kubelet_credential client-certificate |
    openssl x509 -noout -subject -nameopt RFC2253 2>/dev/null |
    sed -nE 's/.*CN=system:node:([^,]*).*/\1/p' || true
}

# kubeadm names a member after its Node, but other installers need not.
identify_member_node() {
  if [[ -n $SYSTEMD_SERVICE || $MOVES_CLUSTER == yes ]]; then
    NODE_NAME=$(certified_node_name)
  fi
}

node_name() {
  printf '%s\n' "${NODE_NAME:-$HOST}"
}
