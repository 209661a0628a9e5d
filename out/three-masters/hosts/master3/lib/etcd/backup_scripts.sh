# shellcheck shell=bash
# The scripts with which an installer's timer takes snapshots of etcd.

# stage_backup_scripts DIRECTION
stage_backup_scripts() {
  local direction=$1
  local file

  while IFS= read -r file; do
    require_known_configs
    if [[ $direction == new ]]; then
      stage_config "$file" without_former_addresses
    else
      stage_config "$file" cat
    fi
  done < <(config_files etcd-backup)
}
