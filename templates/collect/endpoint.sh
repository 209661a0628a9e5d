# --- Load balancers and VIPs ---
# A program counts if it runs, if its service is enabled, or if a static pod has its image.
# Its package alone does not count, because that brings a sample configuration.

print_endpoint_files() {
  local program

  for program in haproxy nginx keepalived; do
    print_program "$program"
  done
  print_lvscare
  print_kube_vip
}

# print_program PROGRAM
print_program() {
  local program=$1
  local file pids name
  local how=''

  while IFS= read -rd '' file; do
    how=static-pod
    print_with_includes "$program" "$file"
  done < <(static_pod_files "$program")

  pids=$(for name in $("${program}_process_names"); do pids_of "$name"; done)
  if [[ -z $how ]]; then
    while IFS= read -rd '' file; do
      how=service
      print_with_includes "$program" "$file"
    done < <(service_files "$program" "$pids")
  fi

  # An nginx in a container on the host network is usually an ingress controller.
  if [[ -z $how && -n $pids && $program != nginx ]]; then
    how=container
  fi
  if [[ -n $how ]]; then
    print_fact program "$program" "$how"
  fi
}

# main_file_name PROGRAM
main_file_name() {
  if [[ $1 == haproxy ]]; then
    printf 'haproxy.cfg\n'
  else
    printf '%s.conf\n' "$1"
  fi
}

