#!/usr/bin/env bash
# Runs a command with bash 4.4 and OpenSSL 1.0.2 from conda-forge. It needs micromamba.
# Usage: old_programs.sh COMMAND...
set -o errexit -o nounset -o pipefail

prefix=$(realpath -m "$(dirname "${BASH_SOURCE[0]}")/../.cache/old-programs")
if [[ ! -e $prefix/selected/openssl ]]; then
  micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$prefix" \
    bash=4.4 openssl=1.0.2
  mkdir -p "$prefix/selected"
  ln -sf "$prefix"/bin/{bash,openssl} "$prefix/selected"
fi

namespaces=(--mount)
if ((EUID != 0)); then
  namespaces+=(--map-root-user)
fi
# The scripts set their own PATH, which begins with this directory.
PATH=/usr/local/sbin:$PATH
# shellcheck disable=SC2016 # The inner shell expands this.
exec unshare "${namespaces[@]}" sh -c 'mount --bind "$0" /usr/local/sbin && exec "$@"' \
  "$prefix/selected" "$@"
