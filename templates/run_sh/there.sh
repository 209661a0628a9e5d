# ============================================================ what runs on a host: these functions are sent there as text
there_look() { # NAME MANIFEST SUMS OLD NEW: whether it is this host, then one line: its copy of the folder, its addresses, phases that are done
  local sum on_lo=none
  if [[ $2 == - ]]; then
    there_is_node "$1"
  else # by the reviewed bytes: etcd's manifest may be set aside, or only be in the backup
    [[ $(sha256sum "$2" "$STATE"/{aside,backup/manifests}/"${2##*/}" 2>/dev/null | grep -cE "^($3)") != 0 ]]
  fi || { echo "this is another host than $1, or its manifest of etcd was edited since the review" && exit; }
  sum=$(cd "$STATE/folder" 2>/dev/null && sha256sum --quiet --check SHA256SUMS >/dev/null 2>&1 && sha256sum <SHA256SUMS) || sum=-
  [[ -z $(ip -4 route show proto 148)$(ip -6 route show proto 148) ]] || on_lo=lo # reconnect.sh keeps the old address there
  printf 'is %s %s %s %s %s\n' "$1" "${sum%% *}" "$(there_has "$5" none)" "$(there_has "$4" "$on_lo")" "$(there_phases)"
}
there_has() { if [[ $(ip -o address show to "$1" 2>/dev/null | grep -cv "^[0-9]*: $2 ") == 0 ]]; then echo no; else echo yes; fi; }
there_phases() { # by the journal. A failure or an undo opens its phase and what came after it. Exit 2 and 3 have changed nothing
  awk -F '"' 'function open(phase) { sub(" " phase " .*", " ", done) }
    BEGIN { done = " " }
    $18 != "step" || $20 != "" { next }
    $8 == "begin" { if (runs) open(runs); runs = $16; next }
    { runs = ""; if (/"exit":[23],/) next; if ($12 == "apply" && /"exit":0,/) done = done $16 " "; else open($12 $16 == "undoprepare" ? "preflight" : $16) }
    END { if (runs) open(runs); print done }' "$STATE/journal.jsonl" 2>/dev/null || true
}

there_unpack() {
  rm -rf "$STATE/folder"
  install -d -m 0700 "${STATE%/*/*}" "${STATE%/*}" "$STATE" "$STATE/folder"
  tar --no-same-owner -C "$STATE/folder" -xf -
}

there_follow() { # RUN LINE WHO WORDS...: starts the words, unless that was done, and shows what they say from that line on
  local run=$STATE/output/$1
  status=1
  trap 'printf "\nexit %s\n" "$status"' EXIT # nothing behind exit: it goes on
  exec 2>&1
  if [[ ! -e $run.run ]]; then
    install -d -m 0700 "$STATE/output"
    { declare -f there_now there_start && echo 'there_start "$@"'; } >"$run.sh"
    printf 'at=%s\nby=%s\nwords=%s\n' "$(there_now)" "$3" "${*:4}" >"$run.run"
    # A unit, since systemd may end all processes of a session with it. A container may have no bus for that.
    # A unit ignores SIGPIPE by default, and pipelines that end early would then print errors.
    if [[ ! -d /run/systemd/system ]] ||
      ! systemd-run --quiet --property=IgnoreSIGPIPE=no --unit="etcd-renumber-$1" \
        bash "$run.sh" "$run" "${@:4}"; then
      setsid bash "$run.sh" "$run" "${@:4}" </dev/null >/dev/null 2>&1 &
    fi
  fi
  for _ in {1..200}; do [[ -e $run.out ]] || sleep 0.1; done
  if flock -ns "$run.lock" true; then # held until the run ends, however it ends
    tail -n "+$2" "$run.out" | sed 's/^/| /'
    status=$(cat "$run.exit" || echo killed)
  else
    status=''
    flock -s "$run.lock" true &>/dev/null &
    timeout 200 tail -s 0.2 -n "+$2" -f --pid=$! "$run.out" | sed -u 's/^/| /'
  fi
}
there_start() { # RUN WORDS...
  local status=0
  exec 8>"$1.lock"
  flock 8
  cd "${1%/output/*}/folder" || exit
  "${@:2}" >"$1.out" 2>&1 8>&- || status=$?
  grep 'runbook.sh: ' "$1.out" >"$1.err"
  printf 'end=%s\n' "$(there_now)" >>"$1.run"
  printf '%s\n' "$status" >"$1.exit"
}
there_now() { date -u '+%FT%T %N' | awk '{ printf "%s.%03dZ", $1, $2 / 1000000 }'; } # uutils leaves out the zeros that %N begins with

there_ask() { cd "$STATE/folder" && bash runbook.sh "$@"; }
there_evidence() { cd "$STATE" && tar --exclude='*.sh' --exclude='*.lock' -cf - journal.jsonl before.txt output 2>/dev/null; }
