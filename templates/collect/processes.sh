# --- Processes and their containers ---

# main_processes NAME...
# Prints those on the host's network, and those in containers that Kubernetes has not started.
main_processes() {
  local name pids pid parent

  for name in "$@"; do
    # print_node_state reports a pgrep that fails.
    pids=$(pgrep -x "$name" 2>/dev/null | paste -sd ' ')
    for pid in $pids; do
      parent=$(awk '$1 == "PPid:" { print $2 }' "/proc/$pid/status" 2>/dev/null)
      if [[ ! -d /proc/$pid || " $pids " == *" $parent "* ]]; then
        continue
      elif ! has_own_network "$pid" || ! is_in_pod "$pid"; then
        printf '%s\n' "$pid"
      fi
    done
  done
}

has_own_network() {
  [[ $(readlink "/proc/$1/ns/net") != "$(readlink /proc/1/ns/net)" ]]
}

has_own_root() {
  [[ ! /proc/$1/root -ef / ]]
}

is_in_pod() {
  grep -qsE 'pod[0-9a-f]{8}' "/proc/$1/cgroup"
}

# The UID of a static pod has no hyphens. The cgroup driver systemd writes them as underscores.
is_in_pod_of_api() {
  grep -qsE 'pod[0-9a-f]{8}[-_]' "/proc/$1/cgroup"
}

# describe_process PID
describe_process() {
  local container

  container=$(grep -som 1 -E '[0-9a-f]{64}' "/proc/$1/cgroup" | tail -n 1)
  if [[ -n $container ]]; then
    printf 'container %s\n' "${container:0:12}"
  else
    printf 'process %s\n' "$1"
  fi
}

# host_file_of PID PATH
# Prints the file of the host that the process sees at this path. It fails for a file of an image,
# and for a volume that kubelet writes.
host_file_of() {
  local pid=$1 path=$2
  local file

  while IFS= read -r file; do
    if [[ $file != */pods/*/volume* && /proc/$pid/root$path -ef $file ]]; then
      printf '%s\n' "$file"
      return 0
    fi
  done <<<"$path"$'\n'"$(mount_sources_of "$pid" "$path")"
  return 1
}

# mount_sources_of PID PATH
# Prints the paths on the host from which this one may be mounted.
mount_sources_of() {
  # shellcheck disable=SC2016 # These are awk variables.
  local program='
    function is_below(file, directory) { return index(file "/", directory "/") == 1 }
    # The third field is the device, the fourth a path on it, and the fifth the mount point.
    {
      for (n = 4; n <= 5; n++) {
        sub("/$", "", $n)
        gsub(/[\\]040/, " ", $n)
      }
    }
    NR == FNR && $5 != "" && is_below(path, $5) && length($5) >= longest {
      longest = length($5)
      device = $3
      source = $4 substr(path, longest + 1)
    }
    NR > FNR && $3 == device && is_below(source, $4) { print $5 substr(source, length($4) + 1) }'

  awk -v path="$2" "$program" "/proc/$1/mountinfo" /proc/1/mountinfo 2>/dev/null
}
