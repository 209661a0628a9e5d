# ============================================================ verbs
MODE='' PHASE='' QUOTE="'\\''"
why='' chosen=''            # what the last question found wrong; the exit status, where this script chose it
unmet=0 changed=0 drafts='' # conditions that do not hold, in plan and verify; commands that were carried out; new files that wait beside the old ones

main() {
  local words=() signal
  while [[ $# -gt 0 ]]; do
    case $1 in
      --without) leave_out "${2-}" && shift ;;
      #: !restore
      --accept-outage) accept_outage=yes ;;
      -h | --help | help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
      -*) stop 2 "unknown option $1" 'bash runbook.sh --help' ;;
      *) words+=("$1") ;;
    esac
    shift
  done
  MODE=${words[0]-status} PHASE=${words[1]-}
  case $MODE:${#words[@]} in
    phases:1) phases && exit ;;
    #: restore
    apply:[34] | plan:[34]) ;;
    status:[01] | plan:[12] | apply:2 | verify:[12] | undo:2) ;;
    *) stop 2 "not understood: ${words[*]}" 'bash runbook.sh --help' ;;
  esac
  [[ $EUID == 0 ]] || stop 2 'not root' 'sudo bash runbook.sh ...'
  #: !beside {
  [[ $MODE != status ]] || exec bash "$HERE/check.sh"
  PHASE=${PHASE:-$(bash "$HERE/check.sh" "$MODE")} # the next one for plan, the last one for verify
  #: }
  #: beside {
  [[ $MODE != status ]] || { show_status && exit; }
  PHASE=${PHASE:-$(last_phase)}
  #: }
  [[ -n $PHASE || $MODE != plan ]] || exec echo '    nothing is left to do on this host'
  [[ $'\n'$(phases)$'\n' == *$'\n'"$PHASE"$'\n'* ]] || stop 2 "$HOST has no phase '$PHASE'" "its phases: $(phases | paste -sd ' ')"
  [[ $MODE != undo || -n $(declare -F "undo_$PHASE") ]] || stop 2 "there is no undo of $PHASE: it changed no file" 'undo the phases before it'
  trap on_exit EXIT && trap : PIPE # whoever reads this may be gone
  # shellcheck disable=SC2064 # expanded now
  for signal in 1 2 15; do trap "stop $((128 + signal)) 'ended by signal $signal' 'rerun the same command: it goes on where it stopped'" "$signal"; done
  printf '%s %s on %s (%s, change %s, digest %s)\n' "$MODE" "$PHASE" "$HOST" "$CLUSTER" "$CHANGE" "$DIGEST" || true
  #: !beside
  bash "$HERE/check.sh" others | sed 's/.*\t/    /' || true # another plan that has not ended here
  if changes; then
    install -d -m 0700 "$STATE"
    exec 9>>"$STATE/lock" # the last question of a run that was killed may hold it for some seconds
    flock -w 12 9 || stop 3 "another run of this change is active on $HOST: $(awk -F '"' 'END { print $12, $16 ", its last step at " $4 }' "$STATE/journal.jsonl")" 'wait until it has ended, then rerun the same command'
    journal begin '' 0
  fi
  #: !beside
  find_etcdctl
  if [[ $MODE == undo ]]; then "undo_$PHASE"; else "$PHASE"; fi
  [[ $MODE != verify || $unmet == 0 ]] || stop 1 "$unmet conditions do not hold: see the lines with NO" "repair what they name, then: bash runbook.sh apply $PHASE"
  note "$MODE $PHASE on $HOST: $(if changes; then echo "done, $changed commands carried out"; else echo "$unmet conditions do not hold"; fi)" && chosen=0
}

changes() { [[ $MODE == apply || $MODE == undo ]]; }
phases() { tr ' ' '\n' <<<"$ORDER" | sed -E 's/.*://; /^(add|remove|replace)$/d' | awk '!seen[$0]++'; }

