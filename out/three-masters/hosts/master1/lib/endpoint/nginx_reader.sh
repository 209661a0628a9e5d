# shellcheck shell=bash
# Reads the files of nginx. collect.sh contains this file too, so it calls nothing else.

# kubeasz installs nginx under the name kube-lb.
nginx_process_names() {
  printf '%s\n' nginx kube-lb openresty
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

# nginx_main_files PID
nginx_main_files() {
  local pid=$1
  local title build prefix file

  # nginx replaces its arguments with one text. Example: nginx: master process nginx -c /etc/a.conf
  title=$(tr '\0' ' ' <"/proc/$pid/cmdline")
  if [[ $title == 'nginx: '* && $title != 'nginx: master '* ]]; then
    return 0
  fi
  # "nginx -V" prints the same, but a container's program must not run on the host.
  build=$(grep -saom 1 'configure arguments:[[:print:]]*' "/proc/$pid/exe") ||
    build=' --conf-path=/etc/nginx/nginx.conf'
  prefix=$(nginx_option '-p *' "$title" || nginx_option --prefix= "$build" || echo /usr/local/nginx)
  file=$(nginx_option '-c *' "$title" || nginx_option --conf-path= "$build" || echo conf/nginx.conf)
  if [[ $file != /* ]]; then
    file=${prefix%/}/$file
  fi
  printf '%s\n' "$file"
}

# nginx_option OPTION_PATTERN TEXT
nginx_option() {
  local option=" $1([^ ]+)"

  [[ $2 =~ $option ]] && printf '%s\n' "${BASH_REMATCH[1]}"
}

# nginx_includes FILE
nginx_includes() {
  nginx_directives "$1" | sed -n 's/^include //p'
}

# nginx_names FILE
nginx_names() {
  nginx_directives "$1" | awk '
    $1 ~ /^(server|proxy_pass|listen)$/ && $2 !~ /unix:|@/ {
      # Examples: master1:6443 and https://master1:6443/
      sub("^[a-z]+://", "", $2)
      sub("/.*", "", $2)
      # Without a port, proxy_pass usually has the name of an upstream.
      if (!sub(/:[0-9]+$/, "", $2) && $1 == "proxy_pass") next
      role = $1 == "listen" ? "listener" : "backend"
      if ($2 ~ /^[0-9.-]*[A-Za-z][A-Za-z0-9_.-]*$/) print role, $2
    }
  '
}

# nginx_directives FILE
# Prints each directive on a line of its own, with single spaces and without quotes.
nginx_directives() {
  sed 's/#.*//' "$1" | tr -d "\"'" | tr '\r\n' ' ' | tr ';{}' '\n' | awk 'NF { $1 = $1; print }'
}
