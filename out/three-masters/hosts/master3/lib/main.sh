# shellcheck shell=bash
# The command line of runbook.sh.

main() {
  local -a words=() left_out=()

  while (($# > 0)); do
    case $1 in
      --without)
        left_out+=("${2-}")
        shift || true
        ;;
      --accept-outage) accept_outage=yes ;;
      --confirm) confirmed=yes ;;
      --allow-reference)
        allowed_references+=("${2-}")
        shift || true
        ;;
      -h | --help | help) print_help "$HERE/runbook.sh" ;;
      -*) usage_error "unknown option: $1" ;;
      *) words+=("$1") ;;
    esac
    shift || true
  done
  VERB=${words[0]-status}
  check_usage ${words[@]+"${words[@]}"}

  if [[ $VERB == phases ]]; then
    own_phases
    exit 0
  fi
  require_root
  identify_host
  set_active_members ${left_out[@]+"${left_out[@]}"}

  case $VERB in
    status) show_status ;;
    check) run_check "${words[1]-}" ;;
    *) run_phase "${words[@]:1}" ;;
  esac
  queries_have_succeeded || show_warning
}

# run_check [addresses|ticket]
run_check() {
  case $1 in
    '') show_status ;;
    addresses)
      require_right_host
      show_references
      ;;
    ticket) show_ticket ;;
    *) usage_error "invalid argument: $1" ;;
  esac
}

show_status() {
  case $ROLE in
    member) show_member_status ;;
    control-plane) show_control_plane_status ;;
    worker) describe_worker ;;
    apiserver) note "The manifest of kube-apiserver is the $(api_manifest_version) version." ;;
  esac
  show_next_step
}

# print_help SCRIPT
# Prints the comment at the top of the script.
print_help() {
  sed -n '2,/^set /s/^# \{0,1\}//p' "$1"
  exit 0
}

# check_usage [VERB [WORD...]]
# The verb "check" is not for operators: check.sh calls it.
check_usage() {
  if [[ $VERB == check ]]; then
    PROGRAM=check.sh
  fi
  if [[ $accept_outage == yes ]] && has_own_phase restore; then
    usage_error 'unknown option: --accept-outage'
  fi

  case $VERB:$# in
    status:[01] | phases:1 | check:[12] | plan:[12] | apply:2 | verify:[12] | undo:2) ;;
    apply:[34] | plan:[34])
      if [[ $2 != restore ]]; then
        usage_error "too many arguments: $*"
      fi
      ;;
    *) usage_error "invalid arguments: $*" ;;
  esac
}

usage_error() {
  problem usage "$@"
  hint "Run: bash $PROGRAM --help"
  fail 2
}

require_root() {
  if ((EUID != 0)); then
    problem not-root 'this command must run as root'
    hint "Run it with: sudo bash $PROGRAM"
    fail 2
  fi
}

# All workers share one runbook.sh, and so do all external API servers. They look up who they are.
identify_host() {
  case $ROLE in
    member)
      find_etcdctl
      identify_member_node
      ;;
    worker) identify_worker ;;
    apiserver) identify_api_server ;;
  esac
}

# set_active_members [LEFT_OUT...]
set_active_members() {
  local name

  left_out_hosts=("$@")
  for name in "$@"; do
    # NODES has the workers too, in a move of the whole cluster.
    if [[ $name == "$HOST" ]] || ! contains_word "$name" "${NODES[@]}"; then
      problem unknown-member "--without '$name': no other member has this name"
      hint "The members are: ${MEMBERS[*]}"
      fail 2
    fi
  done
  for name in "${MEMBERS[@]}"; do
    if ! contains_word "$name" "$@"; then
      active_members+=("$name")
    fi
  done

  if ((${#CONTROL_PLANE[@]} > 0)) && [[ -z $(active_control_plane) ]]; then
    problem no-control-plane-node "--without $*: no control plane node is left"
    hint "The control plane nodes are: ${CONTROL_PLANE[*]}"
    fail 2
  fi
  # A restore creates a new cluster, so it needs no majority of the old one. Nor does a worker.
  if [[ $ROLE == worker ]] || has_own_phase restore; then
    return 0
  fi
  if ! is_majority "${#active_members[@]}"; then
    problem no-majority "--without $*: the rest is not a majority of ${#MEMBERS[@]} members"
    hint 'Without a majority, etcd cannot register a new address. Use method: restore.'
    fail 2
  fi
}

# run_phase [PHASE [ARGUMENT...]]
run_phase() {
  local function

  select_phase "${1-}"
  function=${PHASE//-/_}
  if [[ $VERB == undo ]]; then
    function=undo_$function
  fi
  if ! declare -F "$function" >/dev/null; then
    problem no-undo "$PHASE has no undo, because it changes no file"
    hint 'Continue the rollback with the step before it.'
    fail 2
  fi

  install_traps
  print_line "$VERB $PHASE on $HOST ($CLUSTER, change $CHANGE, digest $DIGEST)"
  note_unfinished_changes
  begin_journal

  "$function" "${@:2}"

  finish_phase
}

# select_phase [PHASE]
# Sets PHASE. By default, plan takes the next phase and verify takes the latest one.
select_phase() {
  PHASE=$1

  if [[ -z $PHASE && $VERB == plan ]]; then
    PHASE=$(next_phase)
    if [[ -z $PHASE ]]; then
      note 'Nothing is left to do on this host.'
      exit 0
    fi
  elif [[ -z $PHASE ]]; then
    PHASE=$(latest_phase)
  fi

  # Release 0.2.0 had these names for the phases of the method "bridge".
  if has_own_phase reconnect; then
    case $PHASE in
      readdress) PHASE=reconnect ;;
      settle) PHASE=move ;;
      unbridge) PHASE=release ;;
    esac
  fi

  if ! has_own_phase "$PHASE" && ! takes_over_phase "$PHASE"; then
    problem unknown-phase "$HOST has no phase '$PHASE'"
    hint "Its phases are: $(own_phases | paste -sd ' ')"
    fail 2
  fi
}

finish_phase() {
  require_successful_queries
  if is_changing; then
    note "$VERB $PHASE on $HOST: done, $commands_run commands run"
  elif [[ $VERB == verify ]] && ((failed_checks > 0)); then
    problem not-verified "$failed_checks checks have failed: see the lines that begin with NO"
    hint "Fix what they report, then run: bash runbook.sh apply $PHASE"
    fail 1
  else
    note "$VERB $PHASE on $HOST: $failed_checks checks have failed"
  fi
  exit_status=0
}

install_traps() {
  trap on_exit EXIT
  trap 'on_signal 1' HUP
  trap 'on_signal 2' INT
  trap 'on_signal 15' TERM
  # A phase must not stop halfway because its terminal has gone.
  trap : PIPE
}

on_signal() {
  local number=$1

  problem interrupted "interrupted by signal $number"
  hint 'Run the same command again. It continues where it stopped.'
  fail $((128 + number))
}

# etcdctl and systemctl can also exit with status 3 or 4, which would wrongly mean that nothing
# was changed. So every exit that did not come from `fail` gets status 1.
on_exit() {
  local status=${exit_status:-1}

  # A failed query may be the real cause of the exit.
  if ! queries_have_succeeded; then
    print_error "$problem_text [$problem_code]"
  fi
  if [[ $status != 0 && -n $outage ]]; then
    print_error "WARNING: $outage Run the same command again, or undo it."
  fi
  end_journal "$status"
  exit "$status"
}
