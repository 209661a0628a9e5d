# --- Reading the configuration ---
# These functions print nothing if the setting, or the program that it belongs to, is absent.

manifests_directory() {
  local path

  path=$(kubelet_setting pod-manifest-path staticPodPath)
  printf '%s\n' "${path:-/etc/kubernetes/manifests}"
}

# kubelet_setting FLAG KEY
# Prints the value of kubelet's flag, or else the last value of the key in its configuration files.
kubelet_setting() {
  local flag=$1 key=$2
  local value file configured
  # Example: staticPodPath: "/etc/kubernetes/manifests"
  local value_pattern="^$key: *[\"']?([^\"' ]+).*"

  value=$(process_flag kubelet "$flag")
  if [[ -z $value ]]; then
    while IFS= read -r file; do
      configured=$(optional sed -nE "s/$value_pattern/\1/p" "$file")
      value=${configured:-$value}
    done < <(kubelet_config_files)
  fi
  if [[ -n $value ]]; then
    printf '%s\n' "$value"
  fi
}

# Prints the file of --config, and then the files in --config-dir, which override it.
kubelet_config_files() {
  local config directory

  config=$(process_flag kubelet config)
  config=${config:-/var/lib/kubelet/config.yaml}
  if [[ -f $config ]]; then
    printf '%s\n' "$config"
  fi
  directory=$(process_flag kubelet config-dir)
  if [[ -d $directory ]]; then
    optional find -L "$directory" -type f -name '*.conf' | sort
  fi
}

# pid_of NAME
# Prints the ID of the oldest process with this name.
pid_of() {
  pids_of "$1" -o
}

# pids_of NAME [PGREP_OPTION]
# Searches only the host's network namespace, so a process in an ordinary pod is ignored.
pids_of() {
  local name=$1
  local status=0

  pgrep -x "${@:2}" --ns 1 --nslist net "$name" || status=$?
  # Status 1 means that no process matches.
  if ((status > 1)); then
    warn "Could not search for $name processes: pgrep exited with status $status."
  fi
}

# The callers of pids_of cannot distinguish a failed search from a program that is not running.
can_search_processes() {
  pgrep -x --ns 1 --nslist net kubelet >/dev/null || (($? == 1))
}

# process_flag NAME FLAG
# Prints the value that a running process received as "--FLAG=VALUE" or "--FLAG VALUE".
# If the flag is repeated, the last value counts.
process_flag() {
  local name=$1 flag=$2
  local pid argument
  local previous='' value=''

  pid=$(pid_of "$name")
  if [[ -z $pid ]]; then
    return 0
  fi
  while IFS= read -rd '' argument; do
    if [[ $argument == "--$flag="* ]]; then
      value=${argument#*=}
    elif [[ $previous == "--$flag" ]]; then
      value=$argument
    fi
    previous=$argument
  done <"/proc/$pid/cmdline" || warn "Could not read the command line of $name."
  printf '%s\n' "$value"
}

# etcd_service_path PROPERTY
# Prints the first path in a property of etcd.service.
etcd_service_path() {
  local property=$1
  local output
  # Example: EnvironmentFiles=/etc/etcd.env (ignore_errors=no)
  # Up to version 237, systemd prints that property under the name EnvironmentFile.
  local path_pattern='^[A-Za-z]+=-?([^[:space:]]+)'

  output=$(optional systemctl show -p "$property" etcd)
  if [[ $output =~ $path_pattern ]]; then
    printf '%s\n' "${BASH_REMATCH[1]}"
  fi
}

# etcd_flag DIR FLAG
# Prints the first value of a flag. It reads the copied files, because etcd may be down.
etcd_flag() {
  local dir=$1 flag=$2
  local variable=ETCD_${flag//-/_}
  local file line
  # Examples: "- --data-dir=/var/lib/etcd" and "ETCD_DATA_DIR='/var/lib/etcd'"
  local flag_pattern="^([^#]*[ \"'])?(--${flag}[= ]|${variable^^}=)[\"']?([^\"' ,]+)"

  for file in "$dir"/etcd.* "$dir"/manifests/*; do
    if [[ ! -f $file ]]; then
      continue
    fi
    while IFS= read -r line || [[ -n $line ]]; do
      if [[ $line =~ $flag_pattern ]]; then
        printf '%s\n' "${BASH_REMATCH[3]}"
        return 0
      fi
    done <"$file"
  done
}

# etcd_path DIR FLAG
# Prints the path in a flag. A path that does not exist on the host refers to etcd's container.
etcd_path() {
  local dir=$1 flag=$2
  local path

  path=$(etcd_flag "$dir" "$flag")
  if [[ -z $path || -e $path ]]; then
    printf '%s\n' "$path"
  else
    printf '/proc/%s/root%s\n' "$(pid_of etcd)" "$path"
  fi
}
