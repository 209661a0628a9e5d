# shellcheck shell=bash
# systemd services.

# Prints the systemd services that `move` stops and starts.
services_of_this_host() {
  if [[ -n $SYSTEMD_SERVICE ]]; then
    printf '%s\n' "$SYSTEMD_SERVICE"
  fi
  if [[ $HAS_KUBELET == yes ]]; then
    echo kubelet
  fi
}

# unit_is_active UNIT
# "systemctl is-active" would not tell a failed query from a unit that is stopped.
unit_is_active() {
  contains_word "$(query systemctl show "$1" -p ActiveState)" ActiveState={active,reloading}
}

# unit_files_of SERVICE
# Prints the service's unit file and its drop-ins.
unit_files_of() {
  systemctl show "$1" -p FragmentPath -p DropInPaths | sed 's/^[^=]*=//; /^$/d' | tr ' ' '\n'
}

# reload_changed_services SERVICE...
# A reload can take GPUs away from running containers, and an environment file does not need one.
# systemd compares only file times, so a unit file with this host's address always counts.
# etcd may be stopped now, so a failed query leads to a reload and does not stop the phase.
reload_changed_services() {
  local service list
  local -a files

  for service in "$@"; do
    list=$(unit_files_of "$service") || list=unknown
    mapfile -t files <<<"$list"
    if [[ $list == unknown || $(systemctl show "$service" -p NeedDaemonReload) != *=no ]] ||
      mentions "$(cat "${files[@]}" 2>/dev/null)" "$OLD" "$NEW"; then
      run systemctl daemon-reload
      return 0
    fi
  done
}
