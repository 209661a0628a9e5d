#!/usr/bin/env bash
# The start of a script that "recover" sends to a host together with the library.
set -o errexit -o nounset -o pipefail
export LC_ALL=C

# Unpacks lib/ from standard input, which is a tar archive in base64.
enter_temporary_folder() {
  temporary_folder=$(mktemp -d)
  trap remove_temporary_folder EXIT
  cd "$temporary_folder"
  base64 -d | tar --no-same-owner -xmf -
}

remove_temporary_folder() {
  trap - EXIT
  cd /
  rm -rf "$temporary_folder"
}
