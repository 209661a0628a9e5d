# --- The network configuration ---
# Several managers can be installed. Only the files of the one that configures an interface count.

print_network_configuration() {
  local pod_device="^(kube-ipvs0|nodelocaldns|cni0|docker0|$PLUGIN_DEVICES)\$"
  local listing index interface kind

  listing=$(ip -o address show scope global) || return
  while read -r index interface; do
    if [[ -n $interface && ! $interface =~ $pod_device ]]; then
      print_interface_configuration "${index%:}" "$interface"
    fi
  done < <(awk '!seen[$2]++ { print $1, $2 }' <<<"$listing")

  for kind in netplan networkd networkmanager ifupdown; do
    print_edit_obstacles "$kind" "$listing"
  done
}

# print_edit_obstacles KIND ADDRESS_LISTING
# The mapping is not known yet. So this tries the runbook's editor on each address in the files,
# alone and with each default gateway.
print_edit_obstacles() {
  local kind=$1 listing=$2
  local file gateways reason
  local -a files=() arguments=()

  for file in "${!printed_files[@]}"; do
    if [[ ${printed_files[$file]} == "$kind" ]]; then
      files+=("$file")
      arguments+=("$kind" "$file")
    fi
  done
  ((${#files[@]} > 0)) || return 0
  gateways=$(list_routes | awk '$1 == "default" && $2 == "via" && !seen[$3]++ { print $3 }')

  # The editor reads these variables, which runbook.sh declares.
  NEW=- NEW_CIDR=-
  while read -r OLD_CIDR; do
    OLD=${OLD_CIDR%/*}
    grep -qiwE "$(address_pattern "$OLD")" "${files[@]}" || continue
    for OLD_GATEWAY in - $gateways; do
      reason=$(find_edit_obstacle "${arguments[@]}")
      if [[ -n $reason ]]; then
        print_fact not-editable "$OLD" "$OLD_GATEWAY" "${reason//[^[:print:]]/?}"
      fi
    done
  done < <(awk '$2 != "kube-ipvs0" { print $4 }' <<<"$listing")
}

# print_interface_configuration INDEX INTERFACE
print_interface_configuration() {
  local index=$1 interface=$2
  local file manager

  file=$(networkd_file "$index")
  file=${file:-$(networkmanager_file "$interface")}
  manager=$(manager_of "$interface" "$file")
  print_fact manager "$interface" "$manager"
  if [[ $manager == networkmanager || $file == */NetworkManager/*/netplan-* ]]; then
    optional print_enforced_profile "$interface"
  fi

  case $manager in
    netplan) print_manager_files netplan /etc/netplan/*.yaml ;;
    networkd) print_manager_files networkd "$file" "/etc/systemd/network/${file##*/}.d"/*.conf ;;
    networkmanager) print_networkmanager_files "$file" ;;
    ifupdown) print_ifupdown_files /etc/network/interfaces ;;
  esac
}

# manager_of INTERFACE FILE
# FILE is the file from which systemd-networkd or NetworkManager has configured the interface.
manager_of() {
  local interface=$1 file=$2

  if [[ $file == /run/*/10-netplan-* || $file == /run/*/netplan-* ]]; then
    printf 'netplan\n'
  elif [[ $file == /etc/systemd/network/* ]]; then
    printf 'networkd\n'
  elif [[ $file == /etc/NetworkManager/* || $file == /etc/sysconfig/network-scripts/* ]]; then
    printf 'networkmanager\n'
  elif grep -qs "^$interface=" /run/network/ifstate; then
    printf 'ifupdown\n'
  elif [[ -n $(pid_of wickedd) ]]; then
    printf 'wicked\n'
  elif [[ -f /etc/sysconfig/network-scripts/ifcfg-$interface ]]; then
    printf 'network-scripts\n'
  else
    printf 'unknown\n'
  fi
}

# networkd_file INTERFACE_INDEX
# This is the source of "Network File" in the output of networkctl, which needs D-Bus.
networkd_file() {
  local state=/run/systemd/netif/links/$1

  if [[ -f $state ]] && ! grep -qx ADMIN_STATE=unmanaged "$state"; then
    sed -n 's/^NETWORK_FILE=//p' "$state"
  fi
}

# networkmanager_file INTERFACE
networkmanager_file() {
  local interface=$1
  local device file
  local -a profiles=(nmcli --terse --escape no --fields 'DEVICE,FILENAME' connection show --active)

  if [[ -z $(pid_of NetworkManager) ]]; then
    return 0
  fi
  while IFS=: read -r device file; do
    if [[ $device == "$interface" ]]; then
      printf '%s\n' "$file"
    fi
  done < <(optional timeout 5 "${profiles[@]}")
}

# print_enforced_profile INTERFACE
print_enforced_profile() {
  local interface=$1
  local version advertised foreign

  version=$(network_manager_version "$interface") || return
  version_enforces_profile "$version" || return 0
  advertised=$(advertised_routes "$interface") || return
  foreign=$(foreign_ipv6_settings "$interface") || return
  if [[ -n $advertised ]]; then
    print_fact enforced-profile "$interface" "${foreign:+foreign-ipv6}"
  fi
}

# print_networkmanager_files PROFILE_FILE
print_networkmanager_files() {
  local file=$1

  print_manager_files networkmanager "$file"
  if [[ $file == */ifcfg-* ]]; then
    print_manager_files networkmanager "${file/ifcfg-/route-}" "${file/ifcfg-/route6-}" \
      /etc/sysconfig/network
  fi
}

# print_ifupdown_files FILE
print_ifupdown_files() {
  local path=$1
  local keyword pattern file
  # source-directory reads only such names. Example: eth0, but not eth0.bak
  local name_pattern='/[A-Za-z0-9_-]+$'

  if [[ ! -f $path ]] || is_printed "$path"; then
    return 0
  fi
  print_manager_files ifupdown "$path"
  while read -r keyword pattern || [[ -n $keyword ]]; do
    case $keyword in
      source) ;;
      source-directory) pattern+='/*' ;;
      *) continue ;;
    esac
    while IFS= read -r file; do
      if [[ $keyword == source || $file =~ $name_pattern ]]; then
        print_ifupdown_files "$file"
      fi
    done < <(matching_paths "${path%/*}" "$pattern")
  done <"$path"
}

