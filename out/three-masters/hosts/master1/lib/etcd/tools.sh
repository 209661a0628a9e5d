# shellcheck shell=bash
# Finds etcdctl and etcdutl, and keeps copies for the phases in which etcd is not running.
#
# A kubeadm host has these tools only in etcd's container. The copies are in the state directory.
# If that is mounted with noexec, they are installed below /usr/local/libexec instead.

ETCDCTL=''
INSTALLED_TOOLS=/usr/local/libexec/etcd-renumber

# Sets ETCDCTL. It stays empty if no etcdctl can run.
find_etcdctl() {
  ETCDCTL=$(find_tool etcdctl) || return 0

  # etcdctl 3.3 uses the v2 API by default. From 3.6 on, this variable causes a warning.
  if ! "$ETCDCTL" version >/dev/null 2>&1; then
    export ETCDCTL_API=3
  fi
}

# find_tool NAME
# Prints the path of the first program with this name that can run, or fails.
find_tool() {
  local path

  while read -r path; do
    if can_run "$path"; then
      printf '%s\n' "$path"
      return 0
    fi
  done <<<"$(tool_candidates "$1")"
  return 1
}

# tool_candidates NAME
# Those that remain when etcd stops come first.
tool_candidates() {
  local name=$1
  local pid program

  printf '%s\n' "$STATE/$name" "$INSTALLED_TOOLS/$DIGEST/$name" ${TOOLS_DIR:+"$TOOLS_DIR/$name"}
  for pid in $(pids_of etcd); do
    program=$(readlink "/proc/$pid/exe") || continue
    printf '%s\n' "/proc/$pid/root${program%/*}/$name"
  done
  if [[ -n $SYSTEMD_SERVICE ]]; then
    type -P "$name" || true
  fi
}

# can_run PROGRAM
# The mode of a file does not show whether fapolicyd or SELinux allows it. An empty file would run.
can_run() {
  [[ -s $1 && -x $1 ]] && "$1" --help </dev/null >/dev/null 2>&1
}

# unusable_tools NAME
# Prints " (ERROR)" for each program with this name that exists but cannot run.
unusable_tools() {
  local path error

  while read -r path; do
    if [[ -e $path ]] && ! can_run "$path"; then
      error=$(timeout 10 "$path" --help 2>&1 </dev/null) || true
      error=${error%%$'\n'*}
      printf ' (%s cannot run: %s)' "$path" "${error##*: }"
    fi
  done <<<"$(tool_candidates "$1")"
}

# Prints the directory for the copies, or nothing if this host allows programs in neither.
tool_directory() {
  local installed=$INSTALLED_TOOLS/$DIGEST

  if ! is_mounted_with noexec "$STATE"; then
    printf '%s\n' "$STATE"
  elif ! is_mounted_with noexec "$installed" && ! is_mounted_with ro "$installed"; then
    printf '%s\n' "$installed"
  fi
}

# is_mounted_with OPTION DIRECTORY
# The directory need not exist yet.
is_mounted_with() {
  local option=$1 directory=$2
  local options

  while [[ -n $directory && ! -e $directory ]]; do
    directory=${directory%/*}
  done
  # Of several mounts on one directory, the last one counts.
  options=$(findmnt --noheadings --output OPTIONS --target "${directory:-/}" | tail -n 1)
  [[ ,$options, == *",$option,"* ]]
}

# ------------------------------------------------------------------------------------------ checks

require_etcdctl() {
  local directory

  # etcdctl is in etcd's container, which may not have been running when this run began.
  if [[ -z $ETCDCTL ]]; then
    find_etcdctl
  fi
  directory=$(tool_directory)
  if [[ -n $ETCDCTL ]]; then
    if [[ -z $directory && $ETCDCTL == /proc/* ]]; then
      refuse_for_noexec etcdctl
    fi
    return 0
  fi

  problem etcdctl-missing "this host has no etcdctl that can run$(unusable_tools etcdctl)"
  if is_running etcd || [[ -z $directory ]]; then
    hint_to_install_tools
  elif has_own_phase restore; then
    hint "Start etcd: ip address add $OLD dev lo; systemctl restart kubelet. If its data is" \
      "lost, put the tools into $directory: see \"Hosts on which etcd cannot run\" in RUNBOOK.md."
  elif ! has_address "$OLD"; then
    hint_to_reconnect "$HOST"
  else
    hint 'etcd is not running. Copy etcdctl from a host on which prepare has run:' \
      "install -d $directory; scp root@HOST:$directory/etcdctl $directory/"
  fi
  refuse 3
}

# require_lasting_tool NAME
# A path through /proc stops working when etcd stops.
require_lasting_tool() {
  local name=$1
  local path

  # In a plan, prepare may not have made the copy yet.
  if [[ $VERB == plan && ! -d $BACKUP ]]; then
    return 0
  fi
  if ! path=$(find_tool "$name") || [[ $path == /proc/* ]]; then
    problem tools-not-executable \
      "this host has no $name that can run while etcd is stopped$(unusable_tools "$name")"
    hint_to_install_tools
    hint 'If the copy is missing or damaged, delete it and run: bash runbook.sh apply prepare.' \
      "$problem_hint"
    refuse 3
  fi
}

# refuse_for_noexec TOOL
refuse_for_noexec() {
  problem tools-not-executable "$1 is needed while etcd is stopped, but mount options allow" \
    "no copy of it in $STATE (noexec) or $INSTALLED_TOOLS (noexec or ro)"
  hint_to_install_tools
  refuse 3
}

hint_to_install_tools() {
  hint 'If this host restricts programs, install etcdctl and etcdutl in a directory that it' \
    'allows. Set "tools: DIRECTORY" in the mapping, and render again.'
}

# ------------------------------------------------------------------------------------------ copies

save_etcdctl() {
  save_tool "$ETCDCTL"
}

# save_tool PROGRAM
# Copies the program, and checks that it can run while etcd is stopped.
save_tool() {
  local program=$1 name=${1##*/}
  local directory

  # plan and verify continue after they have reported that there is no etcdctl.
  if [[ -z $program ]]; then
    return 0
  fi
  directory=$(tool_directory)
  if [[ -n $directory && ! -x $directory/$name ]]; then
    heading "Copy $name to $directory"
    if [[ $directory != "$STATE" ]]; then
      run install -d -m 0700 "$directory"
    fi
    run install "$program" "$directory/.$name"
    # A power failure could leave an incomplete file.
    run sync "$directory/.$name"
    run mv "$directory/.$name" "$directory/$name"
  fi
  require_lasting_tool "$name"
}
