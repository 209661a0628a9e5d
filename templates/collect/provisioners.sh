# --- Programs that write a host's files again: cloud-init and Vagrant ---

# print_provisioner NETWORK_FILE
print_provisioner() {
  local file=$1
  local path

  path=$(readlink -f "$file")
  path=${path//[^[:print:]]/?}
  if vagrant_writes "$file"; then
    print_fact vagrant "$path"
  fi
  if cloud_init_writes "$file"; then
    print_fact cloud-init network "$path"
  fi
}

# vagrant_writes NETWORK_FILE
vagrant_writes() {
  local file=$1

  if [[ ${file##*/} == *vagrant* ]] || grep -q '^#VAGRANT-BEGIN' "$file"; then
    return 0
  fi
  # Its keyfiles have no mark.
  [[ $file == *.nmconnection ]] && grep -qs '^vagrant:' /etc/passwd
}

# cloud_init_writes NETWORK_FILE
cloud_init_writes() {
  local file=$1
  # The comments that cloud-init puts into its files. Example: # Created by cloud-init on instance
  local header_pattern='^#.*(by cloud-init|provided by the datasource)'
  # Example: network: {config: disabled}
  local disabled_pattern="^[^#]*config[\"']?: *[\"']?disabled"

  if [[ ${file##*/} != *cloud-init* ]] && ! grep -qE "$header_pattern" "$file"; then
    return 1
  fi
  cloud_init_is_enabled &&
    [[ ! -e /var/lib/cloud/data/upgraded-network ]] &&
    ! grep -qsw network-config=disabled /proc/cmdline &&
    ! grep -qsE "$disabled_pattern" /etc/cloud/cloud.cfg /etc/cloud/cloud.cfg.d/*.cfg
}

cloud_init_is_enabled() {
  [[ -f /etc/cloud/cloud.cfg && ! -e /etc/cloud/cloud-init.disabled ]] &&
    command -v cloud-init >/dev/null &&
    ! grep -qsw cloud-init=disabled /proc/cmdline
}

# cloud-init's template for /etc/hosts has a comment that names the setting.
print_cloud_init_hosts() {
  if grep -qs '^#.*manage_etc_hosts' /etc/hosts && cloud_init_is_enabled; then
    print_fact cloud-init hosts /etc/hosts
  fi
}
