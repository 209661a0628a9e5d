#!/usr/bin/env bash
# run.sh -- runs the steps of RUNBOOK.md over ssh, one step or one batch of hosts at a time
#
# Usage:  bash run.sh            list the steps and show which are done; changes nothing
#         bash run.sh apply      run the steps, from the first one that is not done
#         bash run.sh undo       roll back a recovery or a move of the whole cluster
#         bash run.sh status     print each host's view of the cluster
#         bash run.sh collect    copy the journals and outputs of the hosts to evidence/
#
# Options:
#   --yes                   do not ask at the start, or before a stage
#   --step                  ask before each step or batch
#   --verbose               print the hosts' output; it is always in evidence/DIGEST/trace.log
#   --from N, --to N        run only these steps; repeating a completed step changes nothing.
#                           N is a number, or the name of a stage, which is then included.
#                           With undo, --to N is the last step that is rolled back
#   --only HOST             run only the steps of this host
#   --local HOST            this machine is HOST: run its steps here, with sudo and without ssh
#   --known-hosts FILE      also accept the ssh host keys in this file
#   --without NAME          leave out a host that is permanently lost (repeatable)
#   --confirm N|PHASE       confirm a step that the host cannot check (repeatable)
#   --allow-reference ID    continue although this reference to an old address remains (repeatable)
#   --wait SECONDS          how long to retry a step that is not ready (default 600), and to wait
#                           for an address change or a manual step (default 3600)
#   --accept-outage         stop an etcd even if --without leaves no majority meanwhile
#   --snapshot HOST:/FILE   restore this snapshot file; only for the method "restore"
#
# If ETCD_RENUMBER_SSH='WORDS' is set, "WORDS ADDRESS COMMAND" is run instead of ssh.
# If ssh or sudo needs a password, run.sh asks for it once. With ETCD_RENUMBER_PASSWORD_FD=N, it
# reads the password from that file descriptor.
#
# Exit status:
#   0    Success.
#   1    A command failed.
#   2    Usage error, or no root access on a host.
#   3    A step is not ready or not confirmed, or you stopped before it.
#   4    A file, a signature or a host is not as reviewed.
#   5    Changes were made, then a check failed.
#   255  A host could not be reached.
# If several hosts fail, the status is the first of 5, 1, 4, 2, 255 and 3 that any of them has.
set -o errexit -o nounset -o pipefail
umask 022
unset CDPATH POSIXLY_CORRECT OPENSSL_CONF OPENSSL_MODULES
export LC_ALL=C

# --- values: everything that differs between changes; to change them, render again ---
readonly CLUSTER=three-masters CHANGE=CHG-1042 DIGEST=f8e5a6509204
readonly MOVES_CLUSTER=no
readonly CUTS_OVER=no
readonly HAS_BASELINE=no
readonly ADDRESS_COMMAND=''
# The phase whose verify must pass before an old address is removed.
readonly VERIFY_BEFORE_REMOVE=move
# NAME FOLDER FOLDER_CHECKSUM ETCD_MANIFEST MANIFEST_CHECKSUMS OLD NEW SSH_TARGET...
# The manifest has one checksum from before the change, and one from after it.
readonly -a HOSTS=(
  'master1 hosts/master1 dc1677c9c436dcc4722b307afe89149e078b14150010c5123e7858c4f7be13f7 /etc/kubernetes/manifests/etcd.yaml 42063633f124|3e41de302292 192.168.100.10 192.168.110.10 192.168.100.10 192.168.110.10'
  'master2 hosts/master2 ee6a47378e37e5222fbc6c46059c6da62b095d95ad83b2dc057225c3f4799b80 /etc/kubernetes/manifests/etcd.yaml d45a4588da65|7a00b57d1dcd 192.168.100.11 192.168.110.11 192.168.100.11 192.168.110.11'
  'master3 hosts/master3 a61ac06f0c35bca769f3c2b824bf654c56e4ef3e43785a354f2665520cb19887 /etc/kubernetes/manifests/etcd.yaml add2487b14b5|d0feb189f0dd 192.168.100.12 192.168.110.12 192.168.100.12 192.168.110.12'
)
# NUMBER BATCH HOST phase|manual|address NAME [INSTRUCTION]
# Steps with the same BATCH run at the same time.
readonly -a STEPS=(
  '1 1 master1 phase preflight'
  '2 2 master2 phase preflight'
  '3 3 master3 phase preflight'
  '4 4 master1 phase prepare'
  '5 5 master2 phase prepare'
  '6 6 master3 phase prepare'
  '7 7 master1 address add add 192.168.110.10'
  '8 8 master2 address add add 192.168.110.11'
  '9 9 master3 address add add 192.168.110.12'
  '10 10 master1 manual check-balancers Add all new addresses to the API'"'"'s load balancers and DNS names, beside the old ones. An external load balancer needs `--confirm`.'
  '11 11 master1 phase move'
  '12 12 master1 manual check-references Replace 192.168.100.10 with 192.168.110.10 wherever it is still used: kubeadm'"'"'s ConfigMaps, load balancers, DNS, kubeconfigs, routes.'
  '13 13 master1 address remove remove 192.168.100.10'
  '14 14 master1 phase release'
  '15 15 master1 manual check-network Restart the network plugin'"'"'s pod on master1 at once. Until then, other nodes cannot reach its pods.'
  '16 16 master2 phase move'
  '17 17 master2 manual check-references Replace 192.168.100.11 with 192.168.110.11 wherever it is still used: kubeadm'"'"'s ConfigMaps, load balancers, DNS, kubeconfigs, routes.'
  '18 18 master2 address remove remove 192.168.100.11'
  '19 19 master2 phase release'
  '20 20 master2 manual check-network Restart the network plugin'"'"'s pod on master2 at once. Until then, other nodes cannot reach its pods.'
  '21 21 master3 phase move'
  '22 22 master3 manual check-references Replace 192.168.100.12 with 192.168.110.12 wherever it is still used: kubeadm'"'"'s ConfigMaps, load balancers, DNS, kubeconfigs, routes.'
  '23 23 master3 address remove remove 192.168.100.12'
  '24 24 master3 phase release'
  '25 25 master3 manual check-network Restart the network plugin'"'"'s pod on master3 at once. Until then, other nodes cannot reach its pods.'
  '26 26 master1 phase finish'
  '27 27 master2 phase finish'
  '28 28 master3 phase finish'
)
# ARMING CONFIRMING: the first step starts a rollback timer, and the second one stops it.
readonly -a TIMED_STEPS=(
)
# NUMBER INSTRUCTION
readonly -a UNDO_STEPS=(
)
# NUMBER HOST...: a step that runs once per cluster, and the hosts that can run it.
readonly -a SINGLE_STEPS=(
  '10 master1 master2 master3'
)
readonly -a MANUAL_PHASES=(
  check-balancers
  check-cleanup
  check-configmaps
  check-network
  check-next-boot
  check-nodes
  check-references
)
# NAME|FIRST_STEP|LAST_STEP|TITLE|QUESTION|STATE
readonly -a STAGES=(
  'prepare|1|10|Check the cluster and prepare the members||No member has moved yet.'
  'move|11|25|Move one member at a time|Move the members?|Some members may have moved.'
  'verify|26|28|Clean up and check the cluster||The members have moved.'
)
# Texts for the operator.
readonly API_MOVE=''
readonly ROLLBACK_IMPACT='A rollback must be done manually.'
readonly -a SERVICE_MOVES=(
)
readonly -a HOLD_NOTES=(
)
readonly -a NEXT_TASKS=(
  'Check that the new addresses and routes survive a reboot.'
  'Update inventories and firewalls: "After the change" in RUNBOOK.md.'
  'When the change is closed, delete its snapshots and copies of etcd'"'"'s data. They contain every Secret.'
)
# --- end values ---

HERE=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
OPERATOR=$(printf '%s@%s' "${SUDO_USER:-$(id -un)}" "$(uname -n)" | tr -c 'A-Za-z0-9@._-' _)
readonly HERE OPERATOR
readonly EVIDENCE=$HERE/evidence/$DIGEST
# For messages: these paths are valid in the operator's directory, like those in the options.
SHOWN_FOLDER=$(dirname -- "${BASH_SOURCE[0]}")
printf -v RUN_SH 'bash %q' "${BASH_SOURCE[0]}"
readonly SHOWN_FOLDER RUN_SH
readonly SHOWN_LOG=$SHOWN_FOLDER/evidence/$DIGEST/trace.log
# The directory in which this change keeps its files on every host.
readonly STATE=/var/lib/etcd-renumber/$CLUSTER/$CHANGE-$DIGEST

# ------------------------------------------------------------------------------------ command line

# The verb and the options. Lists of words have a space before and after each word.
VERB=''
assume_yes=no
asks_for_each_batch=no
is_verbose=no
is_embedded=no
accept_outage=no
from_step=''
to_step=''
only_host=''
left_out=' '
confirmed=' '
allowed_references=()
own_snapshot=''
known_hosts_file=''
retry_seconds=600
operator_seconds=3600

# All options except --from and --to, for the command that continues this run.
repeated_options=''

main() {
  if [[ $# -gt 0 && $1 != -* && $1 != help ]]; then
    VERB=$1
    shift
  fi
  load_hosts
  load_steps
  load_stages
  parse_options "$@"
  reassign_single_steps

  read_supplied_password
  # Answers are read from file descriptor 3, because ssh would consume standard input.
  exec 3<&0 </dev/null
  trap clean_up EXIT
  trap 'on_signal 130' INT
  trap 'on_signal 143' TERM HUP
  create_work_directory
  create_askpass_program

  case $VERB in
    '') list_steps ;;
    apply) apply ;;
    undo) undo ;;
    status) for_each_host show_status || fail_for_hosts ;;
    collect) for_each_host collect_evidence || fail_for_hosts ;;
    *) usage_error "unknown verb: $VERB" ;;
  esac
}

on_signal() {
  local status=$1

  trap - EXIT
  trap '' INT TERM HUP
  # The terminal may be gone.
  print_new_notices || true
  clean_up
  if [[ -z $current_step ]]; then
    problem interrupted 'interrupted before any step had started'
    hint 'Run the same command again.'
  else
    problem interrupted "interrupted at step $current_step." \
      'A phase that has started continues on its host'
    hint "To wait for it and continue, run: $(resume_command "$current_step")"
  fi
  if [[ $is_embedded == yes ]]; then
    hint 'Run the same command again.'
  fi
  fail "$status"
}

clean_up() {
  if [[ -n $WORK ]]; then
    stop_jobs
    close_all_connections
    remove_askpass_program
    rm -rf "$WORK"
  fi
}

parse_options() {
  while (($# > 0)); do
    case $1 in
      -h | --help | help)
        sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
        exit 0
        ;;
      --yes)
        assume_yes=yes
        repeated_options+=" $1"
        ;;
      --step)
        asks_for_each_batch=yes
        repeated_options+=" $1"
        ;;
      --verbose)
        is_verbose=yes
        repeated_options+=" $1"
        ;;
      # Only for "etcd-renumber recover", which runs this script several times.
      --embedded) is_embedded=yes ;;
      --accept-outage)
        accept_outage=yes
        repeated_options+=" $1"
        ;;
      --from | --to | --wait | --only | --without | --local | --confirm | --allow-reference | \
        --snapshot | --known-hosts)
        set_option "$1" "${2-}"
        shift
        ;;
      *) usage_error "unknown option: $1" ;;
    esac
    shift
  done
  if [[ $assume_yes == yes && $asks_for_each_batch == yes ]]; then
    usage_error '--yes and --step cannot be combined'
  fi
}

# set_option OPTION VALUE
set_option() {
  local option=$1 value=$2

  case $option in
    --from | --to) require_step_or_stage "$option" "$value" ;;
    --wait) require_number "$option" "$value" ;;
    --only | --without | --local) require_host_name "$option" "$value" ;;
    --confirm) require_confirmable_step "$value" ;;
    --allow-reference) require_reference_id "$value" ;;
    --snapshot) require_snapshot_location "$value" ;;
    --known-hosts) require_readable_file "$option" "$value" ;;
  esac

  case $option in
    --from) from_step=$(step_of_option "$option" "$value") ;;
    --to) to_step=$(step_of_option "$option" "$value") ;;
    --wait)
      retry_seconds=$value
      operator_seconds=$value
      ;;
    --only) only_host=$value ;;
    --local) SSH_TARGETS["$value"]=$THIS_MACHINE ;;
    --without) left_out+="$value " ;;
    --confirm) confirmed+="$value " ;;
    --allow-reference) allowed_references+=("$value") ;;
    --snapshot) own_snapshot=$value ;;
    --known-hosts) known_hosts_file=$value ;;
  esac

  if [[ $option != --from && $option != --to ]]; then
    repeated_options+=" $option $(printf '%q' "$value")"
  fi
}

# require_step_or_stage OPTION VALUE
require_step_or_stage() {
  if [[ $2 == [0-9]* ]]; then
    require_number "$@"
  elif ! contains_word "$2" "${STAGE_NAMES[@]}"; then
    usage_error "$1 needs the number of a step or a stage (${STAGE_NAMES[*]}), not '$2'"
  fi
}

# require_number OPTION VALUE
require_number() {
  # Matches 1 to 999999.
  local positive_number='^[1-9][0-9]{0,5}$'

  if [[ ! $2 =~ $positive_number ]]; then
    usage_error "$1 needs a number from 1 to 999999, not '$2'"
  fi
}

# require_readable_file OPTION VALUE
require_readable_file() {
  if [[ ! -f $2 || ! -r $2 ]]; then
    usage_error "$1 needs a file that can be read, not '$2'"
  fi
}

