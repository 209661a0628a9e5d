# shellcheck shell=bash
# How NetworkManager treats an interface. collect.sh contains this file too.

# network_manager_version INTERFACE
# Prints nothing if another program has configured the interface.
network_manager_version() {
  local state

  state=$(nmcli -g GENERAL.STATE device show "$1") || return
  if [[ $state == '100 (connected)' ]]; then
    nmcli -g VERSION general
  fi
}

# version_enforces_profile VERSION
# From 1.44 on, each internal update restores the addresses and routes that `ip` has removed.
version_enforces_profile() {
  # Example: 1.48.10-2.el9
  local version='^([0-9]+)\.([0-9]+)'

  [[ $1 =~ $version ]] && ((BASH_REMATCH[1] > 1 || BASH_REMATCH[2] >= 44))
}

# advertised_routes INTERFACE
# Prints the routes from router advertisements. Each advertisement causes such an update.
advertised_routes() {
  ip -6 -o route show table all dev "$1" proto ra
}

# foreign_ipv6_settings INTERFACE
# Prints the IPv6 addresses and routes that NetworkManager has not configured.
foreign_ipv6_settings() {
  local interface=$1

  ip -6 -o address show dev "$interface" scope global |
    awk '/ (nodad|deprecated) .*valid_lft forever/ || !/ (dynamic|noprefixroute) /' || return
  ip -6 -o route show table all dev "$interface" | awk '!/ proto (kernel|ra|dhcp|static) /'
}
