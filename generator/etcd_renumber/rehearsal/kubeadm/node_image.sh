#!/usr/bin/env bash
# Builds the root directory that every lab node boots from.
#
# Usage: node_image.sh DIRECTORY PACKAGE...
# Writes DIRECTORY/root, and DIRECTORY/userland with the files that container images need.
# Run it as root in new mount and PID namespaces, so that no mount or process outlives it.
# ETCD_RENUMBER_DEBIAN_MIRROR replaces debootstrap's default mirror.
set -o errexit -o nounset -o pipefail
umask 022

readonly ROOT=$1/root
readonly USERLAND=$1/userland
readonly PACKAGES=("${@:2}")

# These units would change the real machine, or wait for hardware that a node does not have.
readonly MASKED_UNITS=(
  apt-daily.timer
  apt-daily-upgrade.timer
  console-getty.service
  dev-hugepages.mount
  dpkg-db-backup.timer
  e2scrub_all.timer
  e2scrub_reap.service
  fstrim.timer
  getty.target
  getty@.service
  kmod-static-nodes.service
  modprobe@.service
  proc-sys-fs-binfmt_misc.automount
  proc-sys-fs-binfmt_misc.mount
  sys-fs-fuse-connections.mount
  sys-kernel-config.mount
  sys-kernel-debug.mount
  sys-kernel-tracing.mount
  systemd-binfmt.service
  systemd-journald-audit.socket
  systemd-modules-load.service
  systemd-pstore.service
  systemd-random-seed.service
  systemd-remount-fs.service
  systemd-sysctl.service
  systemd-udev-trigger.service
  systemd-udevd.service
  systemd-udevd-control.socket
  systemd-udevd-kernel.socket
)

# kube-proxy and flannel run these programs inside their containers.
readonly USERLAND_PROGRAMS=(
  /usr/sbin/{iptables,ip6tables}{,-save,-restore}
  /usr/sbin/conntrack
  /usr/sbin/nft
)

in_root() {
  chroot "$ROOT" env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive "$@"
}

install_packages() {
  debootstrap --variant=minbase bookworm "$ROOT" \
    ${ETCD_RENUMBER_DEBIAN_MIRROR:+"$ETCD_RENUMBER_DEBIAN_MIRROR"}

  # Exit status 101 forbids the packages to start their services.
  printf '#!/bin/sh\nexit 101\n' >"$ROOT/usr/sbin/policy-rc.d"
  chmod 755 "$ROOT/usr/sbin/policy-rc.d"

  # apt needs this machine's name resolution and proxy settings to reach the mirror.
  cp /etc/hosts "$ROOT/etc/hosts"
  chroot "$ROOT" apt-get update
  chroot "$ROOT" apt-get install --yes --download-only --no-install-recommends "${PACKAGES[@]}"

  mount -t proc -o ro proc "$ROOT/proc"
  in_root apt-get install --yes --no-install-recommends \
    -o Dpkg::Options::=--force-unsafe-io "${PACKAGES[@]}"
  umount "$ROOT/proc"
  in_root apt-get clean
}

configure_services() {
  in_root systemctl mask "${MASKED_UNITS[@]}"
  in_root systemctl enable systemd-networkd.service

  # The lab enables these on the nodes that need them.
  in_root systemctl disable containerd.service haproxy.service keepalived.service

  # The kernel log belongs to the real machine.
  mkdir -p "$ROOT/etc/systemd/journald.conf.d"
  printf '[Journal]\nReadKMsg=no\nAudit=\nSystemMaxUse=64M\n' \
    >"$ROOT/etc/systemd/journald.conf.d/lab.conf"

  # Like a cloud image, a node is administered by a user with sudo and an ssh key.
  in_root useradd --create-home --shell /bin/bash --password '*' admin
  echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$ROOT/etc/sudoers.d/admin"
  chmod 440 "$ROOT/etc/sudoers.d/admin"
  echo 'AuthorizedKeysFile /etc/ssh/authorized_keys' >"$ROOT/etc/ssh/sshd_config.d/lab.conf"
}

remove_identity() {
  rm -f "$ROOT"/etc/ssh/ssh_host_* "$ROOT/usr/sbin/policy-rc.d" "$ROOT/var/lib/dbus/machine-id"
  rm -rf "$ROOT/var/lib/apt/lists"
  truncate --size=0 "$ROOT"/etc/{machine-id,hostname,hosts,resolv.conf}
}

copy_userland() {
  local files libraries
  files=$(in_root find /usr/lib -path '*/xtables/*.so' -o -name libresolv.so.2 \
    -o -name libpthread.so.0 -o -name libdl.so.2)
  mapfile -t files <<<"$files"
  files+=("${USERLAND_PROGRAMS[@]}")

  # ldd prints lines such as "libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f...)".
  libraries=$(in_root ldd "${files[@]}" | grep -oE '/[^ ]+ \(0x' | cut -d ' ' -f 1 | sort -u)
  mapfile -t libraries <<<"$libraries"

  mkdir "$USERLAND"
  in_root tar --create --dereference --hard-dereference \
    "${files[@]}" "${libraries[@]}" /etc/protocols | tar --extract --directory "$USERLAND"
}

install_packages
configure_services
remove_identity
copy_userland