# require_host_name OPTION VALUE
require_host_name() {
  if ! contains_word "$2" "${HOST_NAMES[@]}"; then
    problem unknown-host "$1: this change has no host '$2'"
    hint "The hosts are: ${HOST_NAMES[*]}"
    fail 2
  fi
}

# Accepts every manual phase of this release, so that many clusters can share the same options.
# Other phases rarely ask for a confirmation, and get it only by their number.
require_confirmable_step() {
  local value=$1
  local step

  if contains_word "$value" "${MANUAL_PHASES[@]}"; then
    return 0
  fi
  for step in "${!STEP_KIND[@]}"; do
    if [[ $step == "$value" && ${STEP_KIND[step]} != address ]]; then
      return 0
    fi
  done
  problem not-a-manual-step "--confirm: '$value' is not a step that can be confirmed"
  hint "Give the number of the step, or one of these names: ${MANUAL_PHASES[*]}"
  fail 2
}

require_reference_id() {
  # Matches "node:worker3". systemd-run would expand "$" and "%".
  local reference_id='^[a-z][^$%[:space:][:cntrl:]]*$'

  if [[ $MOVES_CLUSTER == no ]]; then
    usage_error '--allow-reference is valid only for a move of the whole cluster'
  fi
  if [[ ! $1 =~ $reference_id ]]; then
    usage_error "--allow-reference needs an ID as the runbook has printed it, not '$1'"
  fi
}

