# shellcheck shell=bash
# The files from which this host configures its network at boot. Nothing here applies them.
#
# They go through these versions, and the host can boot with each:
#   original      as reviewed
#   both          both addresses, and the old gateway
#   new-gateway   both addresses, and the new gateway
#   new-only      the new address alone

readonly -a NETWORK_VERSIONS=(original both new-gateway new-only)
readonly -a NETWORK_KINDS=(netplan networkd networkmanager ifupdown)

# Prints "KIND FILE" for each of this host's reviewed network files.
network_files() {
  local kind file

  for kind in "${NETWORK_KINDS[@]}"; do
    while IFS= read -r file; do
      printf '%s %s\n' "$kind" "$file"
    done < <(config_files "$kind")
  done
}

# network_files_with ADDRESS
# Prints each file of a network manager that has the address, whether it was reviewed or not.
network_files_with() {
  local address=$1
  local file
  local -a places=(/etc/{netplan,network,NetworkManager,systemd/network} /etc/sysconfig/network*)

  while IFS= read -r file; do
    if ! is_backup_file "$file" && mentions "$(without_comments "$file")" "$address"; then
      printf '%s\n' "$file"
    fi
  done < <(grep -rsliE "$(address_pattern "$address")" "${places[@]}")
}

# network_version VERSION KIND ORIGINAL
# Prints that version of a file, with the name servers that this host has now.
network_version() {
  with_addresses_of_version "$@" | with_switched_name_servers "$2" -
}

# with_addresses_of_version VERSION KIND ORIGINAL
with_addresses_of_version() {
  local version=$1 kind=$2 original=$3
  local adds_new=1 drops_old=0 gateway=$NEW_GATEWAY source=$NEW

  if [[ $version == original ]]; then
    cat "$original"
    return
  fi
  if [[ $version == new-only ]]; then
    adds_new=0
    drops_old=1
  elif [[ $version == both || $NEW_GATEWAY == - ]]; then
    gateway=$OLD_GATEWAY
    source=$OLD
  fi
  if ((adds_new)) && originals_have_new_address; then
    adds_new=0
  fi
  edit_network_file "$kind" "$original" -v adds_new="$adds_new" -v drops_old="$drops_old" \
    -v gateway="$gateway" -v source="$source"
}

originals_have_new_address() {
  local kind file

  while read -r kind file; do
    # shellcheck disable=SC2046 # One setting per word.
    if contains_word new-address \
      $(edit_network_file "$kind" "$(original_of "$file")" -v summarize=1); then
      return 0
    fi
  done < <(network_files)
  return 1
}

# file_has_version VERSION KIND FILE
# A version can have the old or the new name servers.
file_has_version() {
  local version=$1 kind=$2 file=$3

  cmp -s <(with_all_new_name_servers "$kind" "$file") <(
    with_addresses_of_version "$version" "$kind" "$(original_of "$file")" |
      with_all_new_name_servers "$kind" -
  )
}

# file_has_reached forward|back VERSION KIND FILE
# Succeeds if the file has this version, or one that lies beyond it in this direction.
file_has_reached() {
  local direction=$1 wanted=$2 kind=$3 file=$4
  local side=back
  local version

  for version in "${NETWORK_VERSIONS[@]}"; do
    if [[ $version == "$wanted" || $side == "$direction" ]] &&
      file_has_version "$version" "$kind" "$file"; then
      return 0
    fi
    if [[ $version == "$wanted" ]]; then
      side=forward
    fi
  done
  return 1
}

# network_files_have_reached forward|back VERSION
network_files_have_reached() {
  local kind file

  while read -r kind file; do
    file_has_reached "$1" "$2" "$kind" "$file" || return 1
  done < <(network_files)
}

# save_network_files VERSION
# A phase that runs again does not undo the work of a later one.
save_network_files() {
  write_network_files forward "$1"
}

# restore_network_files VERSION
restore_network_files() {
  write_network_files back "$1"
}

