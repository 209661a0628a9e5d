# shellcheck shell=bash
# Moves the API's endpoint: the load balancers and the VIP on this node.
#
# Their files pass through four stages. Each version is derived from the reviewed one.
#   reviewed   As before the change.
#   opened     Both addresses work.
#   switched   VRRP instances whose VIP stays send from the node's new address.
#   closed     Only the new addresses are left.

declare -rA RANK_OF_STAGE=([reviewed]=0 [opened]=1 [switched]=2 [closed]=3)

# The programs whose files have changed, and which have not loaded them yet.
pending_reloads=''

# ------------------------------------------------------------------------------------------ stages

# The latest stage that has begun on this node, and has not been undone completely.
endpoint_stage() {
  remembered endpoint reviewed
}

# endpoint_is_past STAGE
endpoint_is_past() {
  ((RANK_OF_STAGE[$(endpoint_stage)] > RANK_OF_STAGE[$1]))
}

# has_nothing_to_do STAGE
# A phase that runs again must not reverse a later one. An undo must not do the work of its phase.
has_nothing_to_do() {
  local stage=$1

  if [[ $VERB == undo ]] && ! endpoint_is_past "$stage"; then
    note 'ok: this phase has not been applied, or is already undone'
  elif [[ $VERB != undo ]] && endpoint_is_past "$stage"; then
    note 'ok: a later phase has already changed these files again'
  else
    return 1
  fi
}

# require_endpoint_not_past STAGE
require_endpoint_not_past() {
  local later=close-endpoint

  if [[ $(endpoint_stage) == switched ]]; then
    later=switch-vrrp
  fi
  if endpoint_is_past "$1"; then
    problem later-phase-applied "the phase $later has been applied on this host"
    hint "First run: bash runbook.sh undo $later"
    refuse 3
  fi
}

# begin_endpoint_stage STAGE
begin_endpoint_stage() {
  if [[ $VERB == apply && $(endpoint_stage) != "$1" ]]; then
    remember endpoint "$1"
  fi
}

# end_endpoint_undo STAGE
end_endpoint_undo() {
  if [[ $1 == switched ]] && ! has_own_phase switch-vrrp; then
    remember endpoint opened
  else
    remember endpoint "$1"
  fi
}

# ------------------------------------------------------------------------------------------- files

# require_endpoint_files
# Refuses a file that somebody has changed, or that cannot be rewritten safely.
require_endpoint_files() {
  local kind file reasons

  finish_interrupted_overwrite
  require_known_configs
  for kind in "${ENDPOINT_KINDS[@]}"; do
    while IFS= read -r file; do
      reasons=$(obstacles_in "$kind" "$(original_of "$file")" | paste -sd ';')
      if [[ -n $reasons ]]; then
        problem unsupported-endpoint-file "$file cannot be rewritten: ${reasons//;/; }"
        hint 'Change that, and reload the program. Then collect, render and review again.'
        refuse 3
      fi
    done < <(config_files "$kind")
  done
}

# install_endpoint_files STAGE
# Each program checks its staged files before the first one is installed.
install_endpoint_files() {
  local stage=$1
  local kind

  pending_reloads=$(remembered reloads '')
  for kind in "${RELOADING_KINDS[@]}"; do
    if [[ -n $(staged_files_of "$kind") ]]; then
      require_valid_staged_files "$kind"
      pending_reloads+=" $kind "
    fi
  done
  # After these two stages, addresses are removed.
  if contains_word "$stage" closed reviewed && [[ $(endpoint_stage) != "$stage" ]]; then
    pending_reloads+=$(kinds_with_moving_names)
  fi
  remember reloads "$pending_reloads"
  begin_endpoint_stage "$stage"
  install_staged_configs
}

install_staged_configs() {
  local file

  for file in ${staged_files[@]+"${staged_files[@]}"}; do
    if is_mounted_in_container "$file"; then
      overwrite_with_staged "$file"
    else
      run mv "$(staged_path "$file")" "$file"
    fi
  done
  discard_staged_files
}

# overwrite_with_staged FILE
# A container that has mounted a single file would keep the old one after a rename.
overwrite_with_staged() {
  local file=$1

  remember overwriting "$file"
  run cp "$(staged_path "$file")" "$file"
  run sync "$file"
  remember overwriting ''
}

# Unlike a rename, an interrupted copy can leave half a file.
finish_interrupted_overwrite() {
  local file

  file=$(remembered overwriting '')
  if [[ -n $file && -f $(staged_path "$file") ]]; then
    overwrite_with_staged "$file"
  fi
}

# reload_if_changed KIND...
reload_if_changed() {
  local kind

  for kind in "$@"; do
    if [[ $pending_reloads == *" $kind "* ]]; then
      reload_program "$kind"
      pending_reloads=${pending_reloads//" $kind "/}
      remember reloads "$pending_reloads"
    fi
  done
}

# close_backend_connections DIRECTION
# A reload keeps connections to the former backends. In a rollback, no client restarts after it.
close_backend_connections() {
  local direction=$1
  local names backends backend left

  names=$(process_names_of "${BALANCER_KINDS[@]}" | sed 's/.*/"&"/' | paste -sd '|')
  left=" $(addresses_left "$direction" | paste -sd ' ') "
  # The third field is this host's end. A client's connection has a listening port there.
  backends=$(
    query connections_with_processes |
      awk -v names="$names" -v listening=" $(listening_ports | paste -sd ' ') " '
        $0 ~ names {
          sub(/.*:/, "", $3)
          if (!index(listening, " " $3 " ")) print $4
        }
      ' | sort -u
  )
  for backend in $backends; do
    if [[ $left == *" $(without_ports <<<"$backend") "* ]]; then
      run ss -Kt state established dst "$backend"
    fi
  done
}
