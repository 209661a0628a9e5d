# shellcheck shell=bash
# The events that show why a pod does not start. Each function prints one line, or nothing.

# describe_latest_warning NAMESPACE WORKLOAD
# The names of a workload's pods and ReplicaSets begin with its own name.
describe_latest_warning() {
  describe_latest_event "/api/v1/namespaces/$1/events?fieldSelector=type%3DWarning" "$2"
}

# describe_latest_event PATH [NAME_PREFIX]
describe_latest_event() {
  local path=$1 prefix=${2-}
  local event time kind name reason message

  # The scheduler's events have no lastTimestamp.
  event=$(
    api_table admin_api "$path" lastTimestamp metadata.creationTimestamp \
      involvedObject.{kind,name} reason message |
      awk -v prefix="$prefix" '
        $1 !~ /^[0-9]/ { $1 = $2 }
        substr($4, 1, length(prefix)) == prefix
      ' | sort | tail -n 1
  ) || return
  if [[ -n $event ]]; then
    read -r time _ kind name reason message <<<"$event"
    printf '%s\n' "The latest event, of the $kind $name at $time, is $reason: ${message//\\\"/\"}"
  fi
}
