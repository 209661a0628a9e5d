# ============================================================ one line of it
carry_out() { # as it stands in the order, in this host's folder there. Exit 3 has changed nothing that runs: it is tried again
  local until=$((SECONDS + ready_limit)) last='' words=() extra=()
  [[ -z $(declare -F "before_$did") ]] || "before_$did" # of restore
  read -ra words <<<"${1-$what}"
  words+=(${extra[@]+"${extra[@]}"} ${options[@]+"${options[@]}"})
  [[ -z $accept || $manifest == - ]] || words+=("$accept") # only a member's host has an etcd that quorum may need
  is_retry=no
  while :; do
    wait_for_host
    copy_folder
    follow "${words[@]}"
    case "$ended ${words[2]}" in
      '0 '*) return 0 ;;
      '3 '* | '1 verify') ((SECONDS < until)) || fail "$ended" "$problem" ;;
      [1-5]' '*) fail "$ended" "$problem" ;;
      *) fail 1 'it was killed on the host: by a signal, or a reboot' ;;
    esac
    [[ $problem == "$last" ]] || say "not ready: $problem. It is tried again every 10 s, for $((until - SECONDS)) s"
    last=$problem is_retry=yes
    sleep 10
  done
}

follow() { # WORDS...: starts them on the host, and shows what they say. They do not need this connection: when it ends, there is another
  local run line seen=1
  run=$(there_now | tr -dc 0-9)-$3-$4
  ended='' problem=''
  while [[ -z $ended ]]; do
    while IFS= read -r line; do
      case $line in
        '') continue ;;
        'exit '*) ended=${line#exit } && continue ;;
        '| '*) seen=$((seen + 1)) && line=${line#| } ;;
      esac
      [[ $line != 'runbook.sh: '* || -n $problem ]] || problem=${line#runbook.sh: }
      [[ $line != '    # '* ]] || is_retry=no # a command is carried out: this time it is ready
      [[ $is_retry == yes ]] || say "$line"
    done < <(on follow "$run" "$seen" "$WHO" "$@" 2>/dev/null)
    [[ -n $ended ]] || wait_for_host
  done
}

change_address() { # by address_command, else by a person. It is done when the host answers on its new address
  local until=$((SECONDS + address_limit)) command=()
  if ! has_changed; then
    [[ $did != remove ]] || carry_out "bash runbook.sh verify $LAST_CHANGE" # nothing needs the old address any more
    if [[ $did == replace ]] && take_host "$name" && reach && [[ " $phases " != *' '@(leave|quiesce)' '* ]]; then
      stop 3 "line $number, $host: its etcd was not stopped for it" 'bash run.sh apply, without --from, goes on at the first open line'
    fi
    read -ra command <<<"$ADDRESS_COMMAND"
    if [[ -n $ADDRESS_COMMAND ]]; then
      command+=("$host" "$did" "$old" "$new")
      say "# ${command[*]}"
      "${command[@]}" || fail 1 "exit $? from ${command[*]}"
    else
      say "NOW: $what, in the network configuration of the host, too. Waiting for it, at most $address_limit s"
    fi
  fi
  until has_changed; do
    ((SECONDS < until)) || fail 3 "not so after $address_limit s: $what. ${why:-The host does not report it}"
    sleep 2
  done
  say "done: $what"
}
has_changed() {
  local word
  for word in $known; do [[ ${word##*@} != "$new" ]] || addresses=$word; done # only there, where ssh may use it
  reach && [[ $has_new == yes && ($did == add || $has_old == no) ]]
}

# ============================================================ say it, and stop
readonly OBEYED=$'[^[:print:]\t]' # by a terminal: what hosts say could clear the screen
clean() { printf '%s' "${1//$OBEYED/?}"; }
say() { printf '%-12s | %s\n' "$host" "$(clean "$1")"; }
stop() { # EXIT WHAT HINT
  printf '\nrun.sh: %s\nrun.sh: hint: %s\n' "$(clean "$2")" "$(clean "$3")" >&2
  exit "$1"
}
fail() { # EXIT WHY
  log end "$1"
  stop "$1" "line $number, $host: $2" "repair the cause, then: bash run.sh apply --from $number. RUNBOOK.md says how to go back; its commands run on $host, in $STATE/folder"
}
interrupt() {
  trap - EXIT
  stop "$1" "interrupted at line $number. What was started on a host goes on there" "bash run.sh apply --from $number waits for its end"
}
