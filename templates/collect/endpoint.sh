# --- Load balancers and VIPs ---
# A program counts if it runs, if its service is enabled, or if a static pod has its image.
# Its package alone does not count, because that brings a sample configuration.

# "PID PATH" of each file that has been read, because includes can form a cycle.
declare -A visited_files=()

print_endpoint_files() {
  local program

  for program in haproxy nginx keepalived; do
    print_program "$program"
  done
  print_lvscare
  print_kube_vip
  print_other_programs
  print_endpoint_names
}

# print_program PROGRAM
print_program() {
  local program=$1
  local file pids pid
  local has_static_pod=no

  while IFS= read -rd '' file; do
    has_static_pod=yes
    print_fact program "$program" static-pod
    print_with_includes "$program" '' "$file"
  done < <(static_pod_files "$program")

  # shellcheck disable=SC2046 # One name per word.
  pids=$(main_processes $("${program}_process_names"))
  for pid in $pids; do
    if [[ $has_static_pod == no ]] || ! is_in_pod "$pid"; then
      print_process "$program" "$pid"
    fi
    if ! is_in_pod_of_api "$pid" && ! has_own_network "$pid"; then
      print_limits "$program" "$pid"
    fi
  done
  if [[ $has_static_pod == no ]]; then
    print_stopped_program "$program" "$pids"
  fi
}

# print_process PROGRAM PID
print_process() {
  local program=$1 pid=$2
  local file

  while IFS= read -rd '' file; do
    if ! has_own_root "$pid"; then
      print_fact program "$program" service
    elif ! is_in_pod_of_api "$pid" && ! has_own_network "$pid"; then
      print_fact program "$program" in-container
    fi
    print_with_includes "$program" "$pid" "$file"
    # An absolute link in a container cannot be followed from here.
    if [[ ! -e /proc/$pid/root$file ]] && ! has_own_network "$pid"; then
      print_unknown_process "$program" "$pid"
    fi
  done < <(files_of_process "$program" "$pid")
}

# print_stopped_program PROGRAM RUNNING_PIDS
# A program that was to listen on a former address has not started.
print_stopped_program() {
  local program=$1 pids=$2
  local pid file
  local runs_on_host=no runs_in_static_pod=no

  for pid in $pids; do
    if ! has_own_root "$pid"; then
      runs_on_host=yes
    elif is_in_pod "$pid" && ! is_in_pod_of_api "$pid"; then
      runs_in_static_pod=yes
    fi
  done
  while [[ $runs_on_host == no ]] && IFS= read -rd '' file; do
    print_fact program "$program" service
    print_with_includes "$program" '' "$file"
  done < <(enabled_service_files "$program")
  while [[ $runs_in_static_pod == no ]] && IFS= read -rd '' file; do
    if is_usable_path "$file" && grep -q 'hostNetwork.*true' "$file"; then
      print_fact unknown-endpoint "$program" "$file" unread "$(only_addresses <"$file")"
    fi
  done < <(manifests_with_image "$program")
}

# The runbook can edit the first two only as static pods, and Envoy not at all.
print_other_programs() {
  local program pid

  for program in kube-vip lvscare envoy; do
    for pid in $(main_processes "$program"); do
      if [[ " ${printed_files[*]-} " != *" $program "* ]] && ! has_own_network "$pid"; then
        print_unknown_process "$program" "$pid"
      fi
    done
  done
}

