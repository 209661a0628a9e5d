#!/usr/bin/env bash
# run.sh -- carries out the order of RUNBOOK.md over ssh: etcd cluster three-masters gets its new addresses
#
# Usage:  bash run.sh            the order, and which lines are done. Changes nothing
#         bash run.sh apply      from the first line that is not done, with a question before each
#             --yes              no questions
#             --from N --to N    these lines. A line that is done changes nothing when it is carried out again
#             --only HOST        lines of this host
#             --without NAME     this host is lost for good: its lines are left out
#             --wait SECONDS     how long to try a line that is not ready (600), and to wait for an address (3600)
#             --accept-outage    nobody can write meanwhile
#         bash run.sh status     what each host says of the cluster and of itself
#         bash run.sh collect    copies journals and outputs of the hosts to evidence/
# Exit:   0 done. 1 a command failed. 2 usage. 3 not ready, or you stopped it. 4 not what was reviewed. 5 changed, and a check failed.
#         255 a host was not reached.
#         ETCD_RENUMBER_SSH='WORDS' is called as WORDS ADDRESS COMMAND instead of ssh.
# CHG-1042, digest 8988b7a07a3d. Do not edit: change the mapping and render again.
set -o errexit -o nounset -o pipefail
umask 022
unset CDPATH POSIXLY_CORRECT OPENSSL_CONF OPENSSL_MODULES limit
export LC_ALL=C

# --- values: everything that differs between changes ---
readonly CLUSTER=three-masters CHANGE=CHG-1042 DIGEST=8988b7a07a3d
readonly LAST_CHANGE=move ADDRESS_COMMAND=''
# name, folder, sha256 of its SHA256SUMS, manifest of etcd, how the sha256 of that begins, before and after, old and new
# address, and where ssh finds the host
readonly -a HOSTS=(
  'master1 hosts/master1 9bfe6afda4154bd79782d2aef31d344088b6cad7218ef01e42e22654379106ae /etc/kubernetes/manifests/etcd.yaml 42063633f124|3e41de302292 192.168.100.10 192.168.110.10 192.168.100.10 192.168.110.10'
  'master2 hosts/master2 839907fe7b6851faf3693e8692b902a72da5e62925c40986b43b50953e62f22f /etc/kubernetes/manifests/etcd.yaml d45a4588da65|7a00b57d1dcd 192.168.100.11 192.168.110.11 192.168.100.11 192.168.110.11'
  'master3 hosts/master3 452266dee304cb46d01577807c8610d27fd372a000b63200ec3a300283d72252 /etc/kubernetes/manifests/etcd.yaml add2487b14b5|d0feb189f0dd 192.168.100.12 192.168.110.12 192.168.100.12 192.168.110.12'
)
readonly -a ORDER=(
  '1 master1 bash runbook.sh apply preflight'
  '2 master2 bash runbook.sh apply preflight'
  '3 master3 bash runbook.sh apply preflight'
  '4 master1 bash runbook.sh apply prepare'
  '5 master2 bash runbook.sh apply prepare'
  '6 master3 bash runbook.sh apply prepare'
  '7 master1 add 192.168.110.10'
  '8 master2 add 192.168.110.11'
  '9 master3 add 192.168.110.12'
  '10 master1 bash runbook.sh apply check-balancers'
  '11 master1 bash runbook.sh apply move'
  '12 master1 bash runbook.sh apply check-references'
  '13 master1 remove 192.168.100.10'
  '14 master1 bash runbook.sh apply release'
  '15 master1 bash runbook.sh apply check-network'
  '16 master2 bash runbook.sh apply move'
  '17 master2 bash runbook.sh apply check-references'
  '18 master2 remove 192.168.100.11'
  '19 master2 bash runbook.sh apply release'
  '20 master2 bash runbook.sh apply check-network'
  '21 master3 bash runbook.sh apply move'
  '22 master3 bash runbook.sh apply check-references'
  '23 master3 remove 192.168.100.12'
  '24 master3 bash runbook.sh apply release'
  '25 master3 bash runbook.sh apply check-network'
  '26 master1 bash runbook.sh apply finish'
  '27 master2 bash runbook.sh apply finish'
  '28 master3 bash runbook.sh apply finish'
)
# --- end values ---