require_snapshot_location() {
  local value=$1

  if ! contains_word restore "${STEP_NAME[@]}"; then
    usage_error '--snapshot is valid only for the method "restore"'
  fi
  if [[ $value != *:/* ]]; then
    usage_error "--snapshot needs HOST:/FILE, not '$value'"
  fi
  require_host_name --snapshot "${value%%:*}"
}

usage_error() {
  problem usage "$@"
  hint "Run: $RUN_SH --help"
  fail 2
}

# contains_word WORD [LIST...]
contains_word() {
  local wanted=$1
  local word

  for word in "${@:2}"; do
    if [[ $word == "$wanted" ]]; then
      return 0
    fi
  done
  return 1
}

# ---------------------------------------------------------------------------------------- the plan

# The columns of STEPS, by step number.
STEP_BATCH=() STEP_HOST=() STEP_KIND=() STEP_NAME=() STEP_INSTRUCTION=()

# The columns of TIMED_STEPS: each of the two steps, by the number of the other one.
CONFIRMING_STEP=() ARMING_STEP=()

# The numbers of the selected steps that are not done.
open_steps=' '

# The numbers of the steps whose planned host is left out, with a space before and after each.
reassigned_steps=' '

load_steps() {
  local row step batch host kind name instruction confirming

  for row in "${STEPS[@]}"; do
    read -r step batch host kind name instruction <<<"$row"
    STEP_BATCH[step]=$batch
    STEP_HOST[step]=$host
    STEP_KIND[step]=$kind
    STEP_NAME[step]=$name
    STEP_INSTRUCTION[step]=$instruction
  done
  for row in ${TIMED_STEPS[@]+"${TIMED_STEPS[@]}"}; do
    read -r step confirming <<<"$row"
    CONFIRMING_STEP[step]=$confirming
    ARMING_STEP[confirming]=$step
  done
}

# A step that runs once per cluster goes to the first of its hosts that --without has not left out.
reassign_single_steps() {
  local row step candidates host

  for row in ${SINGLE_STEPS[@]+"${SINGLE_STEPS[@]}"}; do
    read -r step candidates <<<"$row"
    for host in $candidates; do
      if ! is_left_out "$host"; then
        STEP_HOST[step]=$host
        break
      fi
      reassigned_steps+="$step "
    done
  done
}

# Prints the numbers of the steps whose hosts are selected.
selected_steps() {
  local step

  for step in "${!STEP_HOST[@]}"; do
    if is_selected "${STEP_HOST[step]}"; then
      printf '%s\n' "$step"
    fi
  done
}

describe_step() {
  local step=$1

  case ${STEP_KIND[step]} in
    phase) echo "bash runbook.sh apply ${STEP_NAME[step]}" ;;
    manual) echo "manual step ${STEP_NAME[step]}" ;;
    address) echo "${STEP_INSTRUCTION[step]}" ;;
  esac
}

# Sets open_steps from what the hosts have reported. Steps that were run by hand count too.
find_open_steps() {
  local step host name completed
  local -A remaining=()
  local -a open=()

  for step in $(selected_steps); do
    host=${STEP_HOST[step]}
    name=${STEP_NAME[step]}
    completed=${remaining[$host]-${completed_on[$host]-}}
    if [[ $completed == *" $name "* ]] && ! is_reversed_manual_step "$step"; then
      # A phase can appear twice, so only what was completed after it counts for later steps.
      remaining[$host]=" ${completed#*" $name "}"
    elif ! address_step_is_done "$host" "$name"; then
      open[step]=yes
      # A timer takes back what was not confirmed.
      open[${ARMING_STEP[step]-$step}]=yes
    fi
  done
  open_steps=" ${!open[*]} "
}

list_steps() {
  local step next state stage=''

  for_each_host show_target || true
  find_open_steps
  read -r next _ <<<"$open_steps"

  for step in $(selected_steps); do
    if [[ ${STEP_STAGE[step]} != "$stage" ]]; then
      stage=${STEP_STAGE[step]}
      print_stage_heading "$stage"
    fi
    if [[ $step == "$next" ]]; then
      state='open  <- next'
    elif [[ $open_steps == *" $step "* ]]; then
      state='open'
    else
      state='done'
    fi
    printf '%4s  %-12s  %-42s  %s\n' \
      "$step" "${STEP_HOST[step]}" "$(describe_step "$step")" "$state"
  done

  if [[ -n $next ]]; then
    printf '\nTo continue, run: %s\n' "$RUN_SH apply$repeated_options${to_step:+ --to $to_step}"
  else
    printf '\nAll steps are done.\n'
  fi
}

apply() {
  local first=$from_step last=${to_step:-999999}
  local step
  local -a steps=()

  begin_run
  find_open_steps
  if [[ -z $first ]]; then
    read -r first _ <<<"$open_steps 999999"
  fi

  for step in $(selected_steps); do
    if ((step < first || step > last)); then
      continue
    fi
    # A step that confirms another one runs together with it, even if --to would end before it.
    if [[ -n ${ARMING_STEP[step]-} ]] && ((ARMING_STEP[step] >= first)); then
      continue
    fi
    steps+=("$step")
  done

  if ((${#steps[@]} > 0)); then
    require_manual_steps_before "${steps[0]}"
    run_in_batches "${steps[@]}"
  fi
  print_apply_result ${steps[@]+"${steps[@]}"}
}

# What apply and undo do first.
begin_run() {
  start_log
  require_reviewed_folder
  require_signatures
  if [[ $CUTS_OVER == yes ]]; then
    wait_for_absent_hosts
  fi
  for_each_host trace_target || fail_for_hosts
  trap end_run EXIT
}

end_run() {
  for_each_host collect_evidence || true
  clean_up
}

# apply_step STEP
apply_step() {
  local step=$1
  local confirming=${CONFIRMING_STEP[step]-}

  begin_step "$step"
  if [[ -n $confirming ]]; then
    run_arming_phase "$step"
  elif [[ -n ${ARMING_STEP[step]-} ]]; then
    run_confirming_phase "$step"
  else
    case ${STEP_KIND[step]} in
      phase) run_phase "${STEP_HOST[step]}" "${STEP_NAME[step]}" ;;
      manual) run_manual_step "$step" ;;
      address) change_address "$step" ;;
    esac
  fi
  end_step 0

  # The timer is running, so this host does not wait for the others in its batch.
  if [[ -n $confirming ]]; then
    apply_step "$confirming"
  fi
}

# resume_command STEP
resume_command() {
  local step=$1
  local options=$repeated_options${to_step:+ --to $to_step}

  if [[ $VERB == undo ]]; then
    printf '%s\n' "$RUN_SH undo$options"
  else
    printf '%s\n' "$RUN_SH apply --from ${ARMING_STEP[step]-$step}$options"
  fi
}

# ------------------------------------------------------------------------------------------- stages
# A stage is a range of steps. Without --yes, run.sh asks at the start and before some stages.

# The columns of STAGES, by stage name.
STAGE_NAMES=()
declare -A STAGE_NUMBER=() STAGE_FIRST=() STAGE_LAST=()
declare -A STAGE_TITLE=() STAGE_QUESTION=() STAGE_STATE=()

# The name of each step's stage, by step number.
STEP_STAGE=()

# Empty until the first batch is announced.
current_stage=''

load_stages() {
  local row stage first last title question state step

  for row in "${STAGES[@]}"; do
    IFS='|' read -r stage first last title question state <<<"$row"
    STAGE_NAMES+=("$stage")
    STAGE_NUMBER[$stage]=${#STAGE_NAMES[@]}
    STAGE_FIRST[$stage]=$first
    STAGE_LAST[$stage]=$last
    STAGE_TITLE[$stage]=$title
    STAGE_QUESTION[$stage]=$question
    STAGE_STATE[$stage]=$state
    for ((step = first; step <= last; step++)); do
      STEP_STAGE[step]=$stage
    done
  done
}

# step_of_option --from|--to NUMBER|STAGE
# Both options include the whole stage.
step_of_option() {
  local option=$1 value=$2

  if ! contains_word "$value" "${STAGE_NAMES[@]}"; then
    echo "$value"
  elif [[ $option == --to && $VERB != undo ]]; then
    echo "${STAGE_LAST[$value]}"
  else
    echo "${STAGE_FIRST[$value]}"
  fi
}

# print_opening STEP...
print_opening() {
  local step stage=''

  if [[ $is_embedded == yes ]]; then
    return 0
  fi
  print_line "$CHANGE on $CLUSTER: $VERB, steps $(step_range "$@")"
  print_line "Log: $SHOWN_LOG"
  if [[ $VERB == undo ]]; then
    print_field Impact "$ROLLBACK_IMPACT"
  elif [[ $assume_yes == no ]]; then
    print_line ''
    for step in "$@"; do
      if [[ ${STEP_STAGE[step]} != "$stage" ]]; then
        stage=${STEP_STAGE[step]}
        print_field "$stage" "${STAGE_TITLE[$stage]}${STAGE_QUESTION[$stage]:+ (asks first)}"
      fi
    done
  fi
}

# enter_stage_of STEP
enter_stage_of() {
  local step=$1
  local stage=${STEP_STAGE[step]}

  if [[ $stage == "$current_stage" ]]; then
    return 0
  fi
  # With --step, the question about the batch follows.
  if [[ $asks_for_each_batch == no ]]; then
    if [[ $VERB == apply && -n ${STAGE_QUESTION[$stage]} ]]; then
      require_consent "$step" "${STAGE_QUESTION[$stage]}"
    elif [[ -z $current_stage ]]; then
      require_consent "$step" 'Start?'
    fi
  fi
  if [[ $is_embedded == no ]] || begins_stage "$step"; then
    print_stage_heading "$stage"
  fi
  current_stage=$stage
}

# Succeeds if no selected step of the same stage comes before this one.
begins_stage() {
  local step=$1
  local earlier

  for ((earlier = ${STAGE_FIRST[${STEP_STAGE[step]}]}; earlier < step; earlier++)); do
    if is_selected "${STEP_HOST[earlier]}"; then
      return 1
    fi
  done
}

print_stage_heading() {
  local stage=$1
  local position="${STAGE_NUMBER[$stage]} of ${#STAGE_NAMES[@]}"

  print_line ''
  if [[ $VERB == undo ]]; then
    print_styled "$BOLD" "== Roll back stage $position, $stage"
  elif [[ $is_embedded == yes ]]; then
    print_styled "$BOLD" "== Stage $stage: ${STAGE_TITLE[$stage]}"
  else
    print_styled "$BOLD" "== Stage $position, $stage: ${STAGE_TITLE[$stage]}"
  fi
}

# Succeeds if this is the first step after the hold.
follows_hold() {
  [[ $VERB == apply && ${STEP_STAGE[${STAGE_FIRST[${STEP_STAGE[$1]}]} - 1]-} == hold ]] &&
    begins_stage "$1"
}

# print_hold_before STEP
# With --yes too, the output must show what no host has checked.
print_hold_before() {
  if follows_hold "$1"; then
    print_line ''
    print_field HOLD "${HOLD_NOTES[@]}"
  fi
}

# require_consent STEP QUESTION
require_consent() {
  local step=$1 question=$2

  if [[ $assume_yes == no ]] && ! operator_agrees "$question"; then
    problem stopped "stopped before step $step"
    hint "To continue, run: $(resume_command "$(step_after_pause "$step")")"
    fail 3
  fi
}

# After a pause, the findings of the hold are out of date.
step_after_pause() {
  if follows_hold "$1"; then
    echo "${STAGE_FIRST[hold]}"
  else
    echo "$1"
  fi
}

operator_agrees() {
  local answer=''

  read -r -u 3 -p $'\n'"$1 [y/N] " answer || true
  log_line "$1 Answer: $answer"
  [[ $answer == y ]]
}

# ------------------------------------------------------------------------------------------ batches
# A batch is one step, or the same step on several hosts. Each host's part runs as a job.

# In a job, the step that is running. Otherwise, the first step of the batch that is running.
current_step=''

# The steps that have asked for a confirmation, and so run a second time.
asking_steps=' '

batch_started=0

# run_in_batches STEP...
run_in_batches() {
  local step batch
  local previous=''
  local -a batches=()

  for step in "$@"; do
    if [[ ${STEP_BATCH[step]} != "$previous" ]]; then
      previous=${STEP_BATCH[step]}
      batches+=('')
    fi
    batches[${#batches[@]} - 1]+=" $step"
  done

  print_opening "$@"
  # shellcheck disable=SC2086 # One step per word.
  for batch in "${batches[@]}"; do
    announce_batch $batch
    keep_log
    batch_started=$(uptime_tenths)
    run_batch $batch
    print_batch_result ok $batch
    add_to_summary "$(($(uptime_tenths) - batch_started))" "${batch##* }"
  done
  trace_summary
}

# announce_batch STEP...
announce_batch() {
  local first=$1
  local step question='Run this step?'

  current_step=$first
  print_hold_before "$first"
  enter_stage_of "$first"
  for step in "$@"; do
    if [[ $VERB == undo ]]; then
      announce_step "$step" "$(describe_undo "$step")"
      continue
    fi
    announce_step "$step" "$(describe_step "$step")"
    if [[ -n ${CONFIRMING_STEP[step]-} ]]; then
      announce_step "${CONFIRMING_STEP[step]}" "$(describe_step "${CONFIRMING_STEP[step]}")"
      question='Run these steps?'
    fi
  done
  if (($# > 1)); then
    question='Run these steps? The hosts work at the same time.'
  fi
  if [[ $asks_for_each_batch == yes ]]; then
    require_consent "$first" "$question"
  fi
}

# announce_step STEP DESCRIPTION
announce_step() {
  local heading="== Step $1 of ${#STEPS[@]}, ${STEP_HOST[$1]}: $2"

  if [[ $asks_for_each_batch == yes ]]; then
    print_line "$heading"
  else
    trace print_line "$heading"
  fi
}

# run_batch STEP...
# Waits for all hosts, and exits if any of them has failed.
run_batch() {
  local step result=stop
  local -a failed=() unconfirmed=()

  for step in "$@"; do
    set_activity "${STEP_HOST[step]}" ''
    start_job "${STEP_HOST[step]}" "${VERB}_step" "$step"
  done
  watch_jobs "$@"

  for step in "$@"; do
    load_job_result "${STEP_HOST[step]}"
    if ((job_status != 0)); then
      failed+=("$step")
    fi
    if ((job_status != 0 && job_status != 3)); then
      result=FAIL
    fi
    if ((job_status == 3)) && [[ $problem_code == confirmation-required ]]; then
      unconfirmed+=("$step")
    fi
  done
  if ((${#failed[@]} == 0)); then
    return 0
  fi

  # Jobs cannot ask, because they share the terminal. One answer counts for all of them.
  if ((${#unconfirmed[@]} == ${#failed[@]})) && operator_confirms "${unconfirmed[@]}"; then
    confirmed+="${unconfirmed[*]} "
    asking_steps+="${unconfirmed[*]} "
    run_batch "${unconfirmed[@]}"
    return 0
  fi
  for step in ${unconfirmed[@]+"${unconfirmed[@]}"}; do
    record_event end "$step" 3
  done
  print_batch_result "$result" "${failed[@]}"
  fail_for_batch "${failed[@]}"
}

# --------------------------------------------------------------------------------- a step in a job

step_started=0

begin_step() {
  current_step=$1
  step_started=$(uptime_tenths)
  if [[ $asking_steps != *" $current_step "* ]]; then
    record_event begin "$current_step" 0
  fi
}

# end_step STATUS
end_step() {
  local status=$1 result='is done'

  if ((status != 0)); then
    result='has failed'
  fi
  record_event end "$current_step" "$status"
  trace print_for "${STEP_HOST[current_step]}" \
    "Step $current_step $result after $(time_since "$step_started")."
}

# fail_step STATUS [HINT...]
# Ends the current step and its job with the latest problem.
fail_step() {
  end_step "$1"
  problem "$problem_code" "step $current_step, ${STEP_HOST[current_step]}: $problem_text"
  hint "${@:2}"
  exit_job "$1"
}

# ------------------------------------------------------------------------------------------ phases

# The result of the latest run of a runbook. The status is a number, or "killed".
runbook_status='' runbook_code='' runbook_error='' runbook_hint=''

# run_phase HOST PHASE
run_phase() {
  local host=$1 phase=$2

  if [[ $phase == restore ]]; then
    deliver_snapshot "$host"
    run_until_ready "$host" apply restore "${restore_arguments[@]}"
  else
    run_until_ready "$host" apply "$phase"
  fi
}

# run_until_ready HOST VERB PHASE [ARGUMENT...]
# Retries after exit status 3 and after a failed verify, because neither has changed anything.
run_until_ready() {
  local host=$1 verb=$2
  local deadline=$(($(uptime_seconds) + retry_seconds))
  local output=all reported='' pause=1
  local -a confirmation=()

  while true; do
    run_runbook "$host" "$output" "${@:2}" ${confirmation[@]+"${confirmation[@]}"}
    if [[ $runbook_status == 0 ]]; then
      return 0
    fi
    if [[ $runbook_code == confirmation-required && ${#confirmation[@]} == 0 ]]; then
      if [[ $assume_yes == no ]] && ! is_confirmed "$current_step"; then
        print_for "$host" "Step $current_step needs your confirmation: $runbook_error"
        print_runbook_hint "$host"
      fi
      require_confirmation "$current_step" "$runbook_error"
      confirmation=(--confirm)
      continue
    fi
    if ! is_not_ready "$verb" "$runbook_status" || (($(uptime_seconds) >= deadline)); then
      fail_for_runbook
    fi
    if [[ $runbook_error != "$reported" ]]; then
      reported=$runbook_error
      print_for "$host" "Not ready: $runbook_error [$runbook_code]." \
        "Retrying for up to $((deadline - $(uptime_seconds))) s."
      print_runbook_hint "$host"
    fi
    output=progress
    sleep "$pause"
    pause=$((pause < 5 ? pause * 2 : 10))
  done
}

print_runbook_hint() {
  if [[ -n $runbook_hint ]]; then
    print_for "$1" "     Hint: $runbook_hint"
  fi
}

# is_not_ready VERB STATUS
is_not_ready() {
  [[ $2 == 3 || ($1 == verify && $2 == 1) ]]
}

fail_for_runbook() {
  # After an error that the runbook did not expect, only its output shows the cause.
  if [[ $is_verbose == no && $runbook_code == step-failed ]]; then
    tail -n 8 "$WORK/$JOB_HOST.lines" | print_stream_for "$JOB_HOST"
  fi
  if [[ $runbook_code == rolled-back && -n ${ARMING_STEP[current_step]-} ]]; then
    print_for "${STEP_HOST[current_step]}" \
      "The host has rolled back step ${ARMING_STEP[current_step]} by itself."
  fi
  if [[ $runbook_status == [1-5] ]]; then
    problem "$runbook_code" "$runbook_error"
    fail_step "$runbook_status"
  fi
  problem phase-killed 'the phase was killed on the host, by a signal or a reboot'
  fail_step 1
}

# run_runbook HOST all|progress VERB PHASE [ARGUMENT...]
# Runs the host's runbook once, with the options that apply to it, and sets the runbook_* variables.
run_runbook() {
  local host=$1 output=$2
  local -a arguments=("${@:3}")
  local name id

  # Other runbooks do not know the workers, and accept only the names of members.
  for name in $left_out; do
    if [[ $MOVES_CLUSTER == yes ]] || is_member "$name"; then
      arguments+=(--without "$name")
    fi
  done
  for id in ${allowed_references[@]+"${allowed_references[@]}"}; do
    arguments+=(--allow-reference "$id")
  done
  if [[ $accept_outage == yes ]] && is_member "$host"; then
    arguments+=(--accept-outage)
  fi

  copy_folder "$host"
  follow_runbook "$host" "$output" "${arguments[@]}"
}

# follow_runbook HOST all|progress VERB PHASE [ARGUMENT...]
# Starts the runbook and traces its output. The run does not depend on the connection: if that
# breaks, this function connects again and continues at the same line of the output.
# With "progress", the output is traced only if the run gets further than "not ready".
follow_runbook() {
  local host=$1 output=$2 verb=$3 phase=$4
  local next_line=1 held_back=''
  local run line
  local -a identity=("$host" "${MANIFEST[$host]}" "${MANIFEST_CHECKSUMS[$host]}"
    "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}" "${FOLDER_CHECKSUM[$host]}")

  run=$(timestamp | tr -dc 0-9)-$verb-$phase
  runbook_status='' runbook_code=step-failed runbook_error='' runbook_hint=''
  : >"$WORK/$host.lines"

  while true; do
    while IFS= read -r line; do
      case $line in
        '' | not-started) continue ;;
        'exit '*)
          runbook_status=${line#exit }
          continue
          ;;
        '| '*)
          next_line=$((next_line + 1))
          line=${line#| }
          ;;
      esac
      parse_runbook_error "$line"
      observe_runbook_line "$host" "$line"
      printf '%s\n' "$line" >>"$WORK/$host.lines"
      held_back+=$line$'\n'
      # The runbook prints each command that it runs with this prefix.
      if [[ $output == all || $line == '    # '* ]]; then
        output=all
        trace print_lines_for "$host" "$held_back"
        held_back=''
      fi
    done < <(on_host "$host" check_and_follow "${identity[@]}" "$run" "$next_line" "$OPERATOR" \
      bash runbook.sh "${@:3}" 2>/dev/null)

    if [[ -n $runbook_status ]]; then
      break
    fi
    reconnect "$host"
    copy_folder "$host"
  done

  runbook_error=${runbook_error:-"runbook.sh exited with status $runbook_status"}
  if ! is_not_ready "$verb" "$runbook_status"; then
    trace print_lines_for "$host" "$held_back"
  fi
}

# Connects again after the connection has broken during the current step.
reconnect() {
  if [[ $VERB == apply && -n ${ARMING_STEP[current_step]-} ]]; then
    wait_until_confirmable "$1"
  elif [[ $VERB == apply && -n ${CONFIRMING_STEP[current_step]-} ]]; then
    retry_connection "$1" 900 "$ROLLBACK_NOTE" connect "$1"
  else
    wait_for_host "$1"
  fi
}

# parse_runbook_error LINE
# Keeps the first error and the first hint of a run.
parse_runbook_error() {
  local line=$1
  # Matches "the disk is full [no-space]".
  local text_with_code='^(.*) \[([a-z0-9-]+)\]$'

  if [[ $line == 'runbook.sh: hint: '* ]]; then
    runbook_hint=${runbook_hint:-${line#runbook.sh: hint: }}
  elif [[ $line == 'runbook.sh: '* && -z $runbook_error ]]; then
    runbook_error=${line#runbook.sh: }
    if [[ $runbook_error =~ $text_with_code ]]; then
      runbook_error=${BASH_REMATCH[1]}
      runbook_code=${BASH_REMATCH[2]}
    fi
  fi
}

# ------------------------------------------------------------------------------ phases with a timer
# A phase that can cut a host off arms a timer there, which rolls the phase back. The host's next
# phase stops the timer. It runs over a new connection, as proof that the host can still be reached.

readonly ROLLBACK_NOTE='The host rolls itself back about two minutes after the change.'

run_arming_phase() {
  local step=$1
  local host=${STEP_HOST[step]}

  wait_for_address "$host" "${NEW_ADDRESS[$host]}"
  run_phase "$host" "${STEP_NAME[step]}"
}

run_confirming_phase() {
  local step=$1
  local host=${STEP_HOST[step]}

  wait_until_confirmable "$host"
  run_phase "$host" "${STEP_NAME[step]}"
}

wait_until_confirmable() {
  retry_connection "$1" 900 "$ROLLBACK_NOTE" may_confirm "$1"
}

# Another address than the new one proves nothing, so it is used only once the timer has gone.
# The confirming phase then reports the rollback.
may_confirm() {
  local host=$1
  local error

  if connect_to_address "$host" "${NEW_ADDRESS[$host]}"; then
    return 0
  fi
  error=$connection_error
  if connect "$host" && [[ $(on_host "$host" rollback_timer 2>/dev/null) == none ]]; then
    return 0
  fi
  connection_error=$error
  return 1
}

# ------------------------------------------------------------------------------------ manual steps

# The operator does the work. The phase only checks it, and is repeated until the check passes.
run_manual_step() {
  local step=$1
  local host=${STEP_HOST[step]} phase=${STEP_NAME[step]}
  local deadline=$(($(uptime_seconds) + operator_seconds))
  local output=all reported=''
  local began seconds
  local -a confirmation=()

  while true; do
    began=$(uptime_seconds)
    run_runbook "$host" "$output" apply "$phase" ${confirmation[@]+"${confirmation[@]}"}
    output=progress
    case $runbook_status in
      0) return 0 ;;
      3) ;;
      *) fail_for_runbook ;;
    esac

    # A confirmation replaces only a check that is impossible, never a check that has failed.
    if [[ $runbook_code == confirmation-required && ${#confirmation[@]} == 0 ]]; then
      if ! is_confirmed "$step"; then
        print_manual_step "$step"
      fi
      require_confirmation "$step" "$runbook_error"
      confirmation=(--confirm)
      continue
    fi

    if [[ $runbook_error != "$reported" ]]; then
      reported=$runbook_error
      print_manual_step "$step"
      print_for "$host" "Checking every few seconds for up to $operator_seconds s."
    fi
    if (($(uptime_seconds) >= deadline)); then
      problem manual-step-not-done "timed out after $operator_seconds s waiting for the manual" \
        "step $phase: $runbook_error [$runbook_code]"
      fail_step 3
    fi
    # A slow check searches a large cluster, and must not keep its API busy all the time.
    seconds=$(($(uptime_seconds) - began))
    sleep $((seconds > 3 ? seconds : 3))
  done
}

print_manual_step() {
  local step=$1
  local host=${STEP_HOST[step]}

  print_for "$host" "NOW: manual step $step, ${STEP_NAME[step]}: ${STEP_INSTRUCTION[step]}"
  print_for "$host" "     Found: $runbook_error"
  print_runbook_hint "$host"
}

is_confirmed() {
  local step=$1

  [[ $confirmed == *" $step "* || $confirmed == *" ${STEP_NAME[step]} "* ]]
}

# require_confirmation STEP REASON
# Without a confirmation, the job ends. run_batch then asks the operator, and starts it again.
require_confirmation() {
  local step=$1 reason=$2

  if ! is_confirmed "$step"; then
    problem confirmation-required "step $step, ${STEP_HOST[step]}:" \
      "${STEP_NAME[step]} needs your confirmation: $reason"
    exit_job 3
  fi
  record_event confirmed "$step" 0
}

# operator_confirms STEP...
operator_confirms() {
  local step names=''

  for step in "$@"; do
    names+=" ${STEP_HOST[step]}"
  done
  print_new_notices
  [[ $assume_yes == no ]] && operator_agrees "Do you confirm what is described above, for$names?"
}

# require_manual_steps_before STEP
# --from may pass over an open manual step only if --confirm names it. The evidence records that.
require_manual_steps_before() {
  local first=$1
  local step
  local -a skipped=()

  for step in $open_steps; do
    if ((step >= first)) || [[ ${STEP_KIND[step]} != manual ]]; then
      continue
    fi
    if ! is_confirmed "$step"; then
      problem manual-step-skipped "--from $from_step would skip the manual step $step," \
        "${STEP_NAME[step]} on ${STEP_HOST[step]}, which has not been checked"
      hint "Run: $(resume_command "$step"). To skip its check instead, add: --confirm $step"
      fail 3
    fi
    skipped+=("$step")
  done

  for step in ${skipped[@]+"${skipped[@]}"}; do
    print_for "${STEP_HOST[step]}" "WARNING: the manual step $step, ${STEP_NAME[step]}," \
      'is confirmed but not checked. [step-skipped]'
    record_event passed "$step" 0
  done
}

# --------------------------------------------------------------------------------- address changes

# The mapping's address_command changes the address, or else the operator does.
change_address() {
  local step=$1
  local host=${STEP_HOST[step]} action=${STEP_NAME[step]} instruction=${STEP_INSTRUCTION[step]}

  if ! refresh "$host" || ! address_step_is_done "$host" "$action"; then
    if [[ $CUTS_OVER == yes ]]; then
      require_ready_for_shutdown "$step"
    elif [[ $action == remove ]]; then
      require_old_address_unused "$host"
    elif [[ $action == replace ]]; then
      require_etcd_stopped "$host"
    fi
    if [[ -n $ADDRESS_COMMAND ]]; then
      run_address_command "$host" "$action"
    else
      print_address_change "$host" "$instruction"
    fi
  fi
  wait_for_address_change "$host" "$instruction" address_has_changed "$host" "$action"
}

# print_address_change HOST INSTRUCTION
print_address_change() {
  local host=$1 instruction=$2

  if [[ $CUTS_OVER == no ]]; then
    instruction+=", also in the host's network configuration"
  fi
  print_for "$host" "NOW: $instruction. Waiting for up to $operator_seconds s."
}

# wait_for_address_change HOST INSTRUCTION CHECK...
wait_for_address_change() {
  local host=$1 instruction=$2
  local deadline=$(($(uptime_seconds) + operator_seconds))

  until "${@:3}"; do
    if (($(uptime_seconds) >= deadline)); then
      problem address-not-changed "timed out after $operator_seconds s waiting for this change:" \
        "$instruction${connection_error:+. $connection_error}"
      fail_step 3
    fi
    sleep 2
  done
  print_for "$host" "Done: $instruction"
}

# address_has_changed HOST ACTION
# If ssh may use the new address, only that one counts, so that it is tested in time.
address_has_changed() {
  local host=$1 action=$2

  connect_to_address "$host" "${NEW_ADDRESS[$host]}" && address_step_is_done "$host" "$action"
}

# address_step_is_done HOST ACTION
address_step_is_done() {
  local host=$1 action=$2

  case $action in
    add) [[ ${has_new_address[$host]-} == yes ]] ;;
    remove | replace) [[ ${has_new_address[$host]-} == yes && ${has_old_address[$host]-} == no ]] ;;
    *) return 1 ;;
  esac
}

require_old_address_unused() {
  local host=$1

  wait_for_address "$host" "${NEW_ADDRESS[$host]}"
  run_until_ready "$host" verify "$VERIFY_BEFORE_REMOVE"
}

# A host that does not answer at all may be in the middle of its address change.
require_etcd_stopped() {
  local host=$1

  if ! refresh "$host"; then
    return 0
  fi
  if ! has_completed "$host" leave && ! has_completed "$host" quiesce; then
    problem etcd-not-stopped 'etcd has not been stopped for the address change'
    fail_step 3 'Run "bash run.sh apply" without --from. It continues at the first open step.'
  fi
}

# run_address_command HOST ACTION
run_address_command() {
  local host=$1 action=$2
  local status=0
  local -a command

  read -ra command <<<"$ADDRESS_COMMAND"
  command+=("$host" "$action" "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}")
  print_host_line "$host" "# ${command[*]}"
  "${command[@]}" > >(print_stream_for "$host") 2>&1 || status=$?
  if ((status != 0)); then
    problem address-command-failed "exit status $status from: ${command[*]}"
    fail_step 1
  fi
}

# ---------------------------------------------------------------------------------------- cut-over
# In the step "replace" of a cut-over, the operator shuts the nodes down and boots them elsewhere.

# A run can begin while the nodes are on their way.
wait_for_absent_hosts() {
  local deadline=$(($(uptime_seconds) + operator_seconds))
  local reported=''

  until for_each_host true >"$WORK/absent"; do
    if [[ $failed_hosts_code != unreachable ]] || (($(uptime_seconds) >= deadline)); then
      return 0
    fi
    if [[ $failed_hosts != "$reported" ]]; then
      reported=$failed_hosts
      cat "$WORK/absent"
      print_prose "Waiting for up to $((deadline - $(uptime_seconds))) s for:$failed_hosts." \
        'To continue without a node, press Ctrl-C and add: --without NAME'
    fi
    sleep 2
  done
}

configures_next_boot() {
  contains_word "${STEP_NAME[$1]}" next-boot check-next-boot
}

# require_ready_for_shutdown STEP
# --from could pass over the step without which the node would boot with its old address.
require_ready_for_shutdown() {
  local step=$1
  local host=${STEP_HOST[step]} previous=$((step - 1))

  until [[ ${STEP_HOST[previous]} == "$host" ]]; do
    previous=$((previous - 1))
  done
  if ((previous < ${from_step:-1})) && [[ $open_steps == *" $previous "* ]] &&
    ! is_confirmed "$previous"; then
    problem phase-not-completed "step $previous, ${STEP_NAME[previous]}, has not been completed"
    fail_step 3 'Run "bash run.sh apply" without --from. It continues at the first open step.'
  fi
}

# in_rollback_order STEP...
# Prints the steps. Every node needs its old configuration before the first one is shut down.
in_rollback_order() {
  local step
  local has_shutdown=no

  for step in "$@"; do
    if [[ ${STEP_NAME[step]} == replace && $has_shutdown == no ]]; then
      has_shutdown=yes
      started_boot_steps
    fi
    if [[ $has_shutdown == no ]] || ! configures_next_boot "$step"; then
      printf '%s\n' "$step"
    fi
  done
}

started_boot_steps() {
  local step

  for step in $(selected_steps | sort -rn); do
    if configures_next_boot "$step" && has_started "$step"; then
      printf '%s\n' "$step"
    fi
  done
}

# -------------------------------------------------------------------------- snapshot for a restore

# The database from which all members are restored.
snapshot_host='' snapshot_file='' snapshot_checksum=''

# The words after "runbook.sh apply restore".
restore_arguments=()

# Copies the database to this host. It is piped through this machine, and never stored here.
deliver_snapshot() {
  local host=$1

  if [[ -n $own_snapshot ]]; then
    select_own_snapshot
    restore_arguments=("$snapshot_checksum" older)
  else
    select_newest_snapshot
    restore_arguments=("$snapshot_checksum")
  fi

  # Once the source host is restored itself, another database is in that place.
  wait_for_host "$snapshot_host"
  on_host "$snapshot_host" keep_snapshot "$snapshot_file" "$snapshot_checksum" 2>/dev/null || true

  for _ in 1 2 3 4 5; do
    if has_snapshot "$host"; then
      return 0
    fi
    print_for "$host" "Copying the database of $snapshot_host to $STATE/snapshot.db"
    wait_for_host "$snapshot_host"
    transfer_snapshot "$snapshot_host" "$host" 2>/dev/null || true
  done
  if ! has_snapshot "$host"; then
    problem snapshot-not-copied "$snapshot_file could not be copied from $snapshot_host." \
      'A disk may be full, or the file may have changed'
    fail_step 1
  fi
}

select_own_snapshot() {
  # Matches the start of a line from sha256sum.
  local checksum_line='^([0-9a-f]{64}) '
  local answer

  snapshot_host=${own_snapshot%%:*}
  snapshot_file=${own_snapshot#*:}
  wait_for_host "$snapshot_host"
  answer=$(on_host "$snapshot_host" checksum "$snapshot_file" 2>/dev/null) || true
  if [[ ! $answer =~ $checksum_line ]]; then
    problem snapshot-missing "$snapshot_file cannot be read on $snapshot_host"
    fail_step 3
  fi
  snapshot_checksum=${BASH_REMATCH[1]}
}

# Selects the database with the highest revision, from the lines that quiesce has printed.
select_newest_snapshot() {
  # Matches "snapshot master1 revision=42 sha256=9f86... file=/var/lib/etcd/member/snap/db".
  local with_data='^snapshot [^ ]+ revision=([0-9]{1,18}) sha256=([0-9a-f]{64}) file=(/[^ ]+)$'
  local highest=-1
  local host line

  for host in "${HOST_NAMES[@]}"; do
    if ! is_member "$host" || is_left_out "$host"; then
      continue
    fi
    wait_for_host "$host"
    line=$(on_host "$host" snapshot_line "$host" 2>/dev/null) || true
    if [[ -z $line ]] || ! has_completed "$host" quiesce; then
      problem revision-unknown "the revision of $host is unknown, because run.sh has not" \
        'completed the phase quiesce there'
      fail_step 3 "Run the quiesce step of $host. If that host is lost, add: --without $host"
    fi
    if [[ $line =~ $with_data ]] && ((10#${BASH_REMATCH[1]} > highest)); then
      highest=$((10#${BASH_REMATCH[1]}))
      snapshot_host=$host
      snapshot_checksum=${BASH_REMATCH[2]}
      snapshot_file=${BASH_REMATCH[3]}
    fi
  done

  if ((highest < 0)); then
    problem no-snapshot 'no member has any data'
    fail_step 3 'Name a snapshot file of your own with: --snapshot HOST:/FILE'
  fi
}

has_snapshot() {
  local host=$1

  wait_for_host "$host"
  [[ $(on_host "$host" checksum "$STATE/snapshot.db" 2>/dev/null) == "$snapshot_checksum "* ]]
}

# transfer_snapshot FROM_HOST TO_HOST
transfer_snapshot() {
  local one_day=86400

  on_host_within "$one_day" "$1" send_snapshot | on_host_within "$one_day" "$2" receive_snapshot
}

# --------------------------------------------------------------------------------------------- undo

# The instructions of UNDO_STEPS, by step number. Steps with nothing to undo are missing.
UNDO_INSTRUCTION=()

# Goes up the table. The hosts' journals show which steps have started, so a rerun continues.
undo() {
  local row step instruction
  local -a steps=()

  require_undo_options
  for row in "${UNDO_STEPS[@]}"; do
    read -r step instruction <<<"$row"
    UNDO_INSTRUCTION[step]=$instruction
  done
  begin_run

  for step in $(selected_steps | sort -rn); do
    if ((step < ${to_step:-1})) || [[ -z ${UNDO_INSTRUCTION[step]-} ]]; then
      continue
    fi
    if has_started "$step" || { ((${#steps[@]} > 0)) && was_taken_over "$step"; }; then
      steps+=("$step")
    fi
  done

  if ((${#steps[@]} > 0)); then
    mapfile -t steps < <(in_rollback_order "${steps[@]}")
    run_in_batches "${steps[@]}"
  fi
  print_undo_result ${steps[@]+"${steps[@]}"}
}

require_undo_options() {
  if [[ $MOVES_CLUSTER == no ]]; then
    problem undo-not-supported 'run.sh can roll back only a move of the whole cluster'
    hint 'Follow "Rollback" in RUNBOOK.md.'
    fail 2
  fi
  if [[ -n $from_step$only_host ]]; then
    usage_error 'undo accepts neither --from nor --only, because later steps depend on earlier ones'
  fi
}

# Succeeds if the step may have changed something, and has not been rolled back since.
has_started() {
  local step=$1
  local host=${STEP_HOST[step]} name=${STEP_NAME[step]}

  case ${STEP_KIND[step]}:$name in
    address:add) [[ ${has_new_address[$host]} == yes ]] ;;
    address:remove | address:replace) [[ ${has_old_address[$host]} == no ]] ;;
    phase:*) [[ ${started_on[$host]} == *" $name "* ]] ;;
    manual:*)
      # The operator may have begun the work even if its check has never passed.
      ! is_reversed_manual_step "$step" &&
        { has_completed "$host" "$name" || [[ -n $(last_event "$step") ]]; }
      ;;
  esac
}

# If the planned host is lost, so is the journal that shows whether its step has run.
was_taken_over() {
  [[ $reassigned_steps == *" $1 "* ]] && ! is_reversed_manual_step "$1"
}

# The host cannot know that the operator has reversed a manual step. Only the evidence shows it.
is_reversed_manual_step() {
  [[ ${STEP_KIND[$1]} == manual && $(last_event "$1") == *'"undo-end"'*'"exit":0,'* ]]
}

# last_event STEP
last_event() {
  grep -sF "\"line\":$1," "$EVIDENCE/run.jsonl" | tail -n 1 || true
}

describe_undo() {
  local step=$1

  if [[ ${STEP_KIND[step]} == manual ]]; then
    echo "reverse the manual step ${STEP_NAME[step]}"
  else
    echo "${UNDO_INSTRUCTION[step]}"
  fi
}

undo_step() {
  local step=$1
  local host=${STEP_HOST[step]} name=${STEP_NAME[step]}

  begin_step "$step"
  # The undo of these steps removes the new address.
  if [[ $name == add || $name == add-address ]]; then
    wait_for_address "$host" "${OLD_ADDRESS[$host]}"
  fi
  case ${STEP_KIND[step]} in
    phase) run_until_ready "$host" undo "$name" ;;
    manual) reverse_manual_step "$step" ;;
    address) reverse_address_change "$step" ;;
  esac
  end_step 0
}

reverse_manual_step() {
  local step=$1

  if ! is_confirmed "$step"; then
    print_for "${STEP_HOST[step]}" "NOW: $(describe_undo "$step"): ${UNDO_INSTRUCTION[step]}"
  fi
  require_confirmation "$step" 'the host cannot check that it was reversed'
}

# address_command is not called, because it was written for the way from OLD to NEW.
reverse_address_change() {
  local step=$1
  local host=${STEP_HOST[step]} instruction=${UNDO_INSTRUCTION[step]}

  print_address_change "$host" "$instruction"
  wait_for_address_change "$host" "$instruction" address_change_is_reversed "$step"
}

address_change_is_reversed() {
  local step=$1
  local host=${STEP_HOST[step]}

  connect_to_address "$host" "${OLD_ADDRESS[$host]}" && ! has_started "$step"
}

# ------------------------------------------------------------------------ this folder and evidence

require_reviewed_folder() {
  local errors

  if ! errors=$(cd "$HERE" && sha256sum --quiet --check SHA256SUMS 2>&1); then
    problem folder-changed "this folder has changed since it was rendered: ${errors//$'\n'/; }"
  elif [[ $(sha256sum <"$HERE/change.json") != "$DIGEST"* ]]; then
    problem folder-changed 'change.json belongs to another plan than run.sh'
  else
    return 0
  fi
  hint 'Use the folder that was reviewed.'
  fail 4
}

# The policy is in this machine's /etc. In the folder, it could be changed along with the files.
require_signatures() {
  local allowed=/etc/etcd-renumber/allowed_signers
  local needed_file=/etc/etcd-renumber/signatures_needed
  # Matches 1 to 99.
  local small_number='^[1-9][0-9]?$'
  local needed=1 count=0 signers=' ' keys=' '
  local file signer result key

  if [[ ! -e $allowed ]]; then
    return 0
  fi
  if [[ -e $needed_file ]]; then
    # read fails if the file does not end with a newline, but it still sets the variable.
    needed=''
    read -r needed <"$needed_file" || true
  fi
  if [[ ! $needed =~ $small_number ]]; then
    problem invalid-signature-count "$needed_file: '$needed' is not a number from 1 to 99"
    hint 'Write the number of required signatures into that file.'
    fail 4
  fi

  for file in "$HERE"/signatures/*.sig; do
    if [[ ! -e $file ]]; then
      continue
    fi
    signer=${file##*/}
    signer=${signer%.sig}
    if ! result=$(verify_signature "$allowed" "$signer" "$file" 2>&1); then
      print_line "not valid: signatures/$signer.sig: ${result##*$'\n'} [invalid-signature]"
      continue
    fi
    key=${result##* }
    print_line "signed by $signer: $key"
    # One person can have two names or two keys, and still counts once.
    if [[ $signers != *" $signer "* && $keys != *" $key "* ]]; then
      count=$((count + 1))
    fi
    signers+="$signer "
    keys+="$key "
  done

  if ((count < needed)); then
    problem too-few-signatures "found $count of $needed signatures that this machine requires"
    hint "A person listed in $allowed must run: etcd-renumber sign ${HERE##*/} --key KEY"
    fail 4
  fi
}

# verify_signature ALLOWED_SIGNERS SIGNER FILE
verify_signature() {
  ssh-keygen -Y verify -f "$1" -I "$2" -n etcd-renumber -s "$3" <"$HERE/SHA256SUMS"
}

# Copies the host's part of this folder to it, unless an intact copy is already there.
copy_folder() {
  local host=$1
  local folder=${FOLDER[$host]}

  if has_reviewed_copy "$host"; then
    return 0
  fi
  trace print_for "$host" "Copying $folder to $STATE/folder"
  # The checksums decide whether the copy has succeeded.
  pack_listed_files "$HERE/$folder" | on_host "$host" unpack_folder 2>/dev/null || true
  refresh "$host" || wait_for_host "$host"
  if ! has_reviewed_copy "$host"; then
    problem copy-differs "the copy of $folder on the host is not as it was rendered." \
      "The host's disk may be full, or the folder was changed on this machine"
    fail_step 4
  fi
}

has_reviewed_copy() {
  [[ ${copy_checksum[$1]} == "${FOLDER_CHECKSUM[$1]}" ]]
}

# Writes a tar archive of SHA256SUMS and the files that it lists. Other files stay here.
pack_listed_files() {
  local directory=$1

  {
    cut -c 67- "$directory/SHA256SUMS"
    echo SHA256SUMS
  } | tar -C "$directory" -cf - -T -
}

# record_event begin|end|confirmed|passed STEP STATUS
# "etcd-renumber report" reads this file. The events of an undo begin with "undo-".
record_event() {
  local event=$1 step=$2 status=$3

  if [[ $VERB == undo ]]; then
    event=undo-$event
  fi
  mkdir -p "$EVIDENCE"
  printf '{"at":"%s","event":"%s","line":%d,"host":"%s","what":"%s","exit":%d,"by":"%s"}\n' \
    "$(timestamp)" "$event" "$step" "${STEP_HOST[step]}" "${STEP_NAME[step]}" "$status" \
    "$OPERATOR" >>"$EVIDENCE/run.jsonl"
}

# Copies the host's journal and outputs to evidence/.
collect_evidence() {
  local host=$1
  local archive=$HERE/evidence/$host.tar

  problem evidence-not-collected 'its evidence could not be copied'
  mkdir -p "$HERE/evidence" || return 1
  if ! on_host "$host" pack_evidence >"$archive" 2>/dev/null; then
    rm -f "$archive"
    return 1
  fi

  if [[ -s $archive ]]; then
    # A link in the archive could make tar overwrite the operator's own files.
    if ! has_only_plain_files "$archive"; then
      problem unsafe-evidence "$archive contains more than plain files, and was not unpacked"
      return 1
    fi
    mkdir -p "$EVIDENCE/$host" || return 1
    tar --no-same-owner -C "$EVIDENCE/$host" -xf "$archive" || return 1
  fi
  rm "$archive"
}

# In tar's listing, a directory begins with "d" and a plain file with "-". Warnings count too.
has_only_plain_files() {
  [[ -z $(tar -tvf "$1" 2>&1 | cut -c 1 | tr -d 'd\n-') ]]
}

# ------------------------------------------------------------------------------------------- hosts

# The columns of HOSTS, by host name.
HOST_NAMES=()
declare -A FOLDER=() FOLDER_CHECKSUM=() MANIFEST=() MANIFEST_CHECKSUMS=()
declare -A OLD_ADDRESS=() NEW_ADDRESS=() SSH_TARGETS=()

# What each host has reported last. Lists of phases have a space before and after each word.
declare -A copy_checksum=() has_new_address=() has_old_address=() started_on=() completed_on=()

# The hosts on which the latest call of for_each_host has failed, and the most serious reason.
failed_hosts='' failed_hosts_code='' failed_hosts_status=0

# By default, the sshd of a bastion host drops logins while ten others are in progress.
readonly PARALLEL_LOGINS=10

load_hosts() {
  local row host folder checksum manifest manifest_checksums old new targets

  for row in "${HOSTS[@]}"; do
    read -r host folder checksum manifest manifest_checksums old new targets <<<"$row"
    HOST_NAMES+=("$host")
    FOLDER[$host]=$folder
    FOLDER_CHECKSUM[$host]=$checksum
    MANIFEST[$host]=$manifest
    MANIFEST_CHECKSUMS[$host]=$manifest_checksums
    OLD_ADDRESS[$host]=$old
    NEW_ADDRESS[$host]=$new
    SSH_TARGETS[$host]=$targets
  done
}

# store_description HOST LINE
# The line comes from remote_describe_host.
store_description() {
  local host=$1 line=$2
  local checksum has_new has_old started completed

  read -r _ _ checksum has_new has_old started completed <<<"$line"
  copy_checksum[$host]=$checksum
  has_new_address[$host]=$has_new
  has_old_address[$host]=$has_old
  started_on[$host]=${started//,/ }
  completed_on[$host]=" $completed "
}

is_member() {
  [[ ${MANIFEST[$1]} != - ]]
}

is_left_out() {
  [[ $left_out == *" $1 "* ]]
}

is_selected() {
  [[ -z $only_host || $1 == "$only_host" ]] && ! is_left_out "$1"
}

# has_completed HOST PHASE
has_completed() {
  [[ ${completed_on[$1]-} == *" $2 "* ]]
}

# for_each_host FUNCTION
# Connects to each selected host and runs "FUNCTION HOST". Fails if that failed for any host.
# The hosts work at the same time, and their output follows in order.
for_each_host() {
  local function=$1
  local host
  local -a hosts=()

  for host in "${HOST_NAMES[@]}"; do
    if is_selected "$host"; then
      hosts+=("$host")
      wait_for_jobs $((PARALLEL_LOGINS - 1))
      start_job "$host" connect_and_run "$function" "$host" >"$WORK/$host.output"
    fi
  done
  wait_for_jobs
  if ask_for_password ${hosts[@]+"${hosts[@]}"}; then
    for_each_host "$@"
    return $?
  fi

  failed_hosts='' failed_hosts_code='' failed_hosts_status=0
  for host in ${hosts[@]+"${hosts[@]}"}; do
    cat "$WORK/$host.output"
    load_job_result "$host"
    if ((job_status != 0)); then
      print_for "$host" "$problem_text [$problem_code]"
      failed_hosts+=" $host"
    fi
    if is_more_serious "$job_status" "$failed_hosts_status"; then
      failed_hosts_code=$problem_code
      failed_hosts_status=$job_status
    fi
  done
  [[ -z $failed_hosts ]]
}

# connect_and_run FUNCTION HOST
connect_and_run() {
  local function=$1 host=$2

  if ! refresh "$host"; then
    problem "$connection_code" "$connection_error"
    exit_job "$connection_status"
  fi
  "$function" "$host" || exit_job 255
}

fail_for_hosts() {
  problem "$failed_hosts_code" "the command has failed for these hosts:$failed_hosts"
  hint 'Fix the causes above, then run the same command again.' \
    'If a host is permanently lost, add: --without NAME'
  fail "$failed_hosts_status"
}

show_target() {
  if [[ ${target_of[$1]} == "$THIS_MACHINE" ]]; then
    print_for "$1" 'is this machine'
  else
    print_for "$1" "answers on ${target_of[$1]}"
  fi
}

trace_target() {
  trace show_target "$1"
}

show_status() {
  local host=$1
  local report

  if ! has_reviewed_copy "$host"; then
    print_for "$host" 'No status: "run.sh apply" has not copied the runbook here yet. [no-runbook]'
    return 0
  fi
  report=$(on_host "$host" status 2>/dev/null) || report+=$'\nThe status is incomplete.'
  print_lines_for "$host" "$report"$'\n'
}

# --------------------------------------------------------------------------------------------- jobs
# A job is a background process that works on one host. It leaves its result in the work directory.

# A private directory for the results of jobs and the sockets of ssh.
WORK=''

job_ids=()

# In a job, the host on which it works.
JOB_HOST=''

# The exit status of the job whose result was loaded last.
job_status=0

create_work_directory() {
  # Matches a short, plain path such as /var/tmp. The path of a socket has at most 103 bytes.
  local short_path='^/[A-Za-z0-9_./-]{1,40}$'
  local parent=/tmp

  if [[ ${TMPDIR-} =~ $short_path ]]; then
    parent=$TMPDIR
  fi
  WORK=$(mktemp -d "$parent/etcd-renumber.XXXXXX")
}

# start_job HOST COMMAND...
start_job() {
  local host=$1

  # This result remains only if the job is killed, or if one of its commands fails unexpectedly.
  problem job-failed "$host: run.sh has failed on this machine; see the messages above"
  hint ''
  runbook_hint=''
  save_job_result "$host" 1
  run_job "$@" &
  job_ids+=("$!")
}

run_job() {
  JOB_HOST=$1
  "${@:2}"
  exit_job 0
}

# exit_job STATUS
exit_job() {
  save_job_result "$JOB_HOST" "$1"
  exit "$1"
}

# save_job_result HOST STATUS
save_job_result() {
  printf '%s\0' "$2" "$problem_code" "$problem_text" "$problem_hint" "$runbook_hint" \
    >"$WORK/$1.result"
}

# Sets job_status and the latest problem, and takes over the connection that the job has made.
load_job_result() {
  local host=$1
  local name

  job_status=1
  for name in job_status problem_code problem_text problem_hint runbook_hint; do
    IFS= read -r -d '' "${name?}"
  done <"$WORK/$host.result"
  load_connection "$host"
}

# wait_for_jobs [COUNT]
# Waits until at most this many jobs remain, by default none.
wait_for_jobs() {
  while ((${#job_ids[@]} > ${1-0})); do
    wait "${job_ids[0]}" || true
    job_ids=("${job_ids[@]:1}")
  done
}

# Background processes ignore Ctrl-C. The phases continue, because they are detached on their hosts.
stop_jobs() {
  local id

  for id in $(jobs -pr); do
    stop_process_tree "$id"
  done 2>/dev/null
  wait_for_jobs 2>/dev/null
}

stop_process_tree() {
  local id=$1
  local child

  # A process that is paused cannot start another child.
  kill -STOP "$id" || return 0
  for child in $(cat /proc/"$id"/task/*/children || pgrep -P "$id"); do
    stop_process_tree "$child"
  done
  kill -TERM "$id" || true
  kill -CONT "$id" || true
}

# is_more_serious STATUS OTHER_STATUS
# A host that may be half changed comes first, and one that is only not ready comes last.
is_more_serious() {
  local ranking=' 5 1 4 2 255 3 0 '

  [[ $ranking == *" $1 "* && " ${ranking#*" $1 "}" == *" $2 "* ]]
}

# -------------------------------------------------------------------------------------- connections
# connect always logs in anew, and checks which host has answered. on_host reuses that login through
# a socket of ssh. Each login has its own socket, so a dead connection cannot delay a new one.

# The target of the host that --local names. No ssh target has this form.
readonly THIS_MACHINE=/local

# How each host was last reached.
declare -A socket_of=() target_of=() key_alias_of=()
login_count=0

# Why the latest call of connect has failed, and the exit status for that reason.
connection_error='' connection_code='' connection_status=255

# During the change, a host can be unreachable while one address goes and another comes.
wait_for_host() {
  retry_connection "$1" 900 'A phase that has started continues.' connect "$1"
}

# wait_for_address HOST ADDRESS
wait_for_address() {
  local host=$1 address=$2

  retry_connection "$host" "$retry_seconds" "The step starts once $address answers." \
    connect_to_address "$host" "$address"
}

# retry_connection HOST SECONDS NOTE COMMAND...
retry_connection() {
  local host=$1 seconds=$2 note=$3
  local deadline=$(($(uptime_seconds) + seconds))

  if "${@:4}"; then
    return 0
  fi
  print_for "$host" "No connection: $connection_error [$connection_code]." \
    "$note Retrying for up to $seconds s."
  until "${@:4}"; do
    if (($(uptime_seconds) >= deadline)) || has_rejected_password "$host"; then
      problem "$connection_code" "cannot connect to $host: $connection_error"
      fail_step "$connection_status"
    fi
    sleep 2
  done
}

# Queries the host again, over its present connection if that still works.
refresh() {
  local host=$1

  if [[ -n ${target_of[$host]-} ]] &&
    identify "$host" "${socket_of[$host]}" "${target_of[$host]}" "${key_alias_of[$host]}"; then
    return 0
  fi
  connect "$host"
}

# connect_to_address HOST ADDRESS
# Uses only the targets that have this address. If the mapping allows none, any target will do.
connect_to_address() {
  local host=$1 address=$2
  local target targets=''

  for target in ${SSH_TARGETS[$host]}; do
    if [[ ${target##*@} == "$address" ]]; then
      targets+=" $target"
    fi
  done
  connect "$host" "$targets"
}

# connect HOST [TARGETS]
# Finds a target that has the right host key, gives root access and is the right host.
connect() {
  local host=$1
  local targets=${2:-$(all_targets "$host")}
  local target

  connection_error='' connection_code=unreachable connection_status=255
  for target in $targets; do
    # More attempts with a rejected password could lock the account.
    if ! has_rejected_password "$host" && try_target "$host" "$target"; then
      connection_error='' connection_status=255
      return 0
    fi
  done
  if has_rejected_password "$host"; then
    connection_error='the password was rejected, or this user may not run bash with sudo'
    connection_code='password-rejected' connection_status=2
  fi
  return 1
}

# Prints the ssh targets of a host, beginning with the one that has worked last.
all_targets() {
  local host=$1
  local last=${target_of[$host]-}
  local target

  printf '%s' "$last"
  for target in ${SSH_TARGETS[$host]}; do
    if [[ $target != "$last" ]]; then
      printf ' %s' "$target"
    fi
  done
}

# try_target HOST TARGET
# A host key that is known for one address of the host is accepted for its other addresses.
try_target() {
  local host=$1 target=$2
  local error=''
  local index alias socket output
  local -a aliases=(${key_alias_of[$host]:+"${key_alias_of[$host]}"} '')

  for ((index = 0; index < ${#aliases[@]}; index++)); do
    alias=${aliases[index]}
    login_count=$((login_count + 1))
    socket=$WORK/$BASHPID-$login_count.ssh
    if identify "$host" "$socket" "$target" "$alias"; then
      return 0
    fi
    close_socket "$socket"
    output=$(<"$WORK/$host.answer")
    if should_retry_with_password "$host" "$target" "$output"; then
      try_target "$host" "$target"
      return $?
    fi
    if [[ $output != *'Host key verification failed'* ]]; then
      error=$output
      break
    fi
    error=${error:-$output}
    if [[ -z $alias ]]; then
      mapfile -t -O "${#aliases[@]}" aliases < <(key_aliases "$host")
    fi
  done
  add_connection_error "$host" "$target" "$error"
  return 1
}

# key_aliases HOST
# Prints each name under which known_hosts may have the key of this host.
key_aliases() {
  local host=$1
  local target

  for target in ${SSH_TARGETS[$host]} "${OLD_ADDRESS[$host]}"; do
    known_hosts_name "$target"
    printf '%s\n' "${target##*@}"
  done | awk 'NF && !seen[$0]++'
}

# known_hosts_name TARGET
# ssh stores a key as [HOST]:PORT unless the port is 22, but looks an alias up without a port.
# Prints nothing before OpenSSH 6.8, which cannot print its configuration.
known_hosts_name() {
  if [[ -n ${ETCD_RENUMBER_SSH-} ]]; then
    return 0
  fi
  ssh -G -- "$1" 2>/dev/null </dev/null | awk '
    { setting[$1] = $2 }
    END {
      if ("hostkeyalias" in setting) print setting["hostkeyalias"]
      else if (setting["port"] == 22) print setting["hostname"]
      else if (NR) print "[" setting["hostname"] "]:" setting["port"]
    }
  ' || true
}

# global_known_hosts TARGET
# Prints the files of ssh's GlobalKnownHostsFile, or its default before OpenSSH 6.8.
global_known_hosts() {
  ssh -G -- "$1" 2>/dev/null </dev/null | awk '
    BEGIN { files = "/etc/ssh/ssh_known_hosts" }
    sub(/^globalknownhostsfile /, "") { files = $0 }
    END { if (files != "none") print files }
  ' || true
}

# identify HOST SOCKET TARGET KEY_ALIAS
# If the right host answers, this becomes its connection.
identify() {
  local host=$1 socket=$2 target=$3 alias=$4
  local answer=$WORK/$host.answer
  local output

  # This is a file, because a ProxyCommand would keep a pipe open for as long as the login lasts.
  run_over_ssh 300 "$socket" "$target" "$alias" describe_host "$host" "${MANIFEST[$host]}" \
    "${MANIFEST_CHECKSUMS[$host]}" "${OLD_ADDRESS[$host]}" "${NEW_ADDRESS[$host]}" \
    >"$answer" 2>&1 || true
  output=$(<"$answer")
  if [[ ${output##*$'\n'} != "host $host "* ]]; then
    return 1
  fi

  if [[ $socket != "${socket_of[$host]-}" ]]; then
    close_connection "$host"
  fi
  printf '%s\n' "$socket" "$target" "$alias" "${output##*$'\n'}" >"$WORK/$host.connection"
  load_connection "$host"
}

# Reads the file that identify has written.
load_connection() {
  local host=$1
  local -a lines

  if [[ ! -e $WORK/$host.connection ]]; then
    return 0
  fi
  mapfile -t lines <"$WORK/$host.connection"
  socket_of[$host]=${lines[0]}
  target_of[$host]=${lines[1]}
  key_alias_of[$host]=${lines[2]}
  store_description "$host" "${lines[3]}"
}

# add_connection_error HOST TARGET OUTPUT
# ssh exits with status 255 for all of its errors, so only its messages show the cause.
add_connection_error() {
  local host=$1 target=$2 output=$3
  local reason=${output##*$'\n'}

  case $output in
    *'HAS CHANGED'*)
      connection_code='host-key-changed'
      connection_status=4
      reason='the host key differs from the known one. This is another machine, or an attack'
      ;;
    *'Host key verification failed'*)
      if ((connection_status == 255)); then
        connection_code='host-key-unknown'
      fi
      reason="the host key is unknown. Compare the output of ssh-keyscan ${target##*@} with"
      reason+=" the key on the host's console, then add it to known_hosts"
      ;;
    *wrong-host)
      connection_code='wrong-host'
      connection_status=4
      reason="this is not $host, or its etcd manifest has changed since the review"
      if ! is_member "$host"; then
        reason="this is not $host: its kubelet has another Node name, or its addresses differ"
      fi
      ;;
    *sudo*)
      connection_code='not-root'
      connection_status=2
      reason="this user must be allowed to run bash as root: $reason"
      ;;
  esac
  if [[ -z $password ]] && has_demanded_password "$target"; then
    reason+=' (type the password in a terminal, or set ETCD_RENUMBER_PASSWORD_FD)'
  fi
  # ssh ends its messages with a carriage return.
  connection_error+="${connection_error:+; }$target: ${reason%$'\r'}"
}

close_connection() {
  close_socket "${socket_of[$1]-}"
}

close_all_connections() {
  local socket

  for socket in "$WORK"/*.ssh; do
    close_socket "$socket"
  done
}

close_socket() {
  if [[ -S $1 ]]; then
    ssh -o "ControlPath=$1" -O exit unused.invalid &>/dev/null || true
  fi
}

# on_host HOST NAME [ARGUMENT...]
# Runs the function remote_NAME on a host that connect has reached.
on_host() {
  on_host_within 300 "$@"
}

# on_host_within SECONDS HOST NAME [ARGUMENT...]
on_host_within() {
  local seconds=$1 host=$2

  run_over_ssh "$seconds" "${socket_of[$host]}" "${target_of[$host]}" "${key_alias_of[$host]}" \
    "${@:3}"
}

# run_over_ssh SECONDS SOCKET TARGET KEY_ALIAS NAME [ARGUMENT...]
run_over_ssh() {
  local seconds=$1 socket=$2 target=$3 alias=$4
  # shellcheck disable=SC2016 # The host's shell expands this.
  local as_root='[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; export LC_ALL=C; exec "$@"'
  local command
  local -a ssh=(ssh -o BatchMode=yes)

  if gets_password "$target"; then
    as_root=$(script_that_calls sudo_with_password)
    # Before OpenSSH 8.4, ssh uses SSH_ASKPASS only if it has no terminal.
    ssh=(setsid ssh -x -o BatchMode=no -o NumberOfPasswordPrompts=1)
  fi
  if [[ $target == "$THIS_MACHINE" ]]; then
    # shellcheck disable=SC2016 # Like ssh, this gets the target and the command as arguments.
    ssh=(sh -c 'exec sh -c "$2"' sh)
  elif [[ -n ${ETCD_RENUMBER_SSH-} ]]; then
    read -ra ssh <<<"$ETCD_RENUMBER_SSH"
  else
    ssh+=(-T -o StrictHostKeyChecking=yes)
    # With "LogLevel QUIET" in the user's configuration, ssh would not print why it has failed.
    ssh+=(-o LogLevel=ERROR -o ConnectTimeout=10 -o ServerAliveInterval=5)
    ssh+=(-o ControlMaster=auto -o "ControlPath=$socket" -o ControlPersist=120)
    if [[ -n $alias ]]; then
      ssh+=(-o "HostKeyAlias=$alias")
    fi
    if [[ -n $known_hosts_file ]]; then
      ssh+=(-o "GlobalKnownHostsFile=\"$known_hosts_file\" $(global_known_hosts "$target")")
    fi
    ssh+=(--)
  fi
  command=$(quote_words sh -c "$as_root" sh bash -c "$(script_for_host)" run.sh "${@:5}")
  with_password "$target" timeout --foreground "$seconds" "${ssh[@]}" "$target" "$command" |
    skip_login_messages
}

# Prints the script that is sent to a host. Its first argument selects the function.
script_for_host() {
  local name

  echo 'set -o errexit -o nounset -o pipefail'
  echo 'umask 077'
  echo 'export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
  echo "STATE=$STATE"
  for name in completed_phases timestamp $(compgen -A function remote_); do
    declare -f "$name"
  done
  echo "echo '-- run.sh --'"
  echo '"remote_$@"'
}

# Drops what a login script has printed before the marker of script_for_host.
skip_login_messages() {
  local line

  while IFS= read -r line; do
    if [[ $line == '-- run.sh --' ]]; then
      break
    fi
  done
  cat
}

# Quotes each word for the login shell of the host, which need not be bash.
quote_words() {
  local quote="'" escaped_quote="'\\''"
  local word

  for word in "$@"; do
    printf "'%s' " "${word//$quote/$escaped_quote}"
  done
}

# ------------------------------------------------------------------------------------- the password
# One password serves ssh and sudo. Only a target that has demanded it gets it. It must never be in
# a file or among the arguments of a program. A here-string is a file too.

unset password
password=''

# The program from which ssh gets the password. It does not contain the password.
askpass_program=''

# Matches what sudo, sudo-rs and ssh print if a password is missing.
readonly SUDO_NEEDS_PASSWORD='sudo.*(password|authentication|interaction) is required'
readonly SSH_NEEDS_PASSWORD='Permission denied \([^)]*(password|keyboard-interactive)'

read_supplied_password() {
  if [[ -z ${ETCD_RENUMBER_PASSWORD_FD-} ]]; then
    return 0
  fi
  if ! read_password -u "$ETCD_RENUMBER_PASSWORD_FD" 2>/dev/null; then
    problem password-unreadable 'ETCD_RENUMBER_PASSWORD_FD names no file descriptor with a password'
    hint 'Run: ETCD_RENUMBER_PASSWORD_FD=4 bash run.sh ... 4< <(COMMAND THAT PRINTS IT)'
    fail 2
  fi
  unset ETCD_RENUMBER_PASSWORD_FD
}

# read_password OPTION...
read_password() {
  set +o xtrace +o allexport
  export -n password
  IFS= read -r "$@" password || true
  [[ -n $password ]]
}

# A hardened machine mounts /tmp with noexec.
create_askpass_program() {
  local directory

  if [[ -z $password ]]; then
    return 0
  fi
  for directory in "$WORK" "${XDG_RUNTIME_DIR-}" "${HOME-}"; do
    if [[ ! -x $askpass_program && -w $directory ]]; then
      remove_askpass_program
      askpass_program=$(mktemp "$directory/.etcd-renumber-askpass.XXXXXX") || continue
      printf '#!/bin/sh\n%s\n' "$(script_that_calls answer_ssh_prompt)" >"$askpass_program"
      chmod 700 "$askpass_program"
    fi
  done
}

remove_askpass_program() {
  rm -f -- "$askpass_program"
}

# script_that_calls FUNCTION
script_that_calls() {
  declare -f "$1"
  printf '%s "$@"\n' "$1"
}

# ask_for_password HOST...
# Succeeds if one of these hosts has lacked a password, and the operator has now typed it.
ask_for_password() {
  local host target

  if [[ -n $password || ! -t 3 ]]; then
    return 1
  fi
  for host in "$@"; do
    for target in ${SSH_TARGETS[$host]}; do
      if [[ ! -e $WORK/$host.connection ]] && has_demanded_password "$target"; then
        ask_until_accepted "$host" "$target"
        return $?
      fi
    done
  done
  return 1
}

# ask_until_accepted HOST TARGET
# One host tests the password, so that a typing error does not count as a failed login on all.
ask_until_accepted() {
  local host=$1 target=$2
  local prompt="Password for ssh and sudo on $host (${target/#$THIS_MACHINE/this machine}): "

  for _ in 1 2 3; do
    read_password -s -p "$prompt" <&3 || true
    echo >&2
    if [[ -z $password ]]; then
      return 1
    fi
    create_askpass_program
    if connect "$host" "$target" || ! has_rejected_password "$host"; then
      return 0
    fi
    rm "$WORK/$host.rejected-password"
    print_for "$host" "$connection_error" >&2
  done
  problem password-rejected "$host has rejected the password three times"
  hint 'Check the password, and that this user may run bash with sudo.'
  fail 2
}

# should_retry_with_password HOST TARGET OUTPUT
# Records what a failed login shows about the password. The records are files, which jobs share.
should_retry_with_password() {
  local host=$1 target=$2 output=$3

  if gets_password "$target"; then
    if [[ $output == *'[password-rejected]'* || $output =~ $SSH_NEEDS_PASSWORD ]]; then
      touch "$WORK/$host.rejected-password"
    fi
    return 1
  fi
  if [[ $output =~ $SUDO_NEEDS_PASSWORD || $output =~ $SSH_NEEDS_PASSWORD ]]; then
    touch "$WORK/${target//\//%}.demanded-password"
  fi
  gets_password "$target"
}

# gets_password TARGET
gets_password() {
  [[ -n $password ]] && has_demanded_password "$1"
}

# has_demanded_password TARGET
has_demanded_password() {
  [[ -e $WORK/${1//\//%}.demanded-password ]]
}

# has_rejected_password HOST
has_rejected_password() {
  [[ -e $WORK/$1.rejected-password ]]
}

# with_password TARGET COMMAND...
# Runs the command that connects to this target, with the password if the target gets it.
with_password() {
  if ! gets_password "$1"; then
    "${@:2}"
    # Evidence is collected in an exit trap, where a bare "return" has the status of the script.
    return $?
  fi
  (
    if [[ $1 != "$THIS_MACHINE" && -z ${ETCD_RENUMBER_SSH-} ]]; then
      unset SSH_ASKPASS_REQUIRE
      export DISPLAY=none SSH_ASKPASS=$askpass_program ETCD_RENUMBER_ASKPASS_ANSWER=$password
    fi
    # Only the command's exit status counts, even if it does not read all of its input.
    set +o pipefail
    {
      printf '%s\n' "$password"
      cat
    } 2>/dev/null | "${@:2}"
  )
}

# ------------------------------------------------------------------ a password for sudo and for ssh
# These functions run in a POSIX shell of their own. collect and recover use them too.

# sudo_with_password COMMAND...
# Runs on a host. The first line of standard input is the password, and the command gets the rest.
sudo_with_password() {
  set +a +x
  unset password
  IFS= read -r password
  if [ "$(id -u)" = 0 ]; then
    exec "$@"
  fi
  if sudo -n bash -c true </dev/null 2>/dev/null; then
    exec sudo -n "$@"
  fi
  # sudo would take the lines after a wrong password for more attempts, which can lock the account.
  if ! printf '%s\n' "$password" | sudo -S -p '' bash -c true; then
    echo 'sudo: the password is wrong, or this user may not run bash [password-rejected]' >&2
    exit 1
  fi
  # A PAM module can admit the user without reading the password. The command must never get it.
  {
    printf '%s\n\n' "$password"
    cat
  } | sudo -k -S -p '' bash -c 'while IFS= read -r && [[ $REPLY ]]; do :; done; exec "$@"' sh "$@"
}

# answer_ssh_prompt PROMPT
# ssh runs this as SSH_ASKPASS. It also asks for passphrases and one-time codes, which get nothing.
answer_ssh_prompt() {
  case $1 in
    *[Pp]assword:* | *'Password for '*) printenv ETCD_RENUMBER_ASKPASS_ANSWER ;;
    *) return 1 ;;
  esac
}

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

# -------------------------------------------------------------------------------- times and summary

# The clock can jump when NTP corrects it. The uptime cannot, but only Linux has this file.
uptime_tenths() {
  local uptime=$SECONDS.00

  if [[ -r /proc/uptime ]]; then
    read -r uptime _ </proc/uptime
  fi
  printf '%s\n' $((10#${uptime/./} / 10))
}

uptime_seconds() {
  printf '%s\n' $(($(uptime_tenths) / 10))
}

RUN_STARTED=$(uptime_tenths)
readonly RUN_STARTED

# The names of the steps that have run, and how long all their batches took.
summary_names=()
declare -A summary_tenths=()

# time_since UPTIME_TENTHS
time_since() {
  format_time $(($(uptime_tenths) - $1))
}

# Prints tenths of a second as "7.3 s" or "2 min 5 s".
format_time() {
  local tenths=$1

  if ((tenths < 600)); then
    printf '%d.%d s\n' $((tenths / 10)) $((tenths % 10))
  else
    printf '%d min %d s\n' $((tenths / 600)) $((tenths % 600 / 10))
  fi
}

# add_to_summary TENTHS STEP
add_to_summary() {
  local tenths=$1 step=$2
  local name=${STEP_NAME[step]} confirming=${CONFIRMING_STEP[step]-}

  if [[ $VERB == apply && -n $confirming ]]; then
    name+=", ${STEP_NAME[confirming]}"
  fi
  if [[ -z ${summary_tenths[$name]-} ]]; then
    summary_names+=("$name")
  fi
  summary_tenths[$name]=$((${summary_tenths[$name]-0} + tenths))
}

trace_summary() {
  local name line

  trace print_line "== Summary: $(time_since "$RUN_STARTED") elapsed"
  for name in "${summary_names[@]}"; do
    printf -v line '   %-26s %12s' "$name" "$(format_time "${summary_tenths[$name]}")"
    trace print_line "$line"
  done
}

# ----------------------------------------------------------------------------------------- progress
# The terminal gets one line for each batch, and the hosts' warnings and notes.

# The lines of $WORK/notices that have been printed.
printed_notices=0

# print_batch_result ok|stop|FAIL STEP...
print_batch_result() {
  local result=$1 first=$2
  local line style=''

  if [[ $result != ok ]]; then
    style=$RED
  fi
  printf -v line '%(%T)T %-4s %9s  %-20s %11s  %s' -1 "$result" "$(step_range "${@:2}")" \
    "${STEP_NAME[first]}" "$(time_since "$batch_started")" "$(hosts_of_steps "${@:2}")"
  print_styled "$style" "$line"
  print_new_notices
}

# step_range STEP...
# Prints "7/64" or "7-9/64".
step_range() {
  local first=$1 last=${*: -1}

  if [[ $VERB == apply ]]; then
    last=${CONFIRMING_STEP[last]-$last}
  fi
  if ((first == last)); then
    echo "$first/${#STEPS[@]}"
  else
    echo "$first-$last/${#STEPS[@]}"
  fi
}

# hosts_of_steps STEP...
hosts_of_steps() {
  local step list=''

  for step in "$@"; do
    list+=${list:+, }${STEP_HOST[step]}
  done
  if (($# > 1 && ${#list} > 20)); then
    list="$# hosts"
  fi
  echo "$list"
}

# watch_jobs STEP...
# Waits for the jobs of these steps. A terminal gets a status line. A pipe gets a line after
# 30 s, and then at growing intervals.
watch_jobs() {
  local started=$SECONDS due=30 index=0
  local step seconds activity

  if [[ $HAS_TERMINAL == yes ]]; then
    due=0
  fi
  for step in "$@"; do
    while kill -0 "${job_ids[index]}" 2>/dev/null; do
      sleep 0.1
      seconds=$((SECONDS - started))
      if ((seconds < due)); then
        continue
      fi
      activity=$(<"$WORK/${STEP_HOST[step]}.activity")
      activity="... ${STEP_NAME[step]} on ${STEP_HOST[step]}, $seconds s${activity:+: $activity}"
      if [[ $HAS_TERMINAL == yes ]]; then
        show_status_line "$activity"
        due=$((seconds + 1))
      else
        print_line "$activity"
        due=$((seconds < 300 ? seconds * 2 : seconds + 300))
      fi
    done
    index=$((index + 1))
  done
  wait_for_jobs
  show_status_line ''
}

# set_activity HOST TEXT
set_activity() {
  printf '%s\n' "$2" >"$WORK/$1.activity"
}

# observe_runbook_line HOST LINE
# The library marks the kind of each line with a prefix.
observe_runbook_line() {
  local host=$1 line=$2

  case $line in
    '==> '*) set_activity "$host" "${line#==> }" ;;
    '    waiting: '*)
      # The parentheses contain a raw error, which is normal while a server starts.
      line=${line%% (*}
      set_activity "$host" "${line#    }"
      ;;
    '    ok: '*) set_activity "$host" '' ;;
    '    WARNING: '* | '    NOTE: '*) add_notice "$host" "${line#    }" ;;
    'runbook.sh: WARNING: '*) add_notice "$host" "${line#runbook.sh: }" ;;
  esac
}

# add_notice HOST TEXT
add_notice() {
  printf '%s %s\n' "$1" "$2" >>"$WORK/notices"
}

print_new_notices() {
  if [[ -s $WORK/notices ]]; then
    print_notices "$printed_notices" <"$WORK/notices"
    printed_notices=$(wc -l <"$WORK/notices")
  fi
}

# print_notices COUNT
# Reads lines of "HOST TEXT", of which the first COUNT have been printed. Prints each other text
# once, with its hosts.
print_notices() {
  local label text

  awk -v printed="$1" '
    seen[$0]++ || NR <= printed + 0 { next }
    { text = substr($0, length($1) + 2) }
    ++count[text] == 1 { order[++total] = text; hosts[text] = $1; next }
    { hosts[text] = count[text] > 3 ? count[text] " hosts" : hosts[text] ", " $1 }
    END { for (i = 1; i <= total; i++) print hosts[order[i]] "|" order[i] }
  ' | while IFS='|' read -r label text; do
    print_for "$label" "$text"
  done
}

# -------------------------------------------------------------------------------- the end of a run
# With --embedded, "etcd-renumber recover" prints the result and the next command instead.

# The result must stay within the last 20 lines.
readonly MAX_HOSTS_SHOWN=5

# print_apply_result [STEP...]
# These steps have just run.
print_apply_result() {
  local next

  if [[ $is_embedded == yes ]]; then
    return 0
  fi
  next=$(first_open_step_except "$@")
  repeat_warnings
  if [[ -n $next ]]; then
    print_hold_before "$next"
    print_result "PAUSED before step $next of ${#STEPS[@]}. All selected steps are done."
    if [[ ${STEP_NAME[next - 1]-} == narrow-objects && ${#SERVICE_MOVES[@]} -gt 0 ]]; then
      print_field Now 'Test these from outside the cluster, and change their DNS records:' \
        "${SERVICE_MOVES[@]}"
    fi
    print_unwrapped_field Continue \
      "$RUN_SH apply --from $(step_after_pause "${ARMING_STEP[next]-$next}")$repeated_options"
  elif [[ -n $only_host ]]; then
    print_result "All steps of $only_host are done. The other hosts were not checked."
  elif (($# == 0)); then
    print_result 'All steps were already done. This run has not checked the cluster.'
  else
    print_result "DONE in $(time_since "$RUN_STARTED"). All steps of $CHANGE have passed."
    print_addresses
    if [[ ${STEP_NAME[${*: -1}]} == verify-cluster && $HAS_BASELINE == yes ]]; then
      print_field Checked 'Nodes, workloads and Services: no new fault, apart from any warnings.'
    fi
    print_field Next "${NEXT_TASKS[@]}"
    print_unwrapped_field Report "etcd-renumber report $(printf '%q' "$SHOWN_FOLDER")"
  fi
}

# print_undo_result [STEP...]
print_undo_result() {
  repeat_warnings
  if (($# == 0)); then
    print_result 'None of the selected steps needs a rollback.'
  elif ((${to_step:-1} > 1)); then
    print_result "ROLLED BACK to before step $to_step in $(time_since "$RUN_STARTED")."
    print_unwrapped_field Continue "$RUN_SH undo$repeated_options"
  else
    print_result "ROLLED BACK in $(time_since "$RUN_STARTED"). All steps of $CHANGE are undone."
    print_field Next 'See "Rollback" in RUNBOOK.md for what remains on the hosts.'
  fi
}

print_result() {
  print_line ''
  print_styled "$BOLD" "$1" 0
}

# first_open_step_except [STEP...]
first_open_step_except() {
  local step
  local -a has_run=()

  for step in "$@"; do
    has_run[step]=yes
    has_run[${CONFIRMING_STEP[step]-$step}]=yes
  done
  for step in $open_steps; do
    if [[ -z ${has_run[step]-} ]]; then
      echo "$step"
      return 0
    fi
  done
}

repeat_warnings() {
  local warnings

  if warnings=$(grep -s '^[^ ]* WARNING: ' "$WORK/notices"); then
    print_result '== Warnings of this run'
    print_notices 0 <<<"$warnings"
  fi
}

print_addresses() {
  local host
  local -a rows=()

  for host in "${HOST_NAMES[@]}"; do
    if is_selected "$host" && [[ ${OLD_ADDRESS[$host]} != "${NEW_ADDRESS[$host]}" ]]; then
      rows+=("$host: ${OLD_ADDRESS[$host]} -> ${NEW_ADDRESS[$host]}")
    fi
  done
  if ((${#rows[@]} > MAX_HOSTS_SHOWN)); then
    rows=("${rows[@]:0:MAX_HOSTS_SHOWN}" "and $((${#rows[@]} - MAX_HOSTS_SHOWN)) more")
  fi
  print_field Moved ${rows[@]+"${rows[@]}"} ${API_MOVE:+"the API: $API_MOVE"}
  if [[ $left_out != ' ' ]]; then
    print_field 'Left out' "${left_out# }"
  fi
}

# fail_for_batch FAILED_STEP...
# Reports the most serious failure in full, and the others only if their codes differ.
fail_for_batch() {
  local worst_status=0 first=999999 confirmations='' next_command=''
  local step worst_host worst_code
  local -a similar=()

  for step in "$@"; do
    first=$((step < first ? step : first))
    load_job_result "${STEP_HOST[step]}"
    if is_more_serious "$job_status" "$worst_status"; then
      worst_status=$job_status
      worst_code=$problem_code
      worst_host=${STEP_HOST[step]}
    fi
  done
  for step in "$@"; do
    load_job_result "${STEP_HOST[step]}"
    if [[ $problem_code != "$worst_code" ]]; then
      print_for "${STEP_HOST[step]}" "$problem_text [$problem_code]" >&2
      continue
    fi
    if [[ ${STEP_HOST[step]} != "$worst_host" ]]; then
      similar+=("${STEP_HOST[step]}")
    fi
    if [[ $problem_code == confirmation-required ]]; then
      confirmations+=" --confirm $step"
    fi
  done

  load_job_result "$worst_host"
  # A hint of run.sh itself already has the way to continue.
  if [[ -z $problem_hint ]]; then
    hint "${runbook_hint:-See step $first in RUNBOOK.md.}"
    next_command=$(resume_command "$first")$confirmations
  fi
  print_problem
  if ((${#similar[@]} > 0)); then
    print_prose "The step has stopped with the same code on: ${similar[*]}" >&2
  fi
  if [[ $is_embedded == no ]]; then
    print_choices "$worst_host" "$next_command" >&2
  fi
  exit "$worst_status"
}

# print_choices FAILED_HOST COMMAND
print_choices() {
  local host=$1 next_command=$2

  print_line ''
  if [[ $VERB == undo ]]; then
    print_field State "The rollback has stopped in the stage $current_stage."
  else
    print_field State "$CHANGE is NOT complete. It has stopped in the stage $current_stage." \
      "${STAGE_STATE[$current_stage]}"
    print_field Rollback "$ROLLBACK_IMPACT See \"Rollback\" in RUNBOOK.md."
  fi
  if [[ $MOVES_CLUSTER == no ]]; then
    print_unwrapped_field Runbook "on $host in $STATE/folder"
  fi
  print_unwrapped_field Log "$SHOWN_LOG"
  if [[ -n $next_command ]]; then
    print_field Next 'Follow the hint above, then continue. It is safe to repeat a step.'
    if will_pass_hold_unasked; then
      print_field '' 'With --yes, it does not ask at the hold. To stop there, add: --to hold'
    fi
    print_unwrapped_field Continue "$next_command"
  fi
}

will_pass_hold_unasked() {
  local hold=${STAGE_LAST[hold]-0}

  [[ $VERB == apply && $assume_yes == yes ]] &&
    ((current_step <= hold && ${to_step:-999999} > hold))
}

# ------------------------------------------------------------------------------- output and errors

# Matches any character that is neither printable nor a tab, such as ESC.
readonly CONTROL_CHARACTER=$'[^[:print:]\t]'
readonly BOLD=$'\e[1m' RED=$'\e[31m' PLAIN=$'\e[0m'
readonly ERASE_LINE=$'\r\e[K' WRAP_OFF=$'\e[?7l' WRAP_ON=$'\e[?7h'

HAS_TERMINAL=no
if [[ -t 1 && ${TERM:-dumb} != dumb ]]; then
  HAS_TERMINAL=yes
fi
readonly HAS_TERMINAL

log_file=/dev/null

# The latest problem. The code is stable across releases; the words are not.
problem_code='' problem_text='' problem_hint=''

# problem CODE WORDS...
problem() {
  problem_code=$1
  problem_text=${*:2}
}

# hint WORDS...
# Records what the operator should do about the latest problem.
hint() {
  problem_hint=$*
}

# fail STATUS
# Prints the latest problem and exits.
fail() {
  print_problem
  exit "$1"
}

print_problem() {
  print_line '' >&2
  print_styled "$RED" "run.sh: $problem_text [$problem_code]" 8 >&2
  print_styled '' "run.sh: hint: $problem_hint" 8 >&2
}

# print_line WORDS...
print_line() {
  print_styled '' "$*"
}

# print_prose WORDS...
print_prose() {
  print_styled '' "$*" 0
}

# print_styled STYLE TEXT [INDENT]
# With INDENT, a terminal gets the text wrapped. Pipes and the log keep one line for each message.
# Control characters are replaced, because text from a host could clear the screen.
print_styled() {
  local style=$1 text=${2//$CONTROL_CHARACTER/?} indent=${3-}

  log_line "$text"
  if [[ $HAS_TERMINAL == yes && -t 1 ]]; then
    if [[ -n $indent ]] && ((${#text} > 80)); then
      text=$(wrap_prose "$indent" <<<"$text")
    fi
    if [[ -n $style && -z ${NO_COLOR-} ]]; then
      text=$style$text$PLAIN
    fi
    text=$ERASE_LINE$text
  fi
  printf '%s\n' "$text"
}

# wrap_prose INDENT
# Wraps one line to 80 columns. A command in it is never split, so that it can be pasted.
wrap_prose() {
  # Matches the first word of a command or of its options, such as "kubectl" or "--without".
  local command_start='^"?(bash|chattr|etcd-renumber|install|ip|kubeadm|[a-z]+ctl|--.+|[A-Z_]+=.*)$'

  awk -F '[ ]' -v indent="$(printf '%*s' "$1" '')" -v command_start="$command_start" '{
    line = $1
    for (n = 2; n <= NF; n++) {
      unit = $n
      # A command follows a colon or is in quotes, and ends with its sentence or its quotes.
      if (unit ~ command_start && ($(n - 1) ~ /:$/ || unit ~ /^"/)) {
        last_word = unit ~ /^"/ ? "\"[.,]?$" : "[.]$"
        while (n < NF && $n !~ last_word) unit = unit " " $(++n)
      }
      if (length(line " " unit) > 80) {
        print line
        line = indent unit
      } else {
        line = line " " unit
      }
    }
    print line
  }'
}

# The next line replaces this one. That would fail if it had wrapped.
show_status_line() {
  if [[ $HAS_TERMINAL == yes ]]; then
    printf '%s' "$ERASE_LINE$WRAP_OFF${1//$CONTROL_CHARACTER/?} $WRAP_ON"$'\r'
  fi
}

# trace PRINT_FUNCTION ARGUMENT...
# Without --verbose, the output goes only to the log.
trace() {
  if [[ $is_verbose == yes ]]; then
    "$@"
  else
    "$@" >/dev/null
  fi
}

# A log that cannot be written must not stop a step.
log_line() {
  printf '%(%FT%T%z)T %s\n' -1 "$1" 2>/dev/null >>"$log_file" || true
}

# Until a step runs, the log is temporary, because evidence would mark the change as begun.
start_log() {
  log_file=$WORK/trace.log
  log_line "== $VERB$repeated_options, by $OPERATOR"
}

keep_log() {
  if [[ $log_file != "$EVIDENCE/trace.log" ]]; then
    mkdir -p "$EVIDENCE"
    cat "$log_file" >>"$EVIDENCE/trace.log" || true
    log_file=$EVIDENCE/trace.log
  fi
}

# print_field LABEL PARAGRAPH...
# Wraps the text to 80 columns.
print_field() {
  local label=$1
  local paragraph line

  for paragraph in "${@:2}"; do
    while read -r line; do
      print_unwrapped_field "$label" "$line"
      label=''
    done < <(fold -s -w 70 <<<"$paragraph")
  done
}

# print_unwrapped_field LABEL TEXT
# A command or a path stays on one line, so that it can be copied.
print_unwrapped_field() {
  print_line "$(printf '%-9s %s' "$1" "$2")"
}

# print_for HOST WORDS...
print_for() {
  print_host_line "$1" "${*:2}" 15
}

# print_host_line HOST TEXT [INDENT]
print_host_line() {
  local prefix

  printf -v prefix '%-12s' "$1"
  print_styled '' "$prefix | $2" "${3-}"
}

# print_lines_for HOST TEXT
# Each line of the text ends with a newline.
print_lines_for() {
  local host=$1 text=$2
  local line

  if [[ -z $text ]]; then
    return 0
  fi
  while IFS= read -r line; do
    print_host_line "$host" "$line"
  done <<<"${text%$'\n'}"
}

# print_stream_for HOST
print_stream_for() {
  local line

  while IFS= read -r line || [[ -n $line ]]; do
    print_host_line "$1" "$line"
  done
}

# ------------------------------------------------------------------ shared with the hosts' library

# completed_phases JOURNAL
# Prints the phases that are complete, in the order in which they ran: " preflight prepare ".
# A phase that failed, was killed or was undone is open again, and so is every later one.
completed_phases() {
  local journal=$1

  if [[ ! -r $journal ]]; then
    echo ' '
    return 0
  fi
  awk -F '"' '
    function reopen(name) { sub(" " name " .*", " ", completed) }
    BEGIN { completed = " " }
    { event = $8; verb = $12; phase = $16 }
    event == "begin" {
      if (running != "") reopen(running)
      running = phase
    }
    event == "end" {
      running = ""
      # Exit status 2 or 3 means that nothing was changed.
      if (/"exit":[23],/) next
      if (verb == "apply" && /"exit":0,/) completed = completed phase " "
      else if (verb == "undo" && phase == "prepare") reopen("preflight")
      else reopen(phase)
      # The timer, or a reboot, has reverted the phase that this one was to confirm.
      if (/"result":"rolled-back"/) reopen(phase == "release" ? "remove-address" : "gateway")
    }
    END {
      if (running != "") reopen(running)
      print completed
    }
  ' "$journal"
}

# Prints the time as 2030-01-02T03:04:05.097Z. The date of uutils omits leading zeros in %N.
timestamp() {
  local now=${EPOCHREALTIME-}

  # From version 5 on, bash has the time without a process. Example: 1893553445.097839
  if [[ -n $now ]]; then
    TZ=UTC0 printf '%(%FT%T)T.%.3sZ' "${now%[.,]*}" "${now#*[.,]}"
  else
    date -u '+%FT%T %N' | awk '{ printf "%s.%03dZ", $1, $2 / 1000000 }'
  fi
}

main "$@"
