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
