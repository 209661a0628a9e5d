# shellcheck shell=bash
# What the API reports about Deployments, StatefulSets, DaemonSets, APIServices and Services. This
# file calls all of them workloads.

# The longest wait for readiness probes, in seconds.
readonly LONGEST_PROBE_WAIT=300

# What read_workloads and read_probe_delay have found.
current_workloads='' probe_delay=0

# Prints a fault for each workload that has less than it needs, and less than it had in the
# baseline. A new workload had nothing. See health.sh for the format.
workload_faults() {
  list_workloads |
    awk '
      FILENAME == ARGV[1] { before[$1] = $2; next }
      $2 < $3 && $2 < before[$1] + 0
    ' "$STATE/workloads" - | describe_workloads
}

save_workloads() {
  require 3 read_workloads
  write_state_file "$STATE/workloads" "$current_workloads"$'\n'
}

# Needs no baseline. It never waits, and never stops the phase.
warn_about_unavailable_workloads() {
  if with_retries read_workloads; then
    show_unavailable_workloads
  else
    show_warning
  fi
}

# Prints a warning for each one that read_workloads has found.
show_unavailable_workloads() {
  local id text

  while read -r id text; do
    note "WARNING: $text (ID $id) [workload-unavailable]"
  done < <(awk '$2 < $3' <<<"$current_workloads" | describe_workloads)
}

read_workloads() {
  if ! current_workloads=$(list_workloads); then
    api_has_failed 'the workloads'
    return 1
  fi
}

# Turns lines of list_workloads into lines of "ID TEXT".
describe_workloads() {
  local id available needed name pods

  while read -r id available needed; do
    name=${id#*:}
    pods="has $available of $needed required pods ready"
    case $id in
      deployment:*) echo "$id the Deployment $name $pods" ;;
      statefulset:*) echo "$id the StatefulSet $name $pods" ;;
      daemonset:*) echo "$id the DaemonSet $name $pods" ;;
      apiservice:*) echo "$id the APIService $name is not available" ;;
      service:*) echo "$id the Service $name has no ready endpoint" ;;
    esac
  done
}

# ------------------------------------------------------------------------------------------- lists

# Prints lines of "ID AVAILABLE NEEDED". The numbers count pods, or are 1 for yes and 0 for no.
list_workloads() {
  list_pod_owners deployment 0 spec.strategy \
    spec.replicas status.{replicas,updatedReplicas,readyReplicas} || return
  list_pod_owners statefulset 0 spec.updateStrategy \
    spec.replicas status.{replicas,updatedReplicas,readyReplicas} || return
  # A lost node takes one pod from every DaemonSet.
  list_pod_owners daemonset "${#left_out_hosts[@]}" spec.updateStrategy \
    status.{desired,current,updated}NumberScheduled status.numberReady || return
  list_api_services || return
  list_services
}

# list_pod_owners KIND LOST_PODS STRATEGY DESIRED CURRENT UPDATED READY
# The last five arguments are fields. A rolling update may take away as many pods as its strategy
# allows, but not the last one: a rollout must not hide an application that is down.
list_pod_owners() {
  local kind=$1 lost=$2 strategy=$3

  api_table admin_api "/apis/apps/v1/${kind}s" metadata.{namespace,name,deletionTimestamp} \
    "${@:4}" "$strategy".{type,rollingUpdate.maxUnavailable,rollingUpdate.partition} \
    status.conditions.Progressing.status |
    awk -v kind="$kind" -v lost="$lost" '
      function allowance(limit, desired) {
        if (limit == "-") return 1
        if (limit !~ /%$/) return limit + 0
        # Kubernetes rounds a percentage up only for a DaemonSet.
        return int((desired * limit + (kind == "daemonset" ? 99 : 0)) / 100)
      }
      $3 == "-" {
        desired = $4 + 0
        outdated = $5 - $6
        ready = $7 + 0
        strategy = $8
        limit = $9
        partition = $10 + 0
        # Only a Deployment reports that its rollout has timed out or is paused.
        stopped = $11 == "False" || $11 == "Unknown"

        needed = desired - lost
        if (needed > 1 && strategy == "RollingUpdate" && outdated > partition && !stopped) {
          needed -= allowance(limit, desired)
          if (needed < 1) needed = 1
        }
        print kind ":" $1 "/" $2, ready, needed
      }
    '
}

