# shellcheck shell=bash
# Makes a running systemd-networkd or NetworkManager read the files that this change has written.
#
# Until then it has the previous addresses in memory, and restores them when the link goes down and
# up. "netplan apply", "networkctl reload" and "nmcli device reapply" would remove VIPs and the
# routes of other programs, so they are not used. ifupdown has no daemon.

# reload_network_manager ADDRESS
# ADDRESS is the one that the host must keep.
reload_network_manager() {
  local address=$1

  if [[ $(remembered network-manager current) == current ]]; then
    return 0
  fi
  if ! is_managed_by_network_manager && ! is_managed_by_networkd; then
    return 0
  fi
  # A reload would undo pin_source_address.
  if [[ $(address_lines "$address") == *' secondary '* ]]; then
    warn_that_reload_is_due 'the network manager' "after a reload, $address would not be the source"
  elif is_managed_by_network_manager; then
    reapply_connection_profile
  else
    restart_networkd
  fi
  wait_for_stable 10 "$address is still on this host" address_is_usable "$address"
}

warn_that_reload_is_due() {
  note "WARNING: $1 still has the previous addresses in memory. It can restore them, such as" \
    "when the link goes down and up. Reboot this host soon. The reason: $2 [reload-due]"
}

generate_from_netplan() {
  if [[ -n $(config_files netplan) ]]; then
    # systemd-networkd does not run as root, and must be able to read the result.
    umask 022
    run netplan generate
    umask 077
  fi
}

# ---------------------------------------------------------------------------------- NetworkManager

readonly NETWORK_MANAGER=org.freedesktop.NetworkManager

is_managed_by_network_manager() {
  unit_is_active NetworkManager && [[ -n $(query network_manager_version "$NEW_INTERFACE") ]]
}

# This changes nothing on the link. It decides what the next activation of the profile does.
reload_connection_profiles() {
  if [[ -n $(config_files networkmanager) ]] && unit_is_active NetworkManager; then
    run nmcli connection reload
  fi
}

reapply_connection_profile() {
  if [[ $VERB == verify ]]; then
    warn_that_reload_is_due NetworkManager 'the profile has not been applied again'
    return 0
  fi
  generate_from_netplan
  run nmcli connection reload
  if reapply_would_break_ipv6; then
    warn_that_reload_is_due NetworkManager 'a reload would remove IPv6 VIPs and routes'
    return 0
  fi
  # shellcheck disable=SC2046 # One argument per word.
  if execute /dev/stdout $(reapply_command); then
    remember network-manager current
  else
    warn_that_reload_is_due NetworkManager "$problem_text"
  fi
}

# Prints the command that applies the saved profile.
# The flag 1 keeps the addresses and routes of other programs. Versions before 1.42 reject it.
reapply_command() {
  echo "busctl call $NETWORK_MANAGER $(device_object) $NETWORK_MANAGER.Device" \
    'Reapply a{sa{sv}}tu 0 0 1'
}

device_object() {
  nmcli -g GENERAL.DBUS-PATH device show "$NEW_INTERFACE" 2>/dev/null
}

# NetworkManager switches IPv6 off and on, even if only IPv4 settings have changed. Its own
# addresses and routes return, but that gap is accepted only if the change would not last otherwise.
reapply_would_break_ipv6() {
  if [[ $FAMILY == 4 ]] && is_profile_enforced; then
    [[ -n $(query foreign_ipv6_settings "$NEW_INTERFACE") ]]
  else
    [[ -n $(query ip -o address show dev "$NEW_INTERFACE" scope global to ::/0) ]]
  fi
}

is_profile_enforced() {
  unit_is_active NetworkManager &&
    version_enforces_profile "$(query network_manager_version "$NEW_INTERFACE")"
}

# -------------------------------------------------------------------------------- systemd-networkd

is_managed_by_networkd() {
  unit_is_active systemd-networkd && [[ -n $(networkd_property NETWORK_FILE) ]]
}

# networkd_property NAME
networkd_property() {
  local index

  index=$(query ip -o link show dev "$NEW_INTERFACE" | cut -d : -f 1)
  sed -n "s/^$1=//p" "/run/systemd/netif/links/$index" 2>/dev/null || true
}

# lacks_broadcast_address ADDRESS
# If the files have such an address, version 252 tries to add it again until it gives up the link.
lacks_broadcast_address() {
  local line

  line=$(address_lines "$1")
  [[ $line == *' inet '* && $line != *' brd '* && $line != */3[12]' '* ]]
}

# With KeepConfiguration=yes on every link that it manages, systemd-networkd removes nothing when
# it starts. The setting is in /run only for this one start.
restart_networkd() {
  local version name file
  local -a drop_ins=()

  version=$(networkctl --version | awk 'NR == 1 { print $2 + 0 }')
  if ((version < 243)); then
    warn_that_reload_is_due systemd-networkd "version $version cannot restart without removing VIPs"
    return 0
  elif lacks_broadcast_address "$OLD" || lacks_broadcast_address "$NEW"; then
    warn_that_reload_is_due systemd-networkd 'an address was added without "broadcast +"'
    return 0
  fi
  generate_from_netplan
  while IFS= read -r name; do
    drop_ins+=("/run/systemd/network/$name.d/zz-etcd-renumber.conf")
  done < <(sed -n 's#^NETWORK_FILE=.*/##p' /run/systemd/netif/links/* | tr -d '"' | sort -u)

  write_state_file "$STATE/keep-configuration.conf" $'[Network]\nKeepConfiguration=yes\n'
  for file in "${drop_ins[@]}"; do
    run install -D -m 0644 "$STATE/keep-configuration.conf" "$file"
  done
  run systemctl restart systemd-networkd
  run rm -f "${drop_ins[@]}"
  if is_changing && networkd_fails; then
    warn_that_reload_is_due systemd-networkd "it failed on $NEW_INTERFACE: see its journal"
  else
    remember network-manager current
  fi
}

# A link that waits for DHCP or for a router advertisement can stay "configuring" for longer.
networkd_fails() {
  for _ in {1..25}; do
    sleep 0.2
    case $(networkd_property ADMIN_STATE) in
      configured) return 1 ;;
      failed) return 0 ;;
    esac
  done
  return 1
}
