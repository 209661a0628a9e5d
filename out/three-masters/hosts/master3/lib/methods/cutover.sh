# shellcheck shell=bash
# A cut-over: what a node needs before it boots in the new network, and after it has returned.

require_network_for_next_boot() {
  if this_node_stays; then
    return 0
  fi
  require_network_versions new-only
  require_writable_resolver_files
  find_stranded_routes
  refuse_blocking_references 'Change or remove it, then collect and render again.'
}

# The new name servers cannot be queried from the old network. The phase name-servers does that.
write_new_name_server_files() {
  write_name_server_files "$NAME_SERVER_PAIRS"
}

# require_address_at_next_boot OLD NEW
require_address_at_next_boot() {
  local old=$1 new=$2

  in_network_configuration "$old"
  refuse_blocking_references "Replace it with $new, and do not apply the configuration."
  if [[ -z $(network_files_with "$new") ]]; then
    problem address-not-persistent "no network configuration file contains $new"
    hint 'If DHCP or cloud-init gives the node this address at its next boot, add --confirm.'
    refuse_unless_confirmed
  fi
}

# refresh_pods_after_return NEW
# A node that boots in the old network starts its pods while its Node still has the new address.
refresh_pods_after_return() {
  local new=$1

  if this_node_stays; then
    return 0
  fi
  start_kubelet_after_interruption
  require 3 node_is_off "$new"
  if ! no_pod_reports "$new"; then
    remember pods-outdated yes
  fi
  if is_remembered pods-outdated; then
    refresh_node_address "$new"
    recover_pods "${SPEAKER_LABELS[@]}"
    forget pods-outdated
  fi
}