# print_manager_files KIND FILE...
print_manager_files() {
  local kind=$1
  local file

  for file in "${@:2}"; do
    # A file outside /etc is generated or belongs to a package, so an edit would not last.
    if [[ ! -f $file || $(readlink -f "$file") != /etc/* ]] || is_printed "$file"; then
      continue
    fi
    print_file "$kind" "$file"
    print_provisioner "$file"
  done
}

# --- Name servers ---

# Prints those of the running host, and those that kubelet gives to new pods.
print_name_servers() {
  local file for_pods
  local -a files=(/etc/resolv.conf /run/systemd/resolve/resolv.conf)
  # NetworkManager's dnsmasq listens on such an address. Example: nameserver 127.0.1.1
  local stub_pattern='^nameserver[[:space:]]+127\.0\.[01]\.1$'

  for_pods=$(kubelet_setting resolv-conf resolvConf)
  if grep -qsE "$stub_pattern" /etc/resolv.conf; then
    files+=(/run/NetworkManager/no-stub-resolv.conf)
  fi
  for file in "${files[@]}" "$for_pods"; do
    if [[ -f $file ]]; then
      awk '$1 == "nameserver" && $2 ~ /^[0-9A-Fa-f.:]+$/ { print "name-server\t" $2 }' "$file"
    fi
  done | awk '!seen[$0]++' || return

  print_resolver_files /etc/resolv.conf "$for_pods" /etc/systemd/resolved.conf{,.d/*.conf} \
    /etc/resolvconf.conf /etc/resolvconf/resolv.conf.d/{head,base,tail}
}

# print_resolver_files FILE...
# A generated resolv.conf is left out, because its checksum can change at any time.
print_resolver_files() {
  local file

  for file in "$@"; do
    if [[ $file == /etc/resolv.conf ]] && grep -qsi '^#.*generated by' "$file"; then
      continue
    elif [[ -f $file && $(readlink -f "$file") == /etc/* ]]; then
      print_file resolver "$file"
      if [[ ! -w $file ]]; then
        print_fact read-only "$(readlink -f "$file")"
      fi
    fi
  done
}
