#!/usr/bin/env bash
# Functions that create and remove the lab's cgroups. lab.sh and node.sh source this file.

make_cgroup() {
  local cgroup=$1
  local parent=${cgroup%/*}
  local controller file

  # cgroup v2: a cgroup has only the controllers that its parent hands down. Next to cgroup v1,
  # systemd uses v2 only to track processes, and needs no controller there.
  if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
    for controller in cpu cpuset io memory pids; do
      if [[ " $(<"$parent/cgroup.controllers") " == *" $controller "* ]]; then
        echo "+$controller" >"$parent/cgroup.subtree_control"
      fi
    done
  fi

  mkdir -p "$cgroup"

  # cgroup v1: a cpuset accepts no process until it has processors and memory nodes.
  if [[ -e $cgroup/cpuset.cpus && ! -e $cgroup/cgroup.controllers ]]; then
    for file in cpuset.cpus cpuset.mems; do
      cat "$parent/$file" >"$cgroup/$file"
    done
  fi
}

# The kernel releases a cgroup a moment after its last process has exited.
remove_cgroup() {
  local cgroup=$1
  local attempt
  for ((attempt = 0; attempt < 100; attempt++)); do
    if [[ ! -d $cgroup ]] || find "$cgroup" -depth -type d -exec rmdir {} + 2>/dev/null; then
      return 0
    fi
    sleep 0.1
  done
  echo "Could not remove the cgroup $cgroup: it still contains a process." >&2
}
