# shellcheck shell=bash
# The files that a recovery repairs. The original of each is kept in STATE/config/ for the undo.

# stage_former_servers KUBECONFIG...
stage_former_servers() {
  stage_servers_from "$(api_pairs new)" "$@"
}

# stage_former_kubelet_addresses FILE...
stage_former_kubelet_addresses() {
  local former

  former=$(former_addresses "$HOST")
  if [[ -n $former ]]; then
    stage_kubelet_files "$former" "$NEW" "$@"
  fi
}

install_staged_files_and_keep_originals() {
  local file

  for file in ${staged_files[@]+"${staged_files[@]}"}; do
    save_original "$file"
    record_own_version "$file" "$(checksum_of "$(staged_path "$file")")"
  done
  install_staged_files
}

# ----------------------------------------------------------- /etc/hosts, load balancers and the VIP

# repair_config_files VIP_PREFIX
# None of these files needs a restart of kubelet. The prefix "-" keeps that of the old VIP.
repair_config_files() {
  local prefix=$1
  local kind file

  if [[ $(remembered config-files reviewed) == repaired ]]; then
    # A load balancer may have started with the original of /etc/hosts again.
    if has_config /etc/hosts && ! hosts_file_is_repaired; then
      remember reloads "$(kinds_with_moving_names)"
    fi
    repair_hosts_file
    pending_reloads=$(remembered reloads '')
    reload_if_changed "${RELOADING_KINDS[@]}"
    return 0
  fi
  finish_interrupted_overwrite
  require_known_configs
  repair_hosts_file
  stage_backup_scripts new
  for kind in "${ENDPOINT_KINDS[@]}"; do
    while IFS= read -r file; do
      stage_config "$file" repaired_config "$kind" "$prefix"
    done < <(config_files "$kind")
  done
  install_and_load_config_files
  remember config-files repaired
}

repair_hosts_file() {
  local checksum

  if ! has_config /etc/hosts; then
    return 0
  fi
  if ! hosts_file_is_repaired; then
    stage_hosts_file new
    # The undo may put the original back only if that loses nobody's edit.
    checksum=$(renumbered_hosts_file "$(original_of /etc/hosts)" new | checksum_of -)
    record_own_version /etc/hosts "$checksum"
    install_staged_configs
  fi
  remember hosts-file-repaired yes
}

# If one node has the former address of another, a second edit would replace an address again.
hosts_file_is_repaired() {
  # cloud-init can put the original back at a boot.
  if cmp -s /etc/hosts "$(original_of /etc/hosts)"; then
    return 1
  fi
  is_remembered hosts-file-repaired || is_own_version /etc/hosts
}

restore_config_files() {
  local file

  finish_interrupted_overwrite
  remember config-files reviewed
  while IFS= read -r file; do
    stage_original "$file"
  done < <(config_files hosts etcd-backup "${ENDPOINT_KINDS[@]}")
  install_and_load_config_files
  forget hosts-file-repaired
}

install_and_load_config_files() {
  local kind

  pending_reloads=$(remembered reloads '')
  for kind in "${RELOADING_KINDS[@]}"; do
    if [[ -n $(staged_files_of "$kind") ]]; then
      pending_reloads+=" $kind "
    fi
  done
  pending_reloads+=$(kinds_with_moving_names)
  remember reloads "$pending_reloads"
  install_staged_configs
  for kind in "${RELOADING_KINDS[@]}"; do
    start_failed_service "$kind"
  done
  reload_if_changed "${RELOADING_KINDS[@]}"
}

# start_failed_service KIND
# A program that was to listen on a former address has not started at the boot.
start_failed_service() {
  local kind=$1
  local name

  if [[ $VERB == undo || $pending_reloads != *" $kind "* || -n $(main_processes_of "$kind") ]]; then
    return 0
  fi
  pending_reloads=${pending_reloads//" $kind "/}
  for name in $(process_names_of "$kind"); do
    if systemctl is-enabled -q "$name" 2>/dev/null; then
      run_and_ignore_failure systemctl reset-failed "$name.service"
      run systemctl restart "$name.service"
    fi
  done
  remember reloads "$pending_reloads"
}

# repaired_config KIND VIP_PREFIX FILE
repaired_config() {
  endpoint_hook "$1" repair "${@:2}"
}

# -------------------------------------------------------------------------------------------- undo

# Stages the original of every file that this recovery has written. In a cut-over, the files of
# the host's network have their own undo.
stage_originals() {
  local file
  local -a of_network

  mapfile -t of_network < <(config_files "${NETWORK_KINDS[@]}" resolver)
  while IFS= read -r file; do
    if ! contains_word "$file" ${of_network[@]+"${of_network[@]}"}; then
      stage_original "$file"
    fi
  done < <(cut -d ' ' -f 2- "$STATE/config-checksums" 2>/dev/null | awk '!seen[$0]++')
}

# stage_original FILE
stage_original() {
  local file=$1
  local original=$STATE/config$file

  if [[ ! -f $original ]] || cmp -s "$file" "$original"; then
    return 0
  fi
  if ! is_own_version "$file"; then
    problem file-changed "$file has been edited since this recovery wrote it"
    hint "Put the old addresses into it yourself. The original is $original. Then delete that" \
      'copy, and run the same command again.'
    refuse 4
    return 0
  fi
  stage_output "$file" cat "$original"
}

# A later run of the recovery must save the files as they are then.
retire_originals() {
  if [[ -d $STATE/config ]]; then
    run mv "$STATE/config" "$STATE/config.$(date +%s)"
  fi
}
