#!/usr/bin/env bash
# Powers a lab node on: boots its disk with systemd as PID 1, and returns when the node is off.
#
# Usage: node.sh power_on LAB NAME NUMBER IMAGE, inside the namespaces that lab.sh has created.
# The node's root is an overlay of LAB/nodes/NAME/disk over LAB/programs over IMAGE.
# While the node runs, LAB/nodes/NAME/pid contains the process ID of its systemd.
set -o errexit -o nounset -o pipefail
umask 022

# shellcheck source=/dev/null
source "${BASH_SOURCE[0]%/*}/cgroups.sh"

readonly STAGE=$1 LAB=$2 NAME=$3 NUMBER=$4 IMAGE=$5
readonly ARGUMENTS=("${@:2}")
readonly NODE=$LAB/nodes/$NAME
readonly ROOT=$NODE/root
readonly PORT=h$NUMBER

# A reboot inside a PID namespace ends its first process with SIGHUP.
readonly REBOOT_STATUS=129

# Container runtimes create overlays, which cannot be stacked on the node's. kubelet's directory
# and the probe's are used from outside while the node runs, which an overlay does not allow.
readonly PLAIN_DIRECTORIES=(/var/lib/{containerd,docker,kubelet,lab-probe})

# kubelet would set these for the whole machine. It is shown the values that it wants instead.
readonly SHADOWED_SETTINGS=(
  kernel/keys/root_maxbytes=25000000
  kernel/keys/root_maxkeys=1000000
  kernel/panic=10
  kernel/panic_on_oops=1
  vm/overcommit_memory=1
  vm/panic_on_oom=0
)

# These belong to the node's network namespace, which would otherwise inherit the real machine's.
readonly NETWORK_SETTINGS=(
  net/ipv4/ip_forward=1
  net/ipv4/conf/{all,default}/promote_secondaries=1
  net/ipv4/conf/{all,default}/rp_filter=2
  net/ipv4/conf/{all,default}/send_redirects=0
  net/bridge/bridge-nf-call-iptables=1
  net/bridge/bridge-nf-call-ip6tables=1
)

power_on() {
  local status=$REBOOT_STATUS
  local cgroup

  # The lock is held until everything is cleaned up.
  exec 9>"$NODE/power"
  flock 9
  while ((status == REBOOT_STATUS)); do
    status=0
    bash "${BASH_SOURCE[0]}" isolate "${ARGUMENTS[@]}" 9>&- || status=$?
    rm -f "$NODE/pid"

    # The kernel may already have removed the port together with the node's network namespace.
    ip link delete "$PORT" 2>/dev/null || true
    while read -r cgroup; do
      remove_cgroup "$cgroup/$NAME"
    done <"$LAB/cgroups"
  done
}

isolate() {
  local cgroup
  while read -r cgroup; do
    make_cgroup "$cgroup/$NAME"
    echo $$ >"$cgroup/$NAME/cgroup.procs"

    # Even a privileged container cannot open the real disk. cgroup v2 has no such file.
    if [[ -e $cgroup/$NAME/devices.deny ]]; then
      echo 'b *:* rw' >"$cgroup/$NAME/devices.deny"
    fi
  done <"$LAB/cgroups"

  exec unshare --net --mount --uts --ipc --pid --cgroup --fork --kill-child \
    bash "${BASH_SOURCE[0]}" boot "${ARGUMENTS[@]}" 8</proc/self/ns/net
}

# The veth pair is created here and not by lab/network.py, because a node that reboots itself gets
# a new network namespace while no Python process is waiting for it. lab.py has created the bridge.
# File descriptor 8 is the lab's network namespace. The MAC address survives a reboot.
connect_network() {
  local mac setting
  local bridge=wire
  for setting in "${NETWORK_SETTINGS[@]}"; do
    echo "${setting#*=}" >"/proc/sys/${setting%=*}"
  done
  if [[ -d /proc/sys/net/ipv6 ]]; then
    echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
  fi

  if [[ -f $NODE/bridge ]]; then
    bridge=$(<"$NODE/bridge")
  fi
  printf -v mac '02:00:00:00:%02x:%02x' $((NUMBER / 256)) $((NUMBER % 256))
  ip link add name eth0 address "$mac" type veth peer name "$PORT" netns /proc/self/fd/8
  nsenter --net=/proc/self/fd/8 ip link set "$PORT" master "$bridge" up
  exec 8<&-
}

