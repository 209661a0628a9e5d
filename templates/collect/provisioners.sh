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
  cloud_init_writes "$file" || return 0
  if cloud_init_waits_for_new_instance; then
    print_fact cloud-init new-instance "$path"
  else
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

# Succeeds if a boot with the same instance ID leaves the network's files alone.
# Many other data sources ask for an update at each boot. And if cloud-init finds no data source
# before the network is up, it writes a configuration too.
cloud_init_waits_for_new_instance() {
  local instance=/var/lib/cloud/instance
  local file
  # Example: DataSourceNoCloud: DataSourceNoCloud [seed=/dev/sr0]
  local local_source='^DataSource(NoCloud|ConfigDrive):'
  # Example for both: updates: {network: {when: [boot]}}
  local updates_key="^([^#]*[^#[:alnum:]_-])?updates[\"']? *:"
  local boot_event='^[^#]*[^#[:alnum:]_/-]boot(-legacy)?([^[:alnum:]_-]|$)'

  grep -qsE "$local_source" "$instance/datasource" || return 1
  # The files of the instance are the merged user data and vendor data.
  for file in /etc/cloud/cloud.cfg{,.d/*.cfg} "$instance"/*cloud-config.txt /proc/cmdline; do
    if grep -qsE "$updates_key" "$file" && grep -qE "$boot_event" "$file"; then
      return 1
    fi
  done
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
