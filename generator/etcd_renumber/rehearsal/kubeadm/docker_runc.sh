#!/usr/bin/env bash
# runc for Docker on a lab node. Docker requests a negative OOM score and, for a privileged
# container, every capability. A node is not allowed either, so they are removed from the request.
# containerd needs no wrapper: it has a setting for the first and detects the second.
set -o errexit -o nounset -o pipefail

readonly MISSING_CAPABILITIES='"CAP_(SYS_MODULE|SYS_RAWIO|SYS_RESOURCE|SYS_TIME|SYSLOG)",'

main() {
  local argument previous=''
  for argument in "$@"; do
    if [[ $previous == --bundle ]]; then
      sed -i -E -e 's/"oomScoreAdj":-[0-9]+/"oomScoreAdj":0/' -e "s/$MISSING_CAPABILITIES//g" \
        "$argument/config.json"
    fi
    previous=$argument
  done
  exec runc "$@"
}

main "$@"