mount_root() {
  local directory
  mkdir -p "$ROOT" "$NODE/work" "${PLAIN_DIRECTORIES[@]/#/$NODE/disk}"

  # Relative paths keep the real machine's directory names out of the mount options, where a
  # comma or colon would be misread.
  ln -sfn "$IMAGE" "$NODE/image"
  cd "$NODE"
  mount -t overlay overlay root \
    -o lowerdir=../../programs:image,upperdir=disk,workdir=work,index=off,metacopy=off
  for directory in "${PLAIN_DIRECTORIES[@]}"; do
    mount --bind "$NODE/disk$directory" "$ROOT$directory"
  done

  # With a read-only /sys, systemd-networkd does not wait for udev.
  mount -t sysfs -o ro sysfs "$ROOT/sys"
}

mount_devices() {
  mount -t tmpfs -o mode=755 dev "$ROOT/dev"
  mkdir "$ROOT"/dev/{pts,shm}
  mount -t devpts -o newinstance,ptmxmode=666,gid=5,mode=620 devpts "$ROOT/dev/pts"
  ln -s pts/ptmx "$ROOT/dev/ptmx"
  cp -a /dev/{null,zero,full,random,urandom,tty} "$ROOT/dev/"

  # kubelet opens /dev/kmsg. A FIFO in its place would block systemd's generators.
  ln -s null "$ROOT/dev/kmsg"
  ln -s null "$ROOT/dev/console"
}

# Only the settings of the node's own network namespace stay writable.
mount_proc() {
  local path setting file
  mount -t proc proc "$ROOT/proc"
  for path in sys sysrq-trigger irq bus; do
    if [[ -e $ROOT/proc/$path ]]; then
      mount --bind -o ro "$ROOT/proc/$path" "$ROOT/proc/$path"
    fi
  done
  mount --bind "$ROOT/proc/sys/net" "$ROOT/proc/sys/net"
  mount -o remount,bind,rw "$ROOT/proc/sys/net"

  for setting in "${SHADOWED_SETTINGS[@]}"; do
    file=$(mktemp "$ROOT/dev/.sysctl.XXXXXX")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "$ROOT/proc/sys/${setting%=*}"
  done
}

# The node gets the same hierarchies as the real machine, each with its own cgroup as the root.
mount_cgroups() {
  local top=$ROOT/sys/fs/cgroup
  local controllers controller directory
  if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
    mount -t cgroup2 cgroup2 "$top"
    return
  fi

  mount -t tmpfs -o mode=755 cgroup "$top"
  while IFS=: read -r _ controllers _; do
    directory=${controllers#name=}
    directory=${directory:-unified}
    if [[ ! -d /sys/fs/cgroup/$directory ]]; then
      continue
    fi
    mkdir "$top/$directory"
    if [[ -z $controllers ]]; then
      mount -t cgroup2 cgroup2 "$top/$directory"
    else
      mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "$top/$directory"
    fi
    if [[ $controllers == *,* ]]; then
      for controller in ${controllers//,/ }; do
        ln -s "$directory" "$top/$controller"
      done
    fi
  done </proc/self/cgroup

  # Otherwise systemd would mount further hierarchies, in which the node has no cgroup of its own.
  mount -o remount,ro "$top"
}

boot() {
  local pid

  # /proc is still the real machine's, so this is the process ID outside the lab.
  read -r pid _ </proc/self/stat
  exec 7>"$NODE/pid"

  connect_network
  mount_root
  mount_devices
  mount_proc
  mount_cgroups
  echo "$NAME" >/proc/sys/kernel/hostname

  cd "$ROOT"
  mkdir -p .old
  pivot_root . .old
  hash -r
  export PATH=/usr/sbin:/usr/bin
  umount --lazy /.old
  rmdir /.old
  mount --make-rshared /

  # The process ID is published only now, so that nothing can enter a node that sees the real disk.
  echo "$pid" >&7
  exec 7>&-
  exec setpriv --bounding-set=-sys_module,-sys_rawio,-sys_time,-syslog \
    env -i container=lab /lib/systemd/systemd </dev/null >/dev/null 2>&1
}

case $STAGE in
  power_on | isolate | boot) "$STAGE" ;;
  *) exit 2 ;;
esac
