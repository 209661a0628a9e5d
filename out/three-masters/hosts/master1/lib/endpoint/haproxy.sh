# shellcheck shell=bash
# The driver for HAProxy. drivers.sh describes the hooks.

haproxy_open_rules() {
  # shellcheck disable=SC2016 # This is awk.
  printf '%s\n' '
    BEGIN { bare_ports = 1 }
    # "bind 127.0.0.1:8443,192.0.2.5:8443" gets a second line only for the address that moves.
    function second_bind(  count, item, i, list, start) {
      count = split($2, item, ",")
      for (i = 1; i <= count; i++) if (moves(item[i])) list = list "," item[i]
      start = index($0, $2)
      return renumber(substr($0, 1, start - 1) substr(list, 2) substr($0, start + length($2)))
    }
    # "acl nodes src 192.0.2.1" becomes "acl nodes src 192.0.2.1 198.51.100.1".
    function with_both_addresses(text,  result, word) {
      while (match(text, /[^ \t\r]+/)) {
        result = result substr(text, 1, RSTART + RLENGTH - 1)
        word = substr(text, RSTART, RLENGTH)
        text = substr(text, RSTART + RLENGTH)
        if (moves(word)) result = result " " renumber(word)
      }
      return result text
    }
    $1 == "bind" && moves($2) { print; print second_bind(); next }
    /[ \t](src|dst)[ \t]/ { print with_both_addresses($0); next }
  '
}

# haproxy_repair VIP_PREFIX FILE
haproxy_repair() {
  without_former_addresses -v bare_ports=1 "$2"
}

# haproxy_check_options PID WORD...
haproxy_check_options() {
  printf '%s\n' -c
  options_with_values '-f|-C' "${@:2}"
}

haproxy_can_check() {
  return 0
}

haproxy_runs_despite() {
  return 1
}

# haproxy_require_reloadable PID
haproxy_require_reloadable() {
  local pid=$1

  if ! haproxy_can_reload "$pid"; then
    problem cannot-reload "haproxy (process $pid) is not a systemd service" \
      'and has no master process'
    hint 'Start it with the option -W, then run the same command again.'
    refuse 3
  fi
}

# haproxy_reload PID
haproxy_reload() {
  reload_balancer haproxy "$1" USR2
}