list_api_services() {
  api_table admin_api /apis/apiregistration.k8s.io/v1/apiservices \
    metadata.{name,deletionTimestamp} status.conditions.Available.status |
    awk '$2 == "-" { print "apiservice:" $1, ($3 == "True"), 1 }'
}

# A Service whose selector matches no running pod needs no endpoint. Its workload was scaled to
# zero, was deleted or has finished, or else that workload has a fault of its own.
list_services() {
  local slices

  slices=$(
    api_table admin_api "$(endpoint_slices_path)" metadata.namespace \
      metadata.labels.{kubernetes.io/service-name,endpointslice.kubernetes.io/managed-by} \
      endpoints.conditions{,.ready,.terminating}
  ) || return
  api_table admin_api /api/v1/services metadata.{namespace,name,deletionTimestamp} spec.type |
    awk '
      { name = $1 "/" $2 }
      FILENAME == ARGV[1] {
        if ($3 == "endpointslice-controller.k8s.io") has_selector[name] = 1
        # An endpoint with empty conditions counts as ready.
        if ($4 != "-" || $5 ~ /true/) ready[name] = 1
        unready = gsub(/false/, "&", $5)
        terminating = gsub(/true/, "&", $6)
        if (unready > terminating) has_unready_pod[name] = 1
        next
      }
      $3 == "-" && $4 != "ExternalName" {
        needed = (name in ready) || (name in has_unready_pod) || !(name in has_selector)
        print "service:" name, (name in ready), needed
      }
    ' <(printf '%s\n' "$slices") -
}

# Kubernetes 1.20 has only the beta version.
endpoint_slices_path() {
  local group=/apis/discovery.k8s.io version=v1
  local status=0

  admin_api GET "$group/$version" >/dev/null 2>&1 || status=$?
  if ((status == NOT_FOUND)); then
    version=v1beta1
  fi
  echo "$group/$version/endpointslices"
}

# -------------------------------------------------------------------------------- readiness probes

# A pod that has lost a dependency stays ready until its probe has failed several times.
wait_for_readiness_probes() {
  local deadline

  if ! is_changing; then
    return 0
  fi
  require 3 read_probe_delay
  if ((probe_delay > LONGEST_PROBE_WAIT)); then
    note "WARNING: a readiness probe needs up to $probe_delay s to fail. After that time, run:" \
      "bash runbook.sh verify $PHASE [not-checked]"
    probe_delay=$LONGEST_PROBE_WAIT
  fi
  if ((probe_delay > 0)); then
    note "waiting: $probe_delay s, so that the applications' readiness probes have time to fail"
  fi
  # One long sleep would delay the handling of a signal.
  deadline=$(($(uptime_seconds) + probe_delay))
  while (($(uptime_seconds) < deadline)); do
    sleep 1
  done
}

# Finds the seconds that the slowest readiness probe needs to fail. The cluster's own pods, which
# have a system priority class, are left out, so a cluster without applications does not wait.
read_probe_delay() {
  if ! probe_delay=$(
    api_table admin_api '/api/v1/pods?fieldSelector=status.phase%3DRunning' spec.priorityClassName \
      spec.{containers,initContainers}.readinessProbe.{failureThreshold,{period,timeout}Seconds} |
      awk -v seconds_to_report=5 '
        function consider(thresholds, periods, timeouts,  count, i, interval, delay) {
          if (thresholds == "-") return
          count = split(thresholds, threshold, ",")
          split(periods, period, ",")
          split(timeouts, timeout, ",")
          for (i = 1; i <= count; i++) {
            interval = period[i] > timeout[i] ? period[i] : timeout[i]
            delay = threshold[i] * interval + timeout[i] + seconds_to_report
            if (delay > longest) longest = delay
          }
        }
        $1 !~ /^system-/ {
          consider($2, $3, $4)
          consider($5, $6, $7)
        }
        END { printf "%.0f\n", longest }
      '
  ); then
    api_has_failed 'the pods'
    return 1
  fi
}
