# shellcheck shell=bash
# kubelet's service and its files.

kubelet_is_active() {
  if [[ $(systemctl is-active kubelet) != active ]]; then
    problem kubelet-down 'kubelet is not running'
    hint 'See its log: journalctl -u kubelet.'
    return 1
  fi
}

# A kubelet with a bad flag is "active" for a moment after each start, but never opens a port.
kubelet_is_listening() {
  kubelet_is_active || return 1
  if [[ $(ss -Hltnp) != *'"kubelet"'* ]]; then
    problem kubelet-down 'kubelet does not listen on any port'
    hint 'See its log: journalctl -u kubelet.'
    return 1
  fi
}

# restart_kubelet PURPOSE [SECONDS DESCRIPTION CHECK...]
# With a check, it waits until that passes.
restart_kubelet() {
  heading "Restart kubelet $1. Pods keep running."
  run systemctl restart kubelet
  if (($# > 1)); then
    wait_for_stable "${@:2}"
  fi
}

# Only kubelet can start the static pods again, so a kubelet that cannot start must be found while
# they still run. If they are already down, there is nothing left to protect.
test_kubelet_restart() {
  if is_running etcd || { [[ $ROLE == control-plane ]] && is_running kube-apiserver; }; then
    restart_kubelet 'to prove that it can start' 30 'kubelet is running' kubelet_is_listening
  fi
}

# A running kubelet replaces static pods through its API server, whose etcd is about to stop. It
# would hang for minutes. A kubelet that has just started needs no API server. Pods keep running.
stop_kubelet() {
  heading 'Stop kubelet. Pods keep running.'
  outage="kubelet is stopped on $HOST, and its control plane may be down."
  run systemctl stop kubelet
}

start_kubelet() {
  run systemctl start kubelet
  outage=''
}

# stage_kubelet_files FROM TO FILE...
# Replaces the address in --node-ip, --address, "address:" and "healthzBindAddress:". It covers
# the given files, and any other file that kubelet's service reads, as with Kubespray or KubeKey.
# FROM can be a list of addresses.
stage_kubelet_files() {
  local from=$1 to=$2
  local script=''
  local address file
  # Groups 1 to 3 match the name of the setting.
  local setting='(--(node-ip|address)[= ]|^(address|healthzBindAddress): *)'
  # Groups 4 and 5 match an opening quote, and earlier addresses as in --node-ip="fd00::1,FROM".
  local before="([\"']?([^ \"']*,)?)"
  # Group 6 matches what ends the address, so that 192.0.2.1 is not found in 192.0.2.10.
  local after="([ ,\"']|\$)"

  for address in $from; do
    script+="${script:+;}s#${setting}${before}${address//./\\.}${after}#\\1\\4${to}\\6#gI"
  done
  # If the service was edited, load it now, so that the edit is first tried while etcd still runs.
  if [[ $VERB != verify && $(query systemctl show kubelet -p NeedDaemonReload) == *=yes ]]; then
    run systemctl daemon-reload
  fi
  for file in "${@:3}" $(kubelet_files); do
    stage_output "$file" sed -E "$script" "$file"
  done
}

# Prints kubelet's unit file, its drop-ins, their environment files, and the files of --config and
# --config-dir. It does not use the running kubelet, which an interrupted run may have stopped.
kubelet_files() {
  local directory
  local -a files

  mapfile -t files < <(query unit_files_of kubelet)
  if ((${#files[@]} == 0)); then
    return 0
  fi
  mapfile -t -O "${#files[@]}" files < <(
    sed -nE 's/^EnvironmentFile=-?//p' "${files[@]}" 2>/dev/null
  )
  {
    printf '%s\n' "${files[@]}"
    flag_values_in config "${files[@]}"
    for directory in $(flag_values_in config-dir "${files[@]}"); do
      kubelet_drop_ins "$directory"
    done
  } | sort -u
}

# flag_values_in NAME FILE...
flag_values_in() {
  local name=$1

  grep -ohsE -- "--${name}[= ][^ \"']+" "${@:2}" | sed "s/^--$name.//" || true
}

# kubelet_drop_ins DIRECTORY
# Prints the files that kubelet reads from its --config-dir. A later file overrides an earlier one.
kubelet_drop_ins() {
  if [[ -d $1 ]]; then
    find -L "$1" -type f -name '*.conf' | sort
  fi
}

# kubelet_flag NAME
# Prints the value of a flag of the running kubelet. If it is given twice, the last one applies.
kubelet_flag() {
  local name=$1
  local pid

  read -r pid _ <<<"$(pids_of kubelet)"
  if [[ -n $pid ]]; then
    tr '\0' '\n' <"/proc/$pid/cmdline" |
      sed -nE "s/^--$name=//p; /^--$name\$/ { n; p; }" |
      tail -n 1
  fi
}

# With 0.0.0.0 or ::, kubelet chooses an address itself, as it does without the flag.
kubelet_has_node_ip() {
  ! contains_word "$(kubelet_flag node-ip)" '' 0.0.0.0 ::
}

# If the old address stays on the host, a kubelet that chooses for itself would keep it.
require_node_ip_flag() {
  if [[ -e $KUBERNETES/kubelet.conf ]] && is_running kubelet && ! kubelet_has_node_ip; then
    problem node-ip-missing "kubelet has no address in --node-ip, so its Node would keep $OLD"
    hint "Add --node-ip=$OLD to /var/lib/kubelet/kubeadm-flags.env and restart kubelet." \
      'The phase move then updates it.'
    refuse 3
  fi
}

# Prints the directory from which kubelet reads its static pods.
static_pod_directory() {
  kubelet_path pod-manifest-path staticPodPath "$MANIFESTS"
}

# kubelet_path FLAG KEY DEFAULT
# Prints a path that kubelet takes from a flag, or else from a key of its configuration.
kubelet_path() {
  local flag=$1 key=$2 default=$3
  local config path configured
  local latest=''
  local -a drop_ins
  # Matches: staticPodPath: "/etc/kubernetes/manifests"
  local setting="^$key: *[\"']?([^\"' ]+).*"

  path=$(kubelet_flag "$flag")
  config=$(kubelet_flag config)
  mapfile -t drop_ins < <(kubelet_drop_ins "$(kubelet_flag config-dir)")
  for config in "${config:-/var/lib/kubelet/config.yaml}" ${drop_ins[@]+"${drop_ins[@]}"}; do
    if [[ -r $config ]]; then
      configured=$(sed -nE "s/$setting/\\1/p" "$config")
      latest=${configured:-$latest}
    fi
  done
  path=${path:-$latest}
  readlink -m "${path:-$default}"
}

# Otherwise `move` would stop etcd for a manifest that kubelet never reads.
require_standard_static_pod_directory() {
  local directory

  directory=$(static_pod_directory)
  if [[ $directory != "$(readlink -m "$MANIFESTS")" ]]; then
    problem static-pod-path "kubelet reads static pods from $directory, not from $MANIFESTS"
    hint "Move the manifests to $MANIFESTS, and set staticPodPath accordingly."
    refuse 4
  fi
}
