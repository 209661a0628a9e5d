# --- Configuration files that may contain secrets ---
# They stay on the host. The facts have the kind, path and checksum of each file that contains an
# address, and the lines with addresses.

# The kind of each file that has been printed, by its real path.
declare -A printed_files=()

# The words that are known not to be secrets. Every other word is replaced by "...".
readonly KEYWORDS=(
  # HAProxy and nginx
  'server|bind|check|backup|source|peer|listen|proxy_pass|proxy_bind|upstream|allow|deny'
  # keepalived and kube-vip
  'virtual_ipaddress|virtual_ipaddress_excluded|virtual_server|real_server'
  'router_id|dev|value|host|ip'
  # Network managers
  'address[0-9]*|addresses|gateway[0-9]*|nameservers|dns[0-9]*|dns-nameservers|ntp|routes?[0-9]*'
  'ipaddr[0-9]*|netmask[0-9]*|network|broadcast|destination|preferredsource|ipv6addr|ipv6_defaultgw'
  'to|via|from|src|default|up|down|post-up|pre-down|add|del'
  # Resolvers
  'nameserver|dns-nameserver|fallbackdns|name_servers'
)

print_configuration() {
  {
    record_failure network print_network_configuration
    record_failure name-servers print_name_servers
    print_endpoint_files
    print_keepalived_addresses
    print_file hosts /etc/hosts
    print_cloud_init_hosts
    print_backup_scripts
  } | limit_lines line 6000
}

# A timer of KubeKey 3 or 4 runs one of these, and it contains the addresses of members.
print_backup_scripts() {
  local name

  for name in etcd-backup.sh backup_etcd.sh; do
    print_file etcd-backup "/usr/local/bin/kube-scripts/$name" script
  done
}

# print_file KIND PATH [SYNTAX]
print_file() {
  local kind=$1 path=$2 syntax=${3:-$1}
  local lines line checksum

  if [[ ! -f $path ]] || is_printed "$path"; then
    return 0
  fi
  # An edit must replace the file itself, and not a link to it. /etc/hosts is known by its name.
  if [[ $kind != hosts ]]; then
    path=$(readlink -f "$path")
  fi
  printed_files[$path]=$kind

  if ! lines=$(lines_with_addresses "$syntax" <"$path") || ! checksum=$(sha256sum <"$path"); then
    not_checked "$kind" "Could not read $path."
  elif [[ -z $lines && -z $(names_in "$kind" "$path") ]]; then
    return 0
  elif ! is_usable_path "$path" "$kind"; then
    print_fact refused-file "$kind" "${path//[^[:print:]]/?}"
  else
    print_fact file "$kind" "$path" "${checksum%% *}"
    while IFS= read -r line && [[ -n $line ]]; do
      print_fact line "$path" "$line"
    done <<<"$lines"
  fi
}

# is_printed PATH
is_printed() {
  [[ -n ${printed_files[$(readlink -f "$1")]-} ]]
}

# is_usable_path PATH [KIND]
# A path cannot contain white space or control characters. The exception is the space in the name
# of a NetworkManager profile, such as "Wired connection 1.nmconnection".
is_usable_path() {
  local path=$1 kind=${2-}

  if [[ $kind == networkmanager && $path != *' ' ]]; then
    path=${path// /}
  fi
  [[ $path == /* && $path != *[^[:graph:]]* ]]
}

# matching_paths BASE_DIRECTORY PATTERN
matching_paths() {
  local base=$1 pattern=$2
  local IFS=''

  if [[ $pattern != /* ]]; then
    pattern=$base/$pattern
  fi
  # shellcheck disable=SC2086 # Wildcards are expanded. With an empty IFS, nothing is split.
  printf '%s\n' $pattern
}

# lines_with_addresses SYNTAX
# Prints the lines of stdin that contain an address, without comments and without possible secrets.
# For keepalived, it also prints the lines that identify a VRRP instance.
lines_with_addresses() {
  local syntax=$1
  local IFS='|'
  # shellcheck disable=SC2016 # These are awk variables.
  local program='
    BEGIN {
      ipv4 = "[0-9]+[.][0-9]+[.][0-9]+[.][0-9]+"
      # It has "::" or eight groups, which a MAC address and a time do not.
      group = "[0-9a-f]+:"
      ipv6 = "[0-9a-f:]*(::|" group group group group group group group ")[0-9a-f:.]*"
      # Examples: 192.0.2.1/24 and [2001:db8::1]:6443
      address = "[[]?(" ipv4 "|" ipv6 ")[]]?(:[0-9]+|/[0-9]+)?"
      opening = "[[{\"\047]*"
      closing = "[]}\"\047,;]*"
      # Examples: address1=192.0.2.10/24,192.0.2.1 and [192.0.2.10/24]
      addresses = "^((" keywords ")=)?" opening address "([,;]" address ")*" closing "$"
      # Examples: "server", "{via:" and "-"
      keyword = "^(-|=|" opening "((" keywords "):?)?" closing ")$"
      # The value after such a key is hidden even if it looks like an address. Example: auth_pass
      secret = "^" opening "([a-z0-9_.-]*[_.-])?(auth_pass|password|passwd|secret|token|psk|key)"
      # Example: the address in https://user:password@192.0.2.1:6443/path
      embedded = "[^0-9a-z_.-](" ipv4 "|[[]" ipv6 "[]])[^0-9a-z_.-]"
      host_name = "^[a-z0-9][a-z0-9_.-]*$"
      # Examples: "virtual_router_id 51" and "unicast_peer {"
      vrrp = "^(virtual_router_id|unicast_peer|unicast_src_ip|mcast_src_ip)[{]?$"
      comment = "(^|[ \t])#.*|^[ \t]*;.*"
      if (syntax == "hosts") comment = "#.*"
      if (syntax == "keepalived") comment = "(^|[ \t])[#!].*"
    }

    function keep(word) {
      if (word != "..." || last != "...") {
        line = line (line == "" ? "" : " ") word
      }
      last = word
    }

    function keep_embedded_addresses(word) {
      word = " " word " "
      keep("...")
      while (match(word, embedded)) {
        keep(substr(word, RSTART + 1, RLENGTH - 2))
        keep("...")
        is_wanted = 1
        word = substr(word, RSTART + RLENGTH - 1)
      }
    }

    {
      sub(/\r$/, "")
      sub(comment, "")
      line = last = ""
      is_wanted = is_secret = 0
      for (n = 1; n <= NF; n++) {
        word = tolower($n)
        if (is_secret) {
          is_secret = word == "="
          keep("...")
        } else if (word ~ addresses) {
          is_wanted = 1
          keep($n)
        } else if (syntax == "keepalived" && word ~ vrrp) {
          is_wanted = 1
          keep($n)
        } else if (last == "virtual_router_id" && word ~ /^[0-9]+$/) {
          keep($n)
        } else if (syntax == "hosts" ? word ~ host_name : word ~ keyword) {
          keep($n)
        } else if (word ~ (secret "([:=]|$)")) {
          is_secret = word ~ (secret "[:=]?$")
          keep("...")
        } else {
          keep_embedded_addresses(word)
        }
      }
      if (is_wanted) {
        print line
      }
    }'

  awk -v syntax="$syntax" -v keywords="${KEYWORDS[*]}" "$program"
}