HERE=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
WHO=$(printf '%s@%s' "${SUDO_USER:-$(id -un)}" "$(uname -n)" | tr -c 'A-Za-z0-9@._-' _)
readonly HERE WHO EVIDENCE=$HERE/evidence/$DIGEST STATE=/var/lib/etcd-renumber/$CLUSTER/$CHANGE-$DIGEST

# ============================================================ the order
yes=no accept='' only='' without=' ' options=() from='' to=999999 ready_limit=600 address_limit=3600
number='' name='' what='' did=''        # the line that is carried out; its phase, or what happens to an address
first='' missing='' missing_exit=''     # the first line that is not done; hosts that were not reached, and the exit code for that
declare -A phases_of=() addresses_of=() # by host, as it says itself: the phases that are done; whether it has its new and its old address

main() {
  local verb=''
  [[ ${1--} == @(-*|help) ]] || { verb=$1 && shift; }
  while [[ $# -gt 0 ]]; do
    case $1 in
      --from | --to | --wait) [[ ${2-} =~ ^[1-9][0-9]{0,5}$ ]] || stop 2 "$1 '${2-}': not a number from 1 on" 'bash run.sh shows the lines' ;;
      --only | --without) take_host "${2-}" || stop 2 "$1 '${2-}': no such host" "hosts: ${HOSTS[*]%% *}" ;;
    esac
    case $1 in
      -h | --help | help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
      --yes) yes=yes ;;
      --accept-outage) accept=$1 ;;
      --from) from=$2 && shift ;;
      --to) to=$2 && shift ;;
      --wait) ready_limit=$2 address_limit=$2 && shift ;;
      --only) only=$2 && shift ;;
      --without)
        [[ $folder == workers ]] || options+=("$1" "$2") # no runbook waits for a worker
        without+="$2 " && shift
        ;;
      *) stop 2 "unknown option '$1'" 'bash run.sh --help' ;;
    esac
    shift
  done
  exec 3<&0 </dev/null # answers are read from 3: ssh would take them
  case $verb in
    '')
      on_each_host note_state || true
      show_order
      ;;
    apply) apply ;;
    status | collect) on_each_host "$verb" || stop 255 "not reached: $missing" 'see above; then rerun the same command' ;;
    *) stop 2 "unknown verb '$verb'" 'bash run.sh --help' ;;
  esac
}

apply() {
  local entry answer=''
  check_folder
  check_signatures
  on_each_host note_state || stop "$missing_exit" "not reached: $missing" 'see above; then rerun the same command. A host that is lost for good: --without NAME'
  show_order >/dev/null
  from=${from:-${first:-999999}}
  trap 'on_each_host collect || true' EXIT
  trap 'interrupt 130' INT
  trap 'interrupt 143' TERM HUP
  for entry in "${ORDER[@]}"; do
    read -r number name what <<<"$entry"
    { is_chosen "$name" && ((number >= from && number <= to)); } || continue
    printf '\n== line %s of %s, %s: %s\n' "$number" "${#ORDER[@]}" "$name" "$what"
    did=${what%% *}
    [[ $did != bash ]] || did=${what##* }
    if [[ $yes == no ]]; then
      read -r -u 3 -p '   y: carry it out; anything else stops here > ' answer || true
      [[ $answer == y ]] || stop 3 "stopped before line $number" "to go on: bash run.sh apply --from $number"
    fi
    log begin 0
    take_host "$name"
    if [[ $what == bash* ]]; then carry_out; else change_address; fi
    log end 0
  done
  printf '\nall of these lines are done\n'
}

show_order() { # and set first
  local entry mark
  for entry in "${ORDER[@]}"; do
    read -r number name what <<<"$entry"
    is_chosen "$name" || continue
    if is_done; then mark='done'; elif [[ -n $first ]]; then mark=open; else mark='open  <- next' first=$number; fi
    printf '%4s  %-12s  %-42s  %s\n' "$number" "$name" "$what" "$mark"
  done
  if [[ -n $first ]]; then printf '\nto go on: bash run.sh apply. It asks before each line\n'; else printf '\nevery line is done\n'; fi
}
is_done() {
  local phase=${what##* }
  case $what in
    add*) [[ ${addresses_of[$name]-} == 'yes '* ]] ;;
    re*) [[ ${addresses_of[$name]-} == 'yes no' ]] ;;
    *) [[ ${phases_of[$name]-} == *" $phase "* ]] && phases_of[$name]=" ${phases_of[$name]#*" $phase "}" ;; # a phase may stand in the order twice
  esac
}
note_state() {
  phases_of[$host]=" $phases " addresses_of[$host]="$has_new $has_old"
  say "answers on $at"
}

