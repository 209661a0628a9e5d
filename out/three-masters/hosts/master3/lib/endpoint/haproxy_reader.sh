# shellcheck shell=bash
# Reads the files of HAProxy. collect.sh contains this file too, so it calls nothing else.

haproxy_process_names() {
  echo haproxy
}

# haproxy_obstacles FILE
haproxy_obstacles() {
  awk '
    { sub(/#.*/, "") }
    $1 ~ /^(pre)?setenv$/ { print "moves\tline " NR " puts an address into a variable\t" $0 }
  ' "$1"
}

# haproxy_main_files PID
# Each can also be a directory.
haproxy_main_files() {
  tr '\0' '\n' <"/proc/$1/cmdline" | awk '
    previous == "-f" || only_files { print; found = 1 }
    { previous = $0 }
    $0 == "--" { only_files = 1 }
    END { if (!found) print "/etc/haproxy/haproxy.cfg" }
  '
}

haproxy_includes() {
  return 0
}

# haproxy_can_reload PID
# Without workers, HAProxy cannot load its configuration again. Only its service can replace it.
haproxy_can_reload() {
  local pid=$1

  if [[ -n $(pgrep -P "$pid") ]]; then
    return 0
  fi
  [[ /proc/$pid/root -ef / ]] && grep -qsE 'haproxy[^/]*[.]service$' "/proc/$pid/cgroup"
}

# haproxy_names FILE
haproxy_names() {
  awk '
    function print_name(role, word) {
      # Examples: ipv4@master1:6443 and "${MASTER}:6443"
      gsub(/["\047\r]|(ipv|tcp)[46]?@/, "", word)
      sub(/:[^:]*$/, "", word)
      if (word ~ /^[0-9.-]*[A-Za-z][A-Za-z0-9_.-]*$|^[$][{]?[A-Za-z0-9_]+[}]?$/) print role, word
    }
    $1 == "server" { print_name("backend", $3) }
    $1 == "server-template" { print_name("backend", $4) }
    $1 == "bind" { for (n = split($2, item, ","); n > 0; n--) print_name("listener", item[n]) }
  ' "$1"
}
