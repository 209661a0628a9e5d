# shellcheck shell=bash
# The checks of verify-cluster, for a cluster in which "recover" has found nothing to repair.
# That command sends this script to a control plane node, with a call of check_cluster at its end.
# It leaves nothing on the host.

# check_cluster MEMBER ADDRESS API_PORT API_CA [LEFT_OUT_NODE...]
# Prints lines of "fault ID TEXT" and "unavailable ID TEXT", and then "checked".
# shellcheck disable=SC2034,SC2154 # These variables belong to the library.
check_cluster() {
  etcd_member "$1" "$2" "$2"
  whole_cluster
  recovery
  this_member "$1"
  api_server "$3" "$4"
  VERB=check
  active_members=("$1")
  left_out_hosts=("${@:5}")

  # A fault counts only if it lasts.
  with_retries has_no_fault || true
  if [[ $faults_are_known == no ]] || ! with_retries read_workloads ||
    ! queries_have_succeeded; then
    printf '%s\n' "$problem_text" >&2
    return 1
  fi
  awk 'NF { print "fault", $0 }' <<<"$current_faults"
  awk '$2 < $3' <<<"$current_workloads" | describe_workloads | sed 's/^/unavailable /'
  echo checked
}

has_no_fault() {
  faults_are_known=no
  read_faults cluster || return 1
  faults_are_known=yes
  [[ -z $current_faults ]]
}
