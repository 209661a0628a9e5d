#!/usr/bin/env bash
# The first process of a simulated host. It creates the host's root folder, prints "ready" and waits.
#
# Usage: host.sh NAME ETCD_FOLDER, in new network, mount, PID and UTS namespaces.
# It exits when its standard input closes, which ends every process of the host.
set -o errexit -o nounset -o pipefail
umask 022

# Prints a mount point that does not hide etcd's folder. Only this host sees the mount.
find_mount_point() {
  local folder
  for folder in /mnt /srv /media /opt /home; do
    if [[ -d $folder && $1/ != "$folder"/* ]]; then
      printf '%s\n' "$folder"
      return
    fi
  done
  echo "no folder to mount on: there is no /mnt" >&2
  return 1
}

mount_programs() {
  local root=$1 etcd=$2 folder tool
  mkdir "$root/usr"
  mount --rbind /usr "$root/usr"
  # This fails for an ordinary user, who cannot write there anyway.
  mount -o remount,bind,ro "$root/usr" 2>/dev/null || true
  for folder in bin sbin lib lib32 lib64 libx32; do
    if [[ -L /$folder ]]; then
      cp -P "/$folder" "$root/$folder"
    elif [[ -d /$folder ]]; then
      mkdir "$root/$folder"
      mount --rbind "/$folder" "$root/$folder"
    fi
  done
  mount -t tmpfs -o mode=755 tmpfs "$root/usr/local"
  mkdir "$root/usr/local/bin"
  for tool in "$etcd"/etcd "$etcd"/etcdctl "$etcd"/etcdutl; do
    if [[ -e $tool ]]; then
      : >"$root/usr/local/bin/${tool##*/}"
      mount --bind "$tool" "$root/usr/local/bin/${tool##*/}"
    fi
  done
}

mount_kernel_file_systems() {
  local root=$1
  mkdir "$root/dev" "$root/proc" "$root/sys"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs -o mode=1777 tmpfs "$root/dev/shm"
  mount -t proc proc "$root/proc"
  mount -t sysfs sysfs "$root/sys" 2>/dev/null || mount --rbind /sys "$root/sys"
}

create_files() {
  local root=$1 name=$2 entry
  mkdir -p "$root"/{etc,home,opt,root,run,tmp,var/{lib,log,tmp}}
  chmod 1777 "$root/tmp" "$root/var/tmp"
  chmod 700 "$root/root"
  ln -s /run "$root/var/run"
  for entry in alternatives crypto-policies iproute2 ld.so.cache ld.so.conf ld.so.conf.d \
    localtime os-release pki ssl; do
    # Missing entries and unreadable private keys are not needed.
    cp -r --no-dereference --preserve=mode "/etc/$entry" "$root/etc/" 2>/dev/null || true
  done
  printf 'root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534:nobody:/:/usr/sbin/nologin\n' \
    >"$root/etc/passwd"
  printf 'root:x:0:\nnogroup:x:65534:\n' >"$root/etc/group"
  printf 'passwd: files\ngroup: files\nhosts: files\n' >"$root/etc/nsswitch.conf"
  printf '127.0.0.1 localhost\n::1 localhost ip6-localhost\n127.0.1.1 %s\n' "$name" \
    >"$root/etc/hosts"
  printf '%s\n' "$name" >"$root/etc/hostname"
  ln -s /proc/self/mounts "$root/etc/mtab"
}

main() {
  local name=$1 etcd=$2 root
  root=$(find_mount_point "$etcd")
  mount -t tmpfs -o mode=755 tmpfs "$root"
  mount_programs "$root" "$etcd"
  mount_kernel_file_systems "$root"
  create_files "$root" "$name"
  hostname "$name"
  mkdir "$root/.old"
  cd "$root"
  pivot_root . .old
  cd /
  umount -l /.old
  rmdir /.old
  ip link set lo up
  echo ready
  # Bash reaps orphaned processes while it waits here.
  while read -r _; do :; done
}

main "$@"