# print_unknown_process PROGRAM PID [FILE]
# Reports a file that the runbook cannot edit, or that no file was found.
print_unknown_process() {
  local program=$1 pid=$2 file=${3-}
  local place manifest addresses
  local state=unread

  # Such a pod, usually an ingress controller, is configured by API objects, which are searched.
  if [[ $program != keepalived ]] && is_in_pod_of_api "$pid"; then
    return 0
  fi
  place=$(describe_process "$pid")
  if is_in_pod "$pid" && IFS= read -rd '' manifest < <(manifests_with_image "$program"); then
    place=${manifest//[^[:print:]]/?}
  fi
  if [[ -n $file ]]; then
    state='read'
    addresses=$(names_in "$program" "$file" | with_addresses | cat - "$file" | only_addresses)
  else
    # A process that was started from a login has the host's address in SSH_CONNECTION.
    addresses=$(grep -shzviE '^(ssh_|no_proxy)' "/proc/$pid"/{cmdline,environ} |
      tr '\0' '\n' | only_addresses)
  fi
  print_fact unknown-endpoint "$program" "$place" "$state" "$addresses"
}

# print_limits PROGRAM PID
print_limits() {
  local program=$1 pid=$2

  if [[ $program == haproxy ]] && ! haproxy_can_reload "$pid"; then
    print_fact program-limit "$program" cannot-reload
  elif [[ $program == keepalived ]] && ! keepalived_can_check "$pid"; then
    print_fact program-limit "$program" cannot-check
  fi
  if has_own_root "$pid" && has_own_hosts_entry "$program" "$pid"; then
    print_fact program-limit "$program" own-hosts-file
  fi
}

# has_own_hosts_entry PROGRAM PID
# Succeeds if the container has an entry for a backend that cannot follow that of the host.
has_own_hosts_entry() {
  local program=$1 copy=/proc/$2/root/etc/hosts
  local names entries

  names=$(names_of "$program" | cut -f 2 | grep -vx localhost) || return 1
  entries=$(grep -siwF -e "$names" "$copy") || return 1
  [[ ! -w $copy || $entries != "$(grep -siwF -e "$names" /etc/hosts)" ]]
}

print_endpoint_names() {
  names_of haproxy nginx | with_addresses | sed $'s/^/endpoint-name\t/'
}

# names_of PROGRAM...
names_of() {
  local file

  for file in "${!printed_files[@]}"; do
    if [[ " $* " == *" ${printed_files[$file]} "* ]] && is_usable_path "$file"; then
      names_in "${printed_files[$file]}" "$file"
    fi
  done
}

# names_in KIND FILE
# Prints "ROLE NAME FILE" for each host name in the file of a load balancer.
names_in() {
  local kind=$1 file=$2
  local role name

  if [[ $kind == haproxy || $kind == nginx ]]; then
    "${kind}_names" "$file" | sort -u | while read -r role name; do
      print_fact "$role" "$name" "$file"
    done
  fi
}

# Adds the addresses of each name to such lines. The queries run at the same time, because the name
# server may be unreachable. Any name after the first 200 counts as not resolved.
with_addresses() {
  local role name file
  local count=0

  while IFS=$'\t' read -r role name file; do
    if [[ $name == [-$]* ]] || ((++count > 200)); then
      print_fact "$role" "$name" "$file" ''
    else
      print_fact "$role" "$name" "$file" "$(resolve "$name")" &
    fi
  done | sort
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

# enabled_service_files PROGRAM
enabled_service_files() {
  local name file

  for name in $("${1}_process_names"); do
    for file in "/etc/$name"/{,conf/}"$(main_file_name "$name")"; do
      if [[ -f $file ]] && systemctl -q is-enabled "$name" 2>/dev/null; then
        printf '%s\0' "$file"
      fi
    done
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

# print_with_includes PROGRAM PID PATH [BASE_DIRECTORY]
# The paths are as that process sees them. With an empty PID, they are those of the host.
print_with_includes() {
  local program=$1 pid=$2 path=$3 base=${4:-${3%/*}}
  local root=${pid:+/proc/$pid/root}
  local pattern file

  # HAProxy also accepts a directory.
  if [[ -d $root$path && $program == haproxy ]]; then
    for file in "$root$path"/*.cfg; do
      print_with_includes haproxy "$pid" "${file#"$root"}"
    done
    return 0
  fi
  file="$pid $(readlink -m "$path")"
  if [[ ! -f $root$path || -n ${visited_files[$file]-} ]]; then
    return 0
  fi
  visited_files[$file]=yes
  if [[ -z $pid ]]; then
    print_program_file "$program" "$path"
  elif ! has_own_network "$pid" && file=$(host_file_of "$pid" "$path"); then
    print_program_file "$program" "$file"
  else
    print_unknown_process "$program" "$pid" "$root$path"
  fi

  # keepalived resolves a relative path from the including file, and nginx from its main file.
  if [[ $program == keepalived ]]; then
    base=${path%/*}
  fi
  while IFS= read -r pattern; do
    if [[ $pattern == /* ]]; then
      pattern=$root$pattern
    fi
    while IFS= read -r file; do
      print_with_includes "$program" "$pid" "${file#"$root"}" "$base"
    done < <(matching_paths "$root$base" "$pattern")
  done < <("${program}_includes" "$root$path")
}

# print_program_file PROGRAM FILE
print_program_file() {
  local program=$1 file=$2

  if is_printed "$file"; then
    return 0
  fi
  print_file "$program" "$file"
  print_obstacles "$program" "$file"
  if [[ $program == keepalived ]]; then
    print_keepalived_scripts "$file"
  fi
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
