#!/usr/bin/env bash
# check.sh shows the state of this host, of the etcd cluster and of the network. It changes nothing.
#
# Usage:  bash check.sh             everything, and the next step for this host
#         bash check.sh addresses   only what still refers to an old address
#         bash check.sh ticket      only the summary for the change ticket
# Exit:   0 done. 2 wrong usage. 4 wrong host, or lib/ is not as it was rendered.
set -o errexit -o nounset -o pipefail

case ${1-} in
  -h | --help | help)
    sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    ;;
  *)
    # runbook.sh has the names and addresses, and loads lib/inspect/status.sh.
    exec bash "$(dirname -- "${BASH_SOURCE[0]}")/runbook.sh" check "$@"
    ;;
esac
