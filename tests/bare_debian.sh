#!/usr/bin/env bash
# A minimal Debian 12 with only python3, python3-venv and make: all that `make test` may need.
#
# Usage, as root:
#   bare_debian.sh create DIRECTORY          installs Debian and copies this checkout into it
#   bare_debian.sh run DIRECTORY COMMAND...  runs COMMAND in that copy, as an ordinary user
set -o errexit -o nounset -o pipefail
umask 022

readonly VERB=$1 ROOT=$2
readonly COMMAND=("${@:3}")
readonly CHECKOUT=/home/tester/etcd-renumber

# pip needs these to reach the same package index as on this machine.
readonly NETWORK_FILES=(/etc/hosts /etc/pip.conf /etc/ssl/certs/ca-certificates.crt)

create() {
  local file
  chmod 755 "$ROOT"
  debootstrap --variant=minbase --include=python3,python3-venv,make bookworm "$ROOT" \
    ${ETCD_RENUMBER_DEBIAN_MIRROR:+"$ETCD_RENUMBER_DEBIAN_MIRROR"} >/dev/null
  for file in "${NETWORK_FILES[@]}"; do
    if [[ -e $file ]]; then
      cp --dereference --parents "$file" "$ROOT"
    fi
  done

  chroot "$ROOT" useradd --create-home tester
  mkdir "$ROOT$CHECKOUT"
  cd "${BASH_SOURCE[0]%/*}/.."
  git ls-files -z | xargs -0 cp --parents --target-directory "$ROOT$CHECKOUT"
  chroot "$ROOT" chown --recursive tester: "$CHECKOUT"
}

run() {
  mount -t proc proc "$ROOT/proc"
  mount -t tmpfs shm "$ROOT/dev/shm"
  mount -t devpts -o newinstance,ptmxmode=666 devpts "$ROOT/dev/pts"
  ln -sf pts/ptmx "$ROOT/dev/ptmx"
  chroot --userspec=tester:tester "$ROOT" env --chdir="$CHECKOUT" \
    --unset=TMPDIR --unset=XDG_CACHE_HOME --unset=XDG_RUNTIME_DIR \
    HOME=/home/tester USER=tester LOGNAME=tester PATH=/usr/bin:/bin BARE_DEBIAN=true "${COMMAND[@]}"
}

# In namespaces of its own, no mount or process outlives this script.
if (($$ != 1)); then
  exec unshare --mount --pid --fork --kill-child --mount-proc bash "${BASH_SOURCE[0]}" "$@"
fi
case $VERB in
  create | run) "$VERB" ;;
  *) exit 2 ;;
esac
