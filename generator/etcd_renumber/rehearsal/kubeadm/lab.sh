#!/usr/bin/env bash
# Creates the namespaces that contain a lab, prints "ready" and waits until standard input closes.
#
# Usage: lab.sh DIRECTORY CGROUP...
# The lab has a tmpfs on DIRECTORY. When its first process exits, the kernel removes every
# process, mount and network device in it. This script removes the cgroups.
set -o errexit -o nounset -o pipefail
umask 022

# shellcheck source=/dev/null
source "${BASH_SOURCE[0]%/*}/cgroups.sh"

hold() {
  local directory=$1
  mount -t tmpfs -o mode=700,size=90% lab "$directory"
  printf '%s\n' "${@:2}" >"$directory/cgroups"
  echo ready
  while read -r _; do
    :
  done
}

clean_up() {
  local cgroup
  for cgroup in "${CGROUPS[@]}"; do
    remove_cgroup "$cgroup"
  done
}

main() {
  local cgroup
  readonly CGROUPS=("${@:2}")
  trap clean_up EXIT
  for cgroup in "${CGROUPS[@]}"; do
    make_cgroup "$cgroup"
  done
  unshare --net --mount --pid --fork --kill-child bash "${BASH_SOURCE[0]}" --hold "$@"
}

if [[ $1 == --hold ]]; then
  hold "${@:2}"
else
  main "$@"
fi
