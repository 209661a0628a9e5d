# shellcheck shell=bash
# Keeps NetworkManager 1.44 and later from reverting a change that is not confirmed yet.
#
# The files must keep their version until the confirmation, so that a reboot reverts the change.
# NetworkManager therefore gets the next version over D-Bus, and has it only in memory. nmcli cannot
# do that: "device modify" removes VIPs, and "connection modify" writes a file.

# apply_unsaved_profile new-gateway|new-only
apply_unsaved_profile() {
  local version=$1

  if [[ $VERB == verify ]] || ! is_profile_enforced ||
    network_files_have_reached forward "$version"; then
    return 0
  fi
  if ! can_apply_unsaved_profile; then
    warn_that_reload_is_due NetworkManager 'a reload would remove VIPs or routes'
    return 0
  fi
  remember network-manager outdated
  generate_from_netplan
  run nmcli connection reload
  run reapply_profile_as "$version"
  wait_for_stable 10 "$NEW is still on this host" address_is_usable "$NEW"
}

# Prints the command with which a timer reverts apply_unsaved_profile, or nothing.
unsaved_profile_rollback() {
  if is_profile_enforced && can_apply_unsaved_profile; then
    reapply_command
  fi
}

# Refuses if the old address is certain to return, because the profile cannot be applied.
require_lasting_changes() {
  if ! is_profile_enforced || [[ -z $(query advertised_routes "$NEW_INTERFACE") ]]; then
    return 0
  fi
  if ! can_apply_unsaved_profile; then
    problem network-not-editable "NetworkManager would restore $OLD at each router advertisement," \
      "and a reload would remove addresses or routes that are in use on $NEW_INTERFACE"
    hint 'Set "host_network: manual" in the mapping, and render again.'
    refuse 4
  fi
}

can_apply_unsaved_profile() {
  ! reapply_would_break_ipv6 && ! another_address_precedes_new_one
}

# In a move inside one subnet, a reload would then undo pin_source_address. The old address does
# not count, because NetworkManager can have restored it a moment ago.
another_address_precedes_new_one() {
  local first

  first=$(address_lines "$NEW_CIDR" dev "$NEW_INTERFACE" |
    awk -v old="$OLD_CIDR" -v prefix="/${NEW_CIDR#*/}$" \
      '$4 != old && $4 ~ prefix && !printed++ { print $4 }')
  [[ -n $first && $first != "$NEW_CIDR" ]]
}

# ------------------------------------------------------------------------------------------- D-Bus
# SETTINGS are a profile without its secrets, as busctl prints and accepts it. Each list starts
# with its length. Example: 1 "ipv4" 2 "gateway" s "192.0.2.1" "method" s "manual"

# reapply_profile_as VERSION
reapply_profile_as() {
  local version=$1
  local profile settings word
  local -a words=()
  # Matches the first word, which can be a string with the escapes of C. Example: "B\303\274ro 1"
  local first_word='^ *("(([^"\\]|\\.)*)"|([^ ]+))(.*)'

  profile=$(nmcli -g DEVICE,DBUS-PATH connection show --active |
    awk -F : -v device="$NEW_INTERFACE" '$1 == device { print $2 }') || return
  settings=$(busctl call "$NETWORK_MANAGER" "$profile" "$NETWORK_MANAGER.Settings.Connection" \
    GetSettings) || return
  settings=$(settings_of_version "$version" "${settings#* }") || return

  while [[ $settings =~ $first_word ]]; do
    word=${BASH_REMATCH[2]}${BASH_REMATCH[4]}
    settings=${BASH_REMATCH[5]}
    # shellcheck disable=SC2059 # Only a format has all the escapes of C.
    words+=("$(printf -- "${word//%/%%}")")
  done
  busctl call -- "$NETWORK_MANAGER" "$(device_object)" "$NETWORK_MANAGER.Device" \
    Reapply 'a{sa{sv}}tu' "${words[@]}" 0 1
}

# settings_of_version VERSION SETTINGS
settings_of_version() {
  local version=$1 settings=$2

  # shellcheck disable=SC2016 # This is awk.
  awk -v version="$version" -v old="$OLD" -v new="$NEW" -v prefix="${NEW_CIDR#*/}" \
    -v old_gateway="$OLD_GATEWAY" -v new_gateway="$NEW_GATEWAY" '
    function entry(key, value) { return "\"" key "\" s \"" value "\"" }
    function pattern(key, value) {
      gsub(/[.]/, "[.]", value)
      return entry(key, value)
    }
    {
      gsub(pattern("gateway", old_gateway), entry("gateway", new_gateway))
      gsub(pattern("next-hop", old_gateway), entry("next-hop", new_gateway))
      gsub(pattern("src", old), entry("src", new))
      # The list keeps its length. NetworkManager ignores the repeated address.
      if (version == "new-only") {
        with_prefix = " \"prefix\" u "
        sub(pattern("address", old) with_prefix "[0-9]+", entry("address", new) with_prefix prefix)
      }
      # These deprecated keys have the same addresses as numbers, and would take precedence.
      removed = gsub(/ "(addresses|routes)" aau( [0-9]+)+/, "")
      if (!match($0, /"ipv4" [0-9]+/)) exit 1
      split(substr($0, RSTART, RLENGTH), heading, " ")
      sub(/"ipv4" [0-9]+/, heading[1] " " (heading[2] - removed))
      print
    }' <<<"$settings"
}
