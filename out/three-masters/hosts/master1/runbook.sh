#!/usr/bin/env bash
# Runbook for master1 (192.168.100.10 -> 192.168.110.10), cluster three-masters, change CHG-1042
#
# Usage:  bash runbook.sh [status]        show the state and the next step
#         bash runbook.sh plan [PHASE]    print the commands of a phase without running them
#         bash runbook.sh apply PHASE     run a phase; after an interruption, run it again
#         bash runbook.sh verify [PHASE]  check that a phase is complete
#         bash runbook.sh undo PHASE      roll back a phase
#         bash runbook.sh phases          list the phases
#         --without NAME    leave out a member that is permanently lost
#         --accept-outage   stop this etcd even if --without leaves no majority meanwhile
#         --confirm         confirm a manual step that cannot be checked
# Exit:   0 done. 1 a command failed. 2 wrong usage. 3 not ready; nothing was changed.
#         4 the host or a file is not as reviewed. 5 changes were made, then a check failed.
set -o errexit -o nounset -o pipefail
export LC_ALL=C

# The functions are in lib/, which is the same in every change of this release.
CDPATH='' cd -- "$(dirname -- "${BASH_SOURCE[0]}")"
readonly LIBRARY_SHA256=d1b18162cbc4587f936032cf7d81b1947f41ef3546264d510ab94615adbdeddf
if [[ $(sha256sum lib/*.sh lib/*/*.sh | sha256sum) != "$LIBRARY_SHA256  -" ]]; then
  echo 'runbook.sh: a file in lib/ is missing or altered [library-changed]' >&2
  exit 4
fi
# shellcheck source=/dev/null
source lib/all.sh

this_change three-masters CHG-1042 f8e5a6509204
etcd_member master1 192.168.100.10 192.168.110.10
etcd_member master2 192.168.100.11 192.168.110.11
etcd_member master3 192.168.100.12 192.168.110.12
this_member master1
etcd_ports 2379 2380
etcd_data /var/lib/etcd
etcd_peer_tls /etc/kubernetes/pki/etcd/peer.crt /etc/kubernetes/pki/etcd/peer.key \
  /etc/kubernetes/pki/etcd/ca.crt
etcd_ca_fingerprint 6B31C47FFA5D6A1C7F895A1F1B5C7F65368E256D65491000021357A5D03BF56A
api_server 6443 /etc/kubernetes/pki/ca.crt
host_certificate /etc/kubernetes/pki/apiserver.crt
host_certificate /etc/kubernetes/pki/etcd/server.crt
host_certificate /etc/kubernetes/pki/etcd/peer.crt
host_steps 1:preflight 4:prepare 7:add 10:check-balancers 11:move 12:check-references 13:remove \
  14:release 15:check-network 26:finish

# ------------------------------------------------------------------------------------------- phases

# Step 1. Checks this host and the cluster, and lists references to the old addresses. Changes
# nothing.
preflight() {
  show_member_status
  require_ready
  require_address_unused 192.168.110.10
}

require_ready() {
  require_programs
  require_program_options
  require_reviewed_host
  require_etcdctl
  require_tls_to_own_servers
  require_space_for_backups master1 master2 master3
  require_all_members_healthy
}

require_reviewed_host() {
  require_reviewed_files
  require_etcd_data
  require_standard_static_pod_directory
  require_independent_kubeconfigs
}

# Step 4. Backs up the manifests and certificates, and adds 192.168.110.10 to the certificates.
# Nothing restarts.
prepare() {
  require_ready
  save_etcdctl
  back_up_manifests_and_certificates
  save_snapshot_on_first_of master1 master2 master3
  save_member_list
  stage_certificate_with_ip /etc/kubernetes/pki/apiserver.crt 192.168.110.10
  stage_certificate_with_ip /etc/kubernetes/pki/etcd/server.crt 192.168.110.10
  stage_certificate_with_ip /etc/kubernetes/pki/etcd/peer.crt 192.168.110.10
  install_staged_certificates
  wait_for_served_certificate 192.168.110.10
  wait_for_healthy_members
}

undo_prepare() {
  require_not_moved
  require_no_traffic_from 192.168.110.10
  stage_certificates_from_before_prepare
  install_staged_files
  remove_routes_from 192.168.100.10
  wait_for_healthy_members
  retire_backup
}

# Step 10. Checks this manual step: Add all new addresses to the API's load balancers and DNS names,
# beside the old ones. An external load balancer needs `--confirm`.
check_balancers() {
  require_endpoint_leads_to_new_addresses 6443
  require_external_balancers_confirmed
}

