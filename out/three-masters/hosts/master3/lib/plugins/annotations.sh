# shellcheck shell=bash
# The annotations in which network plugins publish a node's address.

# flannel_annotation NAME
# Prints the full name of an annotation for the cluster's IP version.
flannel_annotation() {
  local name=$1

  if [[ $FAMILY == 6 ]]; then
    name=${name/public-ip/public-ipv6}
  fi
  printf 'flannel.alpha.coreos.com/%s\n' "$name"
}

calico_address_annotation() {
  printf 'projectcalico.org/IPv%sAddress\n' "$FAMILY"
}
