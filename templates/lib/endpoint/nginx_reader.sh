# shellcheck shell=bash
# Reads the files of nginx. collect.sh contains this file too, so it calls nothing else.

# kubeasz installs nginx under the name kube-lb.
nginx_process_names() {
  printf '%s\n' nginx kube-lb
}

# nginx_obstacles FILE
nginx_obstacles() {
  awk '
    { sub(/#.*/, "") }
    /(^|[ \t;{])listen[ \t]/ && !/^[ \t]*listen[^;]*;[ \t\r]*$/ {
      print "moves\tline " NR " has a listen directive that is not alone on its line\t" $0
    }
  ' "$1"
}
