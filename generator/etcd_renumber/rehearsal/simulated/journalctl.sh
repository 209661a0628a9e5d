#!/usr/bin/env bash
# A fake journalctl. It prints the log of kubelet or of etcd's service.
# It supports -u and -n, and ignores all other arguments.
set -o errexit -o nounset -o pipefail

main() {
  local lines=+1 log=/run/units/kubelet.log
  while (($#)); do
    case $1 in
      -n | --lines)
        lines=$2
        shift
        ;;
      -u) [[ ! -e /run/units/$2.log ]] || log=/run/units/$2.log ;;
      -n*) lines=${1#-n} ;;
      --lines=*) lines=${1#--lines=} ;;
    esac
    shift
  done
  if [[ ! -s $log ]]; then
    echo "-- No entries --"
    return
  fi
  tail -n "$lines" "$log"
}

main "$@"
