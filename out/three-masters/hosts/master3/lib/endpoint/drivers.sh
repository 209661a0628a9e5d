# shellcheck shell=bash
# The load balancers and VIP managers. Each has one file here, with hooks named KIND_HOOK.
#
# Every driver has:
#   process_names               Prints the names of its processes and services.
#   obstacles FILE              Prints "CONDITION REASON TEXT" with tabs; see obstacles_in.
#   repair VIP_PREFIX FILE      Prints the file as a recovery writes it.
# A program that reloads its files also has:
#   main_files PID              Prints the files that this process was started with.
#   includes FILE               Prints the patterns of the files that this one includes.
#   names FILE                  Prints "backend NAME" or "listener NAME" for each host name.
#   can_check PID               Succeeds if this version can check a file without loading it.
#   check_options PID WORD...   Prints the options with which that command line only checks.
#   runs_despite STATUS         Succeeds if this exit status of the check is only a warning.
#   require_reloadable PID
#   reload PID
# A load balancer also has:
#   open_rules                  Prints the awk rules that add a new address beside an old one.
#
# runbook.sh calls the other hooks by their full names. Those that collect.sh needs too are in
# KIND_reader.sh.

readonly -a BALANCER_KINDS=(haproxy nginx lvscare)
readonly -a VIP_KINDS=(keepalived kube-vip)
readonly -a RELOADING_KINDS=(haproxy nginx keepalived)
readonly -a KINDS_WITH_KUBECONFIG=(kube-vip)
readonly -a ENDPOINT_KINDS=("${BALANCER_KINDS[@]}" "${VIP_KINDS[@]}")

# endpoint_hook KIND HOOK [ARGUMENT...]
endpoint_hook() {
  "${1//-/_}_$2" "${@:3}"
}

# process_names_of KIND...
process_names_of() {
  local kind

  for kind in "$@"; do
    endpoint_hook "$kind" process_names
  done
}

# processes_of KIND...
processes_of() {
  # shellcheck disable=SC2046 # One name per word.
  pids_of $(process_names_of "$@")
}

# obstacles_in KIND FILE
# Prints why this change cannot rewrite the file. The hook does not know the mapping, so that
# collect.sh can run it too. Its TEXT may be secret, and its CONDITION is one of these:
#   always
#   moves    TEXT has an address that moves.
#   vip      TEXT has the API's old address.
obstacles_in() {
  # shellcheck disable=SC2016 # This is awk.
  endpoint_hook "$1" obstacles "$2" | awk_with_moves -v bare_ports=1 -v FS='\t' '
    function has_vip(  n) {
      for (n = 1; n <= hit_count; n++) if (hit[n] == new_vip) return 1
      return 0
    }
    $1 == "always" || (moves($0) && ($1 == "moves" || has_vip())) { print $2 }
  ' -
}

# awk_with_moves [-v NAME=VALUE]... PROGRAM FILE
awk_with_moves() {
  awk_with_addresses "$(address_pairs new)" \
    -v old_vip="$OLD_API_ADDRESS" -v new_vip="$NEW_API_ADDRESS" "$@"
}
