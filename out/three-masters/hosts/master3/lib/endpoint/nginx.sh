# shellcheck shell=bash
# The driver for nginx. drivers.sh describes the hooks.

nginx_open_rules() {
  # shellcheck disable=SC2016 # This is awk.
  printf '%s\n' '$1 == "listen" || $1 == "allow" { print; print renumber($0); next }'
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

nginx_can_check() {
  return 0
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
