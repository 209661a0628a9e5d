# shellcheck shell=bash
# Finds and stops the containers of a pod by their cgroups. Not every node has crictl.

# A program that has only just started can miss SIGTERM. No add-on needs longer to exit.
readonly CONTAINER_GRACE_SECONDS=2

# stop_containers POD_UID
# The sandbox stops too, so kubelet also runs the init containers and writes resolv.conf again.
stop_containers() {
  local uid=$1
  local pids

  pids=$(main_processes_of_pod "$uid")
  stop_listed_processes "$CONTAINER_GRACE_SECONDS" "the pod $uid" still_in_pod "$uid" "$pids"
}

# main_processes_of_pod POD_UID
# Like a container runtime, the runbook signals only the first process of each container. BIRD, for
# example, would withdraw Calico's routes after a SIGTERM of its own.
main_processes_of_pod() {
  local pids pid parent

  pids=$(processes_of_pod "$1" | cut -d ' ' -f 1 | paste -sd ' ')
  for pid in $pids; do
    # The process may have exited by now.
    parent=$(awk '$1 == "PPid:" { print $2 }' "/proc/$pid/status" 2>/dev/null) || continue
    if [[ " $pids " != *" $parent "* ]]; then
      printf '%s\n' "$pid"
    fi
  done | paste -sd ' '
}

# still_in_pod POD_UID PIDS
# Prints those of the processes that still run. It leaves out what kubelet has started since.
still_in_pod() {
  processes_of_pod "$1" | awk -v pids=" $2 " 'index(pids, " " $1 " ") { print $1 }' | paste -sd ' '
}

# has_running_container POD_UID CONTAINER_IDS
# The IDs are those of the pod's status, such as containerd://0a1b,containerd://2c3d.
has_running_container() {
  local uid=$1 ids=$2
  local id

  for id in $(processes_of_pod "$uid" | cut -d ' ' -f 2); do
    if [[ $ids, == *"://$id,"* ]]; then
      return 0
    fi
  done
  return 1
}

# processes_of_pod POD_UID
# Prints lines of "PID CONTAINER_ID". With the drivers cgroupfs and systemd, the cgroups end in:
#   /podUID/ID
#   -podUID.slice/cri-containerd-ID.scope, with underscores in the UID
# CRI-O's monitor in crio-conmon-ID.scope must keep running, and does not match.
processes_of_pod() {
  local uid=$1
  # The UID of a static pod has no hyphens.
  local uuid='^[0-9a-f-]{32,36}$'
  local cgroup="pod${uid//-/[-_]}([.]slice)?[/:]((cri-containerd|crio|docker)[-:])?([0-9a-f]{64})"

  if [[ $uid =~ $uuid ]]; then
    cgroups_of_processes | sed -nE "s#^/proc/([0-9]+)/.*$cgroup.*#\\1 \\5#p" | sort -un
  fi
}

# grep fails for each process that exits meanwhile.
cgroups_of_processes() {
  printf '%s\n' /proc/[0-9]*/cgroup | xargs grep -sH pod || true
}