# Step 11. Restarts etcd, the Kubernetes control plane and kubelet on 192.168.110.10. On this host,
# the outage normally lasts less than 30 s.
move() {
  require_reviewed_host
  require_backup
  require_certificates_for 192.168.110.10
  require_address 192.168.110.10
  require_lasting_tool etcdctl
  require_other_members_healthy
  require_other_api_servers_ready
  require_quorum_without_this_host

  route_traffic_from 192.168.100.10 192.168.110.10
  keep_secondary_address 192.168.110.10

  # New files are written beside the old ones while everything runs. A full disk stops nothing.
  stage_kubeconfigs 192.168.100.10 192.168.110.10 \
    /etc/kubernetes/{admin,super-admin,controller-manager,scheduler,kubelet}.conf
  stage_kubelet_files 192.168.100.10 192.168.110.10 \
    /var/lib/kubelet/{kubeadm-flags.env,config.yaml} /etc/default/kubelet
  stage_copy manifests/kube-apiserver.yaml /etc/kubernetes/manifests/kube-apiserver.yaml
  stage_copy manifests/etcd.yaml /etc/kubernetes/manifests/etcd.yaml

  if restart_is_needed 192.168.100.10 192.168.110.10; then
    test_kubelet_restart
    # Peers connect only to the registered address, so it must change before etcd restarts.
    register_peer_address 192.168.110.10
    test_inbound_connections 192.168.100.10 192.168.110.10
    stop_kubelet
    stop_kubernetes_components 192.168.100.10
    abandon_move_unless_others_are_healthy 192.168.100.10 192.168.110.10
    stop_etcd
    install_staged_files
    start_control_plane
  fi

  wait_for_etcd 192.168.110.10
  # If the cluster had no quorum in an interrupted run, the address is registered only now.
  register_peer_address 192.168.110.10
  wait_for_kubernetes 192.168.110.10 192.168.100.10
  remove_routes_from 192.168.100.10
  discard_staged_files
}

# Moves back: restores the manifests that prepare has saved, and reverses the other edits.
undo_move() {
  require_reviewed_host
  require_backup
  require_saved_manifest_for 192.168.100.10
  require_certificates_for 192.168.100.10
  require_address 192.168.100.10
  require_quorum_without_this_host

  # The new address may be the fault, so the other hosts are checked from the old one.
  route_back_and_require_others_healthy 192.168.110.10 192.168.100.10
  keep_secondary_address 192.168.100.10
  stage_kubeconfigs 192.168.110.10 192.168.100.10 \
    /etc/kubernetes/{admin,super-admin,controller-manager,scheduler,kubelet}.conf
  stage_kubelet_files 192.168.110.10 192.168.100.10 \
    /var/lib/kubelet/{kubeadm-flags.env,config.yaml} /etc/default/kubelet
  stage_backup /etc/kubernetes/manifests/kube-apiserver.yaml
  stage_backup /etc/kubernetes/manifests/etcd.yaml

  if restart_is_needed 192.168.110.10 192.168.100.10; then
    test_kubelet_restart
    register_peer_address 192.168.100.10
    stop_kubelet
    stop_kubernetes_components 192.168.110.10
    abandon_move_unless_others_are_healthy 192.168.110.10 192.168.100.10
    stop_etcd
    install_staged_files
    start_control_plane
  fi

  wait_for_etcd 192.168.100.10
  register_peer_address 192.168.100.10
  wait_for_kubernetes 192.168.100.10 192.168.110.10
  remove_routes_from 192.168.110.10
  discard_staged_files
}

# Step 12. Checks this manual step: Replace 192.168.100.10 with 192.168.110.10 wherever it is still
# used: kubeadm's ConfigMaps, load balancers, DNS, kubeconfigs, routes.
check_references() {
  require_endpoint_leads_to_new_addresses 6443
  require_configmaps_without 192.168.100.10
  require_kube_proxy_follows_hosts_file
  require_default_route_without_old_address
  show_references 192.168.100.10
}

# Step 14. Closes connections that still use 192.168.100.10, may restart kubelet, and checks the
# cluster again.
release() {
  require_address_removed 192.168.100.10
  require_etcd_on 192.168.110.10
  remove_reconnect_address
  close_connections_from 192.168.100.10
  refresh_node_address 192.168.100.10
  wait_for_kubernetes 192.168.110.10 192.168.100.10
}

# Step 15. Checks this manual step: Restart the network plugin's pod on master1 at once. Until then,
# other nodes cannot reach its pods.
check_network() {
  require_node_ports_have_left 192.168.100.10
  require_network_plugin_has_left 192.168.100.10
  require_no_node_cut_off
}

# Step 26. Removes the temporary routes and prints a summary for the ticket. If it prints KEPT for a
# route, make that route permanent.
finish() {
  require_all_members_moved
  require_address_removed 192.168.100.10
  remove_unneeded_routes_from 192.168.110.10
  switch_reconnect_off
  wait_for_healthy_members
  show_ticket
}

# ------------------------------------------------------------------------------------ end of phases

main "$@"
