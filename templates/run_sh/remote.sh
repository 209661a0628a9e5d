# ----------------------------------------------------------------- functions that run on the hosts
# These functions are sent over ssh as text, and run as root. They can use only $STATE, each other,
# completed_phases and timestamp.

# remote_describe_host NAME MANIFEST MANIFEST_CHECKSUMS OLD NEW
# Prints "wrong-host", or "host NAME COPY_CHECKSUM HAS_NEW HAS_OLD ,STARTED,PHASES, COMPLETED...".
remote_describe_host() {
  local old=$4 new=$5
  local has_new=no has_old=no ignored_device=none

  if ! remote_is_host "$@"; then
    echo wrong-host
    return 0
  fi
  # While reconnect.sh is on, it keeps the old address on lo. Its routes have protocol 148.
  if [[ -n $(ip -4 route show proto 148)$(ip -6 route show proto 148) ]]; then
    ignored_device=lo
  fi
  if remote_has_address "$new" none; then
    has_new=yes
  fi
  if remote_has_address "$old" "$ignored_device"; then
    has_old=yes
  fi
  printf 'host %s %s %s %s %s %s\n' "$1" "$(remote_copy_checksum)" "$has_new" "$has_old" \
    "$(remote_started_phases)" "$(completed_phases "$STATE/journal.jsonl")"
}

# remote_is_host NAME MANIFEST MANIFEST_CHECKSUMS OLD NEW
# A member is identified by its reviewed etcd manifest, and any other host by its Node name.
# A worker of another cluster can have the same name, so its addresses count too if they are known.
remote_is_host() {
  local name=$1 manifest=$2 manifest_checksums=$3 old=$4 new=$5
  local found

  if [[ $manifest == - ]]; then
    [[ ,$(remote_kubelet_subject), == *",CN=system:node:$name,"* ]] || return
    [[ $old == - ]] || remote_has_address "$old" none || remote_has_address "$new" none
    return
  fi
  # While etcd is stopped, its manifest may not be in its usual place.
  found=$(sha256sum "$manifest" "$STATE"/{aside,backup/manifests}/"${manifest##*/}" 2>/dev/null) ||
    true
  grep -qE "^($manifest_checksums)" <<<"$found"
}

# kubelet.conf contains either the path of kubelet's certificate, or the certificate in base64.
remote_kubelet_subject() {
  # Matches "client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem".
  local setting="^ *client-certificate(-data)?: *[\"']?([^\"' ]*).*"
  local value

  value=$(sed -nE "s/$setting/\\2/p" /etc/kubernetes/kubelet.conf)
  { cat "$value" || base64 -d <<<"$value"; } 2>/dev/null |
    openssl x509 -noout -subject -nameopt RFC2253 |
    sed 's/^subject= *//'
}

# remote_has_address ADDRESS IGNORED_DEVICE
remote_has_address() {
  local address=$1 ignored_device=$2
  local devices

  # kube-ipvs0 has the addresses of Services.
  devices=$(ip -o address show to "$address" 2>/dev/null |
    awk '$2 != "kube-ipvs0" { print $2 }') || return
  [[ -n $devices && $devices != "$ignored_device" ]]
}

# Prints the checksum of the copy's SHA256SUMS, or "-" if the copy is missing or damaged.
remote_copy_checksum() {
  if (cd "$STATE/folder" && sha256sum --quiet --check SHA256SUMS) >/dev/null 2>&1; then
    sha256sum <"$STATE/folder/SHA256SUMS" | cut -d ' ' -f 1
  else
    echo -
  fi
}

# Prints the phases that may have changed something and have not been undone: ",prepare,move,".
remote_started_phases() {
  if [[ ! -r $STATE/journal.jsonl ]]; then
    echo ,
    return 0
  fi
  awk -F '"' '
    { event = $8; verb = $12; phase = $16 }
    verb == "apply" && event == "begin" { runs[phase]++; has_run_command = 0 }
    event == "run" { has_run_command = 1 }
    # With these exit statuses, a precondition has stopped the phase.
    verb == "apply" && event == "end" && /"exit":[234],/ && !has_run_command { runs[phase]-- }
    verb == "undo" && event == "end" && /"exit":0,/ { runs[phase] = 0 }
    END {
      for (phase in runs) if (runs[phase] > 0) printf ",%s", phase
      print ","
    }
  ' "$STATE/journal.jsonl"
}

# Prints "none" unless a rollback timer is waiting, or its rollback is running.
remote_rollback_timer() {
  local units

  units=$(systemctl list-units --no-legend --state=active,activating 'etcd-renumber-rollback*')
  echo "${units:-none}"
}

remote_unpack_folder() {
  rm -rf "$STATE/folder"
  install -d -m 0700 "${STATE%/*/*}" "${STATE%/*}" "$STATE" "$STATE/folder"
  tar --no-same-owner -C "$STATE/folder" -xf -
}

