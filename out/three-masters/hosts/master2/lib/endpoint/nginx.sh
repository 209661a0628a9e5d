# shellcheck shell=bash
# The driver for nginx. drivers.sh describes the hooks.

# kubeasz installs nginx under the name kube-lb.
nginx_process_names() {
  printf '%s\n' nginx kube-lb
}

nginx_open_rules() {
  # shellcheck disable=SC2016 # This is awk.
  printf '%s\n' '$1 == "listen" || $1 == "allow" { print; print renumber($0); next }'
}

# nginx_obstacles FILE
nginx_obstacles() {
  # shellcheck disable=SC2016 # This is awk.
  awk_with_moves '
    { sub(/#.*/, "") }
    moves($0) && /(^|[ \t;{])listen[ \t]/ && !/^[ \t]*listen[^;]*;[ \t\r]*$/ {
      print "line " NR " has a listen directive that is not alone on its line"
    }
  ' "$1"
}

# nginx_repair VIP_PREFIX FILE
nginx_repair() {
  without_former_addresses "$2"
}

# nginx_check_options PID WORD...
nginx_check_options() {
  printf '%s\n' -t
  if is_in_container "$1" && ! contains_word -c "${@:2}"; then
    printf '%s\n' -c /etc/nginx/nginx.conf
  fi
  options_with_values '-c|-p' "${@:2}"
}

nginx_runs_despite() {
  return 1
}

nginx_require_reloadable() {
  return 0
}

# nginx_reload PID
nginx_reload() {
  reload_balancer nginx "$1" HUP
}
