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