# manifests_with_image PROGRAM
# This function and the next three print a NUL character after each path.
manifests_with_image() {
  # Example: image: ghcr.io/kube-vip/kube-vip:v0.8.0
  local image_pattern="^[ -]*image: *[^ ]*$1[^/ ]*( |\$)"

  grep -slZE "$image_pattern" "$(manifests_directory)"/*
}

# static_pod_files PROGRAM
# Prints the configuration files that the program's static pod mounts from the host.
static_pod_files() {
  local program=$1
  local manifest path
  # Examples: "path: /etc/haproxy/haproxy.cfg" and "- hostPath: {path: /etc/nginx}"
  local path_pattern="^[^#]*[ {]path: *[\"']?(/[^\"',}#]*[^\"',}# ]).*"

  while IFS= read -rd '' manifest; do
    while IFS= read -r path; do
      if [[ -d $path ]]; then
        path=${path%/}/$(main_file_name "$program")
      fi
      if [[ -f $path && $path == *"$program"* && ($path == *.conf || $path == *.cfg) ]]; then
        printf '%s\0' "$path"
      fi
    done < <(sed -nE "s|$path_pattern|\1|p" "$manifest")
  done < <(manifests_with_image "$program")
}

# service_files PROGRAM PIDS
# Prints the configuration files of the running program, or of its enabled service.
service_files() {
  local program=$1 pids=$2
  local default pid file

  default=/etc/$program/$(main_file_name "$program")
  if [[ -z $pids && -f $default ]] && systemctl -q is-enabled "$program" 2>/dev/null; then
    printf '%s\0' "$default"
  fi
  for pid in $pids; do
    while IFS= read -rd '' file; do
      # In a container, the same path can be another file. The default file may be mounted there.
      if [[ /proc/$pid/root$file -ef $file ]]; then
        printf '%s\0' "$file"
      elif [[ /proc/$pid/root$file -ef $default ]]; then
        printf '%s\0' "$default"
      fi
    done < <(files_of_process "$program" "$pid")
  done
}

# files_of_process PROGRAM PID
files_of_process() {
  local program=$1 pid=$2
  local file

  while IFS= read -r file; do
    if [[ $file != /* ]]; then
      file=$(readlink "/proc/$pid/cwd")/$file
    fi
    printf '%s\0' "$file" | tr -s /
  done < <("${program}_main_files" "$pid")
}

# print_with_includes PROGRAM PATH [BASE_DIRECTORY]
print_with_includes() {
  local program=$1 path=$2 base=${3:-${2%/*}}
  local pattern file

  # HAProxy also accepts a directory.
  if [[ -d $path && $program == haproxy ]]; then
    for file in "$path"/*.cfg; do
      print_with_includes haproxy "$file"
    done
    return 0
  fi
  if [[ ! -f $path ]] || is_printed "$path"; then
    return 0
  fi
  print_file "$program" "$path"
  print_obstacles "$program" "$path"

  # keepalived resolves a relative path from the including file, and nginx from its main file.
  if [[ $program == keepalived ]]; then
    base=${path%/*}
    print_keepalived_scripts "$path"
  fi
  while IFS= read -r pattern; do
    while IFS= read -r file; do
      print_with_includes "$program" "$file" "$base"
    done < <(matching_paths "$base" "$pattern")
  done < <("${program}_includes" "$path")
}

# print_obstacles PROGRAM FILE
# With these facts, "etcd-renumber plan" refuses the same files as the runbook.
print_obstacles() {
  local program=$1
  local file condition reason text

  file=$(readlink -f "$2")
  is_usable_path "$file" || return 0
  while IFS=$'\t' read -r condition reason text; do
    text=$(only_addresses <<<"$text")
    if [[ $condition == always || -n $text ]]; then
      print_fact obstacle "$file" "$condition" "$reason" "$text"
    fi
  done < <("${program//-/_}_obstacles" "$file")
}

# Prints the words of stdin that are addresses and cannot be secrets, on one line.
only_addresses() {
  lines_with_addresses script | tr ' ' '\n' | awk '/[.:][0-9a-fA-F]/ && !seen[$0]++' | paste -sd ' '
}

# print_keepalived_scripts CONFIGURATION_FILE
# A health check may connect to the VIP.
print_keepalived_scripts() {
  local file
  # Examples: script "/etc/keepalived/check.sh" and notify_master "/bin/sh /etc/keepalived/up.sh"
  local command_pattern='^[^#!]*\<(script|notify[a-z_]*)[[:space:]]+'

  while IFS= read -r file; do
    if [[ $file == /* && -f $file ]] && grep -qI . "$file"; then
      print_file keepalived "$file" script
    fi
  done < <(sed -nE "s/$command_pattern//p" "$1" | tr -s "\"' \t" '\n')
}

# Prints the VIPs in the files that keepalived uses, and in all other files in its directory.
print_keepalived_addresses() {
  local file

  {
    if [[ -d /etc/keepalived ]]; then
      find /etc/keepalived -name '*.conf' -exec readlink -fz {} +
    fi
    for file in "${!printed_files[@]}"; do
      if [[ ${printed_files[$file]} == keepalived ]]; then
        printf '%s\0' "$file"
      fi
    done
  } | sort -zu | while IFS= read -rd '' file; do
    if is_usable_path "$file"; then
      print_virtual_addresses "$file"
    fi
  done
}

# print_virtual_addresses FILE...
# Prints only the addresses from keepalived's configuration, because it also contains a password.
print_virtual_addresses() {
  # shellcheck disable=SC2016 # These are awk variables.
  local program='
    BEGIN {
      # Example: ! a comment
      comment = "[#!].*"
      # Example: virtual_ipaddress_excluded
      block_start = ".*virtual_ipaddress[^{]*"
      # The braces around the addresses. Example: { 192.0.2.1 }
      opening_brace = "[{]"
      block_end = "[}].*"
      # Examples: 192.0.2.1/24 and 2001:db8::1
      address = "^[0-9A-Fa-f.:/]+$"
    }
    {
      sub(comment, "")
      if (sub(block_start, "")) {
        in_block = 1
      }
      block_ends = sub(block_end, "")
      sub(opening_brace, "")
      if (in_block && $1 ~ address) {
        print "virtual\t" $1 "\t" FILENAME
      }
      if (block_ends) {
        in_block = 0
      }
    }'

  awk "$program" "$@"
}

print_lvscare() {
  local manifest

  while IFS= read -rd '' manifest; do
    print_fact program lvscare static-pod
    print_file lvscare "$manifest"
    if ! type -P ipvsadm >/dev/null; then
      print_fact program-limit lvscare needs-ipvsadm
    fi
  done < <(manifests_with_image lvscare)
}

print_kube_vip() {
  local manifest
  # shellcheck disable=SC2016 # These are awk variables.
  local program='
    # Example: "- name: address", and on the next line "value: 192.0.2.1,2001:db8::1"
    { gsub(/["\047{},]/, " ") }
    /name: / { is_address = /name: +(vip_)?address( |$)/ }
    is_address && sub(/.*value: /, "") {
      for (n = 1; n <= NF; n++) {
        if ($n ~ /^[0-9A-Fa-f.:]+$/) print "kube-vip\t" $n "\t" FILENAME
      }
    }'

  while IFS= read -rd '' manifest; do
    manifest=$(readlink -f "$manifest")
    print_fact program kube-vip static-pod
    print_file kube-vip "$manifest"
    print_obstacles kube-vip "$manifest"
    if is_usable_path "$manifest"; then
      awk "$program" "$manifest"
    fi
  done < <(manifests_with_image kube-vip)
}