leave_out() { # NAME: a member that is lost for good: nobody is asked to wait for it.
  [[ -n $1 && $1 != "$HOST" && " ${MEMBERS[*]%% *} " == *" $1 "* ]] || stop 2 "--without '$1': no other member has this name" "members: ${MEMBERS[*]}"
  mapfile -t members < <(printf '%s\n' "${members[@]}" | awk -v lost="$1" '$1 != lost')
  #: !restore
  ((${#members[@]} * 2 > ${#MEMBERS[@]})) || stop 2 "--without $1: the others are no majority of ${#MEMBERS[@]}" 'without a majority nothing can be recorded'
}

# ============================================================ say it, then do it
# Where these go may be full, or gone: no phase ends half-way by that. What other machines say could clear the screen.
step() { printf '\n==> %s\n' "$1" || true; }
note() { printf '    %s\n' "${*//[^[:print:]]/?}" || true; }

run() { # COMMAND...: prints it as it can be pasted, then carries it out. into=FILE: its output. may_fail=yes: goes on. No child keeps 9, the lock.
  local word line='' said status=0
  for word; do
    [[ $word =~ ^[A-Za-z0-9_@%+=:,./-]+$ ]] || word="'${word//\'/$QUOTE}'"
    line+="${line:+ }$word"
  done
  line+=${into:+ >$into}
  [[ $MODE != plan ]] || note "would run: $line"
  [[ $MODE != verify ]] || refuse 1 "this is left to do: $line" "bash runbook.sh apply $PHASE"
  changes || return 0
  journal run "$line" 0
  note "# $line"
  changed=$((changed + 1))
  said=$("$@" </dev/null 2>&1 >"${into:-/dev/stdout}" 9>&-) || status=$? # its errors, and where there is no `into` its output
  [[ $status == 0 || ${may_fail-} == yes ]] || stop 1 "exit $status from: $line: ${said##*$'\n'}" 'repair the cause, then rerun the same command'
}

# need EXIT HINT PREDICATE... -- stands before the first change. 3: not ready. 4: not what was reviewed.
need() { asked_again "${@:3}" || refuse "$1" "$why" "$2"; }
# asked_again PREDICATE... -- a member that has just started misses a question now and then.
asked_again() { "$@" || { sleep 1 && "$@"; } || { sleep 1 && "$@"; }; }
refuse() { # plan and verify only say it, and go on
  ! changes || stop "$@"
  note "NO: $2 ($3)"
  unmet=$((unmet + 1))
}

wait_for() { # SECONDS WHAT PREDICATE...: must hold twice in a row after a change: a process in a crash loop would pass once. looks=1: none was started.
  local until=$(($(seconds_up) + $1)) what=$2 held=0 looks=${looks:-$((changed ? 2 : 1))} said=''
  [[ $MODE != plan ]] || return 0
  [[ $MODE != verify ]] || until=$(($(seconds_up) + 20)) # whether a Lease is renewed takes two looks
  shift 2
  while true; do
    if "$@"; then
      ((++held < looks)) || break
    elif [[ $(seconds_up) -ge $until ]]; then
      refuse 5 "not so in time: $what: $why" "repair the cause, then rerun the same command. RUNBOOK.md says how to go back" && return
    else
      [[ $why == "$said" ]] || note "not yet: $why"
      held=0 said=$why
    fi
    sleep 0.7 # each look takes processor time, which an API needs for its start
  done
  note "ok: $what"
}
seconds_up() { cut -d . -f 1 /proc/uptime; } # `date` jumps with NTP, and some versions ignore the width of %N

stop() { # EXIT WHAT HINT
  chosen=$1
  printf '\nrunbook.sh: %s\nrunbook.sh: hint: %s\n' "${2//[^[:print:]]/?}" "${3//[^[:print:]]/?}" >&2 || true # the terminal may be gone
  exit "$1"
}
on_exit() { # etcdctl and systemctl end with 3 and 4, too: a status that nobody chose is 1.
  local status=$?
  [[ -n $chosen ]] || status=1
  journal end '' "$status"
  exit "$status"
}

journal() { # EVENT TEXT EXIT: where the disk is full the phase goes on without it: it must not end half-way.
  local at text=${2//\\/\\\\}
  changes && [[ -d $STATE ]] || return 0
  at=$(date -u '+%FT%T %N' | awk '{ printf "%s.%03d", $1, $2 / 1000000 }') # uutils leaves out the zeros that %N begins with
  { printf '{"at":"%sZ","event":"%s","verb":"%s","phase":"%s","step":"%s","result":"","exit":%d,"ms":%d}\n' \
    "$at" "$1" "$MODE" "$PHASE" "${text//\"/\\\"}" "$3" $((SECONDS * 1000)) >>"$STATE/journal.jsonl"; } 2>/dev/null || true
}