# write_network_files forward|back VERSION
write_network_files() {
  local direction=$1 version=$2
  local kind file

  while read -r kind file; do
    if ! file_has_reached "$direction" "$version" "$kind" "$file"; then
      stage_config "$file" network_version "$version" "$kind"
    fi
  done < <(network_files)
  install_network_files
}

# Writes each file again in the version that it has, after the name servers have changed.
refresh_network_files() {
  local kind file version

  while read -r kind file; do
    for version in "${NETWORK_VERSIONS[@]}"; do
      if file_has_version "$version" "$kind" "$file"; then
        stage_config "$file" network_version "$version" "$kind"
        break
      fi
    done
  done < <(network_files)
  install_network_files
}

install_network_files() {
  local -a directories

  if ! has_staged_files; then
    return 0
  fi
  directories=("${staged_files[@]%/*}")

  remember network-manager outdated
  install_staged_files
  # Otherwise a power failure could bring back a version that the other nodes no longer expect.
  run sync "${directories[@]}"
  reload_connection_profiles
}

# ------------------------------------------------------------------------------------------ checks

# require_network_versions VERSION...
# Refuses unless these versions can be derived from the files, and their manager accepts them.
require_network_versions() {
  local version

  require_known_configs
  if ! network_files_are_understood; then
    hint 'Simplify the configuration, or set "host_network: manual" in the mapping.' \
      'Then collect and render again.'
    refuse 4
    return 0
  fi
  for version in "$@"; do
    if is_changing && ! network_version_is_valid "$version"; then
      hint 'Correct the file, or set "host_network: manual". Then collect and render again.'
      refuse 4
    fi
  done
}

network_files_are_understood() {
  local kind file obstacle
  local -a originals=()

  while read -r kind file; do
    originals+=("$kind" "$(original_of "$file")")
  done < <(network_files)
  obstacle=$(find_edit_obstacle ${originals[@]+"${originals[@]}"})

  if [[ -n $obstacle ]]; then
    problem network-not-editable "$obstacle"
    return 1
  elif [[ $OLD_INTERFACE != "$NEW_INTERFACE" ]]; then
    problem network-not-editable "$OLD is on $OLD_INTERFACE, but $NEW is for $NEW_INTERFACE"
    return 1
  fi
}

# network_version_is_valid VERSION
# Gives a copy of that version to the manager's own checker. systemd-networkd has none.
network_version_is_valid() {
  local version=$1
  local root=$STATE/network-check
  local kind file messages
  local status=0

  copy_network_version "$version" "$root"
  while read -r kind file; do
    if ! messages=$(check_network_copy "$kind" "$root" "$file" 2>&1 9>&-); then
      printf '%s\n' "$messages" >"$STATE/network-check.log"
      problem network-file-rejected "$kind rejects the version '$version' of $file." \
        "Its messages are in $STATE/network-check.log"
      status=1
      break
    fi
  done < <(network_files)
  rm -rf "$root"
  return "$status"
}

# copy_network_version VERSION ROOT
copy_network_version() {
  local version=$1 root=$2
  local kind file

  rm -rf "$root"
  # netplan merges all of its files, so it can only check them together.
  for file in /{lib,etc,run}/netplan/*.yaml; do
    if [[ -f $file ]]; then
      install -D -m 0600 "$file" "$root$file"
    fi
  done
  while read -r kind file; do
    install -D -m 0600 /dev/null "$root$file"
    network_version "$version" "$kind" "$(original_of "$file")" >"$root$file"
  done < <(network_files)
}

# check_network_copy KIND ROOT FILE
check_network_copy() {
  local kind=$1 root=$2 file=$3

  case $kind:$file in
    netplan:*) netplan generate --root-dir "$root" </dev/null ;;
    ifupdown:*) ifquery --interfaces "$root$file" --list </dev/null ;;
    networkmanager:*/sysconfig/*) bash -n "$root$file" ;;
    networkmanager:*)
      # nmcli has this option from version 1.40 on. It prints the profile with its secrets.
      if [[ $(nmcli --help 2>&1) == *--offline* ]]; then
        nmcli --offline connection modify connection.autoconnect yes <"$root$file" >/dev/null
      fi
      ;;
  esac
}