# remote_check_and_follow NAME MANIFEST MANIFEST_CHECKSUMS OLD NEW COPY_CHECKSUM RUN ARGUMENT...
# Like remote_follow, but starts nothing on another host or from a copy that has changed.
remote_check_and_follow() {
  local checksum=$6 run=$STATE/output/$7

  if [[ ! -e $run.run ]]; then
    if ! remote_is_host "${@:1:5}" || [[ $(remote_copy_checksum) != "$checksum" ]]; then
      echo not-started
      return 0
    fi
  fi
  remote_follow "${@:7}"
}

# remote_follow RUN FIRST_LINE OPERATOR COMMAND...
# Starts the command, unless this run has been started before. Prints its output from FIRST_LINE
# on, with "| " before each line. The last line is "exit STATUS" if the command ends within 200 s.
remote_follow() {
  local run=$STATE/output/$1 next_line=$2 operator=$3
  local line waiter

  exec 2>&1
  # Without this line, run.sh would take an error in this function for a broken connection.
  trap 'printf "\nexit 1\n"' EXIT
  if [[ ! -e $run.run ]]; then
    remote_start_detached "$run" "$operator" "${@:4}"
  fi
  for _ in {1..1000}; do
    if [[ -e $run.out ]]; then
      break
    fi
    sleep 0.02
  done
  # This fails if the command could not be started.
  true <"$run.out"
  trap - EXIT

  # The run keeps its lock until it ends, even if it is killed.
  flock -s "$run.lock" true &>/dev/null &
  waiter=$!
  while IFS= read -r line; do
    printf '| %s\n' "$line"
    next_line=$((next_line + 1))
  done < <(timeout 200 tail -s 0.05 -n "+$next_line" -f --pid="$waiter" "$run.out")

  if flock -ns "$run.lock" true; then
    tail -n "+$next_line" "$run.out" | sed 's/^/| /'
    printf '\nexit %s\n' "$(cat "$run.exit" 2>/dev/null || echo killed)"
  fi
}

# remote_start_detached RUN_PATH OPERATOR COMMAND...
remote_start_detached() {
  local run=$1 operator=$2

  install -d -m 0700 "$STATE/output"
  {
    declare -f timestamp remote_run_and_record
    echo 'remote_run_and_record "$@"'
  } >"$run.sh"
  printf 'at=%s\nby=%s\nwords=%s\n' "$(timestamp)" "$operator" "${*:3}" >"$run.run"

  # systemd may kill all processes of an ssh session when it ends, so the run gets its own service.
  # A service ignores SIGPIPE by default, and pipelines that end early would then print errors.
  if [[ -d /run/systemd/system ]] &&
    systemd-run --quiet --property=IgnoreSIGPIPE=no --unit="etcd-renumber-${run##*/}" \
      bash "$run.sh" "$run" "${@:3}"; then
    return 0
  fi
  # A container may have no systemd or D-Bus. The subshell takes the run out of this process tree.
  (setsid bash "$run.sh" "$run" "${@:3}" </dev/null >/dev/null 2>&1 &)
}

# remote_run_and_record RUN_PATH COMMAND...
# This runs in a shell of its own, without errexit.
remote_run_and_record() {
  local run=$1
  local status=0

  exec 8>"$run.lock"
  flock 8
  cd "${run%/output/*}/folder" || exit
  "${@:2}" >"$run.out" 2>&1 8>&- || status=$?
  grep 'runbook.sh: ' "$run.out" >"$run.err"
  printf 'end=%s\n' "$(timestamp)" >>"$run.run"
  printf '%s\n' "$status" >"$run.exit"
}

remote_status() {
  cd "$STATE/folder" || exit
  bash runbook.sh status 2>&1
}

# Writes a tar archive, or nothing if this host has no evidence yet.
remote_pack_evidence() {
  local status=0
  local name
  local -a names=()

  for name in journal.jsonl before.txt output; do
    if [[ -e $STATE/$name || -L $STATE/$name ]]; then
      names+=("$name")
    fi
  done
  if ((${#names[@]} > 0)); then
    tar -C "$STATE" --exclude='*.sh' --exclude='*.lock' -cf - "${names[@]}" || status=$?
  fi
  # Status 1 means that a file has grown meanwhile, because a phase is still running.
  ((status <= 1))
}

# remote_snapshot_line NAME
# Prints the line in which the latest quiesce has described this member's database.
remote_snapshot_line() {
  grep -h "^snapshot $1 " "$STATE"/output/*-apply-quiesce.out | tail -n 1
}

remote_checksum() {
  sha256sum "$1"
}

# remote_keep_snapshot FILE CHECKSUM
remote_keep_snapshot() {
  local file=$1 checksum=$2

  if [[ $(sha256sum "$STATE/snapshot.db" 2>/dev/null) != "$checksum "* ]]; then
    remote_receive_snapshot <"$file"
  fi
}

remote_send_snapshot() {
  cat "$STATE/snapshot.db"
}

remote_receive_snapshot() {
  install -d -m 0700 "$STATE"
  cat >"$STATE/snapshot.db.part"
  mv "$STATE/snapshot.db.part" "$STATE/snapshot.db"
}