is_chosen() { [[ (-z $only || $1 == "$only") && $without != *" $1 "* ]]; }
on_each_host() { # FUNCTION: false where a host was not reached, or the function failed
  local row
  missing='' missing_exit=255
  for row in "${HOSTS[@]}"; do
    take_host "${row%% *}"
    is_chosen "$host" || continue
    if reach && "$1"; then continue; fi
    say "$why"
    missing+="$host "
    [[ $reach_exit == 255 ]] || missing_exit=$reach_exit
  done
  [[ -z $missing ]]
}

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

# ============================================================ this folder: as it was reviewed, as it was signed, and what is kept in it
check_folder() {
  local said
  said=$(cd "$HERE" && sha256sum --quiet --check SHA256SUMS 2>&1) && [[ $(sha256sum <"$HERE/change.json") == "$DIGEST"* ]] ||
    stop 4 "this folder is not as it was rendered: ${said:-change.json belongs to another plan}" 'use the folder that was reviewed'
}

# check_signatures -- what this machine asks for stands in its own /etc: whoever can change this folder could change it here, too.
check_signatures() {
  local allowed=/etc/etcd-renumber/allowed_signers needed=1 file signer said signers=' ' keys=' ' count=0
  [[ -e $allowed ]] || return 0
  [[ ! -e ${allowed%/*}/signatures_needed ]] || read -r needed <"${allowed%/*}/signatures_needed" || true # without an end of line
  [[ $needed =~ ^[1-9][0-9]?$ ]] || stop 4 "${allowed%/*}/signatures_needed: '$needed' is not a number" 'write the number of signatures into it'
  for file in "$HERE"/signatures/*.sig; do
    signer=${file##*/} signer=${signer%.sig}
    if said=$(ssh-keygen -Y verify -f "$allowed" -I "$signer" -n etcd-renumber -s "$file" <"$HERE/SHA256SUMS" 2>&1); then
      printf 'signed by %s: %s\n' "$signer" "${said##* }"
      [[ $signers == *" $signer "* || $keys == *" ${said##* } "* ]] || count=$((count + 1)) # one person may have two names, or two keys
      signers+="$signer " keys+="${said##* } "
    elif [[ -e $file ]]; then
      printf 'not valid: signatures/%s.sig: %s\n' "$signer" "$(clean "${said##*$'\n'}")"
    fi
  done
  ((count >= needed)) || stop 4 "$count of $needed signatures that this machine requires" "etcd-renumber sign ${HERE##*/} --key KEY, by a person listed in $allowed"
}

copy_folder() { # this host's part of it. Nothing travels that is not in its list
  [[ $folder_there != "$folder_sum" ]] || return 0
  say "copying $folder to $STATE/folder"
  { cut -c 67- "$HERE/$folder/SHA256SUMS" && echo SHA256SUMS; } | tar -C "$HERE/$folder" -cf - -T - | on unpack 2>/dev/null || true
  wait_for_host
  [[ $folder_there == "$folder_sum" ]] || fail 4 "$folder did not arrive as it was rendered: the disk there is full, or somebody has changed it here"
}

log() { # EVENT EXIT: for `etcd-renumber report`
  mkdir -p "$EVIDENCE"
  printf '{"at":"%s","event":"%s","line":%d,"host":"%s","what":"%s","exit":%d,"by":"%s"}\n' "$(there_now)" "$1" "$number" "$name" "$did" "$2" "$WHO" >>"$EVIDENCE/run.jsonl"
}
collect() { # journal and outputs of this host. It could send a link into the operator's own files: then nothing is unpacked
  local archive=$HERE/evidence/$host.tar
  mkdir -p "${archive%/*}"
  on evidence >"$archive" 2>/dev/null || true # a worker has no before.txt
  why='its evidence holds something else than plain files'
  [[ -z $(tar -tvf "$archive" 2>&1 | cut -c 1 | tr -d 'd\n-') || ! -s $archive ]] || return 1
  [[ ! -s $archive ]] || { mkdir -p "$EVIDENCE/$host" && tar --no-same-owner -C "$EVIDENCE/$host" -xf "$archive"; }
  rm "$archive"
}
status() {
  local line
  while IFS= read -r line; do say "$line"; done < <(on ask status 2>/dev/null || echo 'no status: apply has not copied its folder there yet')
}

# ============================================================ a host, and the way to it
host='' folder='' folder_sum='' manifest='' sums='' old='' new='' known='' addresses='' # of HOSTS; known: where ssh may find it
at='' alias='' why='' reach_exit=255 folder_there='' has_new='' has_old='' phases=''    # what reach has found
declare -A last_at=()

take_host() { # NAME
  local row
  for row in "${HOSTS[@]}"; do
    read -r host folder folder_sum manifest sums old new known <<<"$row"
    addresses="${last_at[$host]-} $known"
    [[ $host != "$1" ]] || return 0
  done
  return 1
}

reach() { # finds an address with the right host key, the right etcd, and root
  local answer said
  why='' reach_exit=255
  for at in $addresses; do
    said=''
    for alias in '' $known $old; do # a key that is known for one of its addresses is good for all
      answer=$(on look "$host" "$manifest" "$sums" "$old" "$new" 2>&1) || true
      if [[ ${answer##*$'\n'} == "is $host "* ]]; then
        read -r _ _ folder_there has_new has_old phases <<<"${answer##*$'\n'}"
        last_at[$host]=$at
        return 0
      fi
      [[ $answer == *'Host key verification failed'* ]] || { said=$answer && break; }
      said=${said:-$answer}
    done
    case $said in
      *'HAS CHANGED'*) reach_exit=4 said='its host key is not the one that is known: another machine, or an attack' ;;
      *'Host key verification failed'*) said="its host key is not known. Compare ssh-keyscan ${at##*@} with the host's console, then add it to known_hosts" ;;
      *'this is another host'*) reach_exit=4 ;;
      *sudo*) reach_exit=2 said="let this user run bash as root without a password: ${said##*$'\n'}" ;;
    esac
    why+="${why:+; }$at: ${said##*$'\n'}"
  done
  return 1
}
wait_for_host() { # in the middle of a change an address goes, and another one comes
  local until=$((SECONDS + 900)) said=''
  until reach; do
    [[ -n $said ]] || say "not reached: $why. What runs there goes on"
    said=yes
    ((SECONDS < until)) || fail "$reach_exit" "$why"
    sleep 2
  done
}

on() { # WHAT WORDS...: there_WHAT on this host, as root. What a login script prints comes before the mark
  local words=(ssh -T -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=10 -o ServerAliveInterval=5) line
  words+=(${alias:+-o "HostKeyAlias=${alias##*@}"} --)
  [[ -z ${ETCD_RENUMBER_SSH-} ]] || read -ra words <<<"$ETCD_RENUMBER_SSH"
  # shellcheck disable=SC2016,SC2046 # the host expands it; words
  timeout --foreground "${limit:-300}" "${words[@]}" "$at" "$(quoted sh -c '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"' sh \
    bash -c "set -o errexit -o nounset -o pipefail; umask 077; STATE=$STATE
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
$(declare -f $(compgen -A function there_))
echo '-- run.sh --'; \"there_\$@\"" run.sh "$@")" | {
    while IFS= read -r line && [[ $line != '-- run.sh --' ]]; do :; done
    cat
  }
}
quoted() { # WORDS...: for whatever shell the user has there
  local word quote="'" instead="'\\''"
  for word; do printf "'%s' " "${word//$quote/$instead}"; done
}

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

main "$@"
