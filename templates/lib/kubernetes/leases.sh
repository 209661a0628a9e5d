# shellcheck shell=bash
# The Leases that kubelets and controllers renew while they are connected to the API.

# Lines of "LEASE TIME". Each of these Leases must be renewed before Kubernetes counts as working.
# If they could not be read, it is "unknown", and the next times that can be read take its place.
lease_baseline=''

# leases_are_renewed ADDRESS
# Without a baseline from this run, a Lease counts as renewed if it is less than 15 s old.
leases_are_renewed() {
  local address=$1
  local renewals lease time

  if ! renewals=$(lease_renewals "$address"); then
    problem not-checked "the Leases cannot be read from the API server on $address$(request_error)"
    return 1
  fi
  if [[ $renewals != *kube-node-lease/* ]]; then
    problem lease-not-renewed "the Lease of Node $(node_name) cannot be read$(request_error)"
    return 1
  fi
  if [[ $lease_baseline == unknown ]]; then
    lease_baseline=$renewals
  elif [[ -z $lease_baseline ]]; then
    lease_baseline=$(older_than 15 <<<"$renewals")
  fi

  while read -r lease time; do
    if [[ $lease_baseline == *"$lease $time"* ]]; then
      problem lease-not-renewed "the Lease $lease has not been renewed since $time"
      hint 'Check that the load balancer leads to the new addresses.'
      return 1
    fi
  done <<<"$renewals"
}

# lease_renewals ADDRESS
# Prints "LEASE TIME" for the Leases that this host or a leader renews every 2 to 10 s.
lease_renewals() {
  local address=$1

  lease_renewal "$address" kube-system/leases/kube-controller-manager || return
  lease_renewal "$address" kube-system/leases/kube-scheduler || return
  lease_renewal "$address" "kube-node-lease/leases/$(node_name)"
}

# lease_renewal ADDRESS LEASE
# Prints nothing if there is no such Lease, as without leader election. It fails for other errors.
lease_renewal() {
  local address=$1 lease=$2
  local time

  time=$(api_get "$address" "$LEASES/$lease" | renew_time) || (($? == NOT_FOUND)) || return 1
  if [[ -n $time ]]; then
    printf '%s %s\n' "$lease" "$time"
  fi
}

# Reads a Lease as JSON, and prints its time of renewal, such as 2030-01-02T03:04:05.000000Z.
renew_time() {
  sed -nE 's/.*"renewTime":"([^"]*)".*/\1/p'
}

# older_than SECONDS
# Reads lines of "NAME TIME", and prints those that are older by the clock of this host.
older_than() {
  local cutoff

  cutoff=$(date -u -d "@$(($(date +%s) - $1))" +%FT%T)
  awk -v cutoff="$cutoff" 'NF == 2 && $2 < cutoff'
}

# note_node_lease ADDRESS
# Called while kubelet is stopped: the next renewal proves that it is back.
note_node_lease() {
  lease_baseline=$(lease_renewal "$1" "kube-node-lease/leases/$(node_name)") ||
    lease_baseline=unknown
}

note_all_leases() {
  lease_baseline=$(lease_renewals "$1") || lease_baseline=unknown
}

# Prints "NODE TIME" for the Lease of every Node, or fails if the Leases cannot be read.
node_leases() {
  local api json
  local status=0

  api=$(ready_api_address) || return 1
  json=$(api_get "$api" "$LEASES/kube-node-lease/leases") || status=$?
  if ((status != 0 && status != NOT_FOUND)); then
    return 1
  fi
  # Each item of the list begins with its name.
  json=${json//'{"metadata":{"name":"'/$'\n'}
  sed -nE 's/^([^"]*)".*"renewTime":"([^"]*)".*/\1 \2/p' <<<"$json"
}

# A kubelet that still used the old address is cut off now, and its pods would be evicted in five
# minutes. So every Node must renew its Lease once more, unless it was down before this change.
require_no_node_cut_off() {
  local deadline=$(($(uptime_seconds) + 60))
  local waiting leases

  if ! waiting=$(leases_of_live_nodes); then
    problem not-checked \
      "the Leases of the Nodes cannot be read from the API server on this host$(request_error)"
    refuse 3
    return 0
  fi
  while [[ -n $waiting && $VERB != plan ]]; do
    if (($(uptime_seconds) >= deadline)); then
      problem node-cut-off 'these Nodes have not renewed their Lease for 60 s:' \
        "$(cut -d ' ' -f 1 <<<"$waiting" | paste -sd ' ')"
      hint "Point their kubelets or load balancers to $NEW. If a Node has failed for another" \
        'reason, repair it or delete it with kubectl. Then run the same command again.'
      refuse 3
      return 0
    fi
    sleep 1
    if leases=$(node_leases); then
      waiting=$(comm -12 <(sort <<<"$waiting") <(sort <<<"$leases"))
    fi
  done
  note 'ok: every Node has renewed its Lease'
}

# Like node_leases, but without lost members, and without Nodes that have been silent since a
# minute before this change began.
leases_of_live_nodes() {
  local leases began cutoff name time

  leases=$(node_leases) || return 1
  began=$(awk -F '"' 'NR == 1 { print $4 }' "$STATE/journal.jsonl" 2>/dev/null) || true
  cutoff=$(date -u -d "@$(($(date -d "${began:-now}" +%s) - 60))" +%FT%T) || return 1
  while read -r name time; do
    if [[ $time > $cutoff ]] && ! is_left_out "$name"; then
      printf '%s %s\n' "$name" "$time"
    fi
  done <<<"$leases"
}
