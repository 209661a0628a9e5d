# shellcheck shell=bash
# Lets each load balancer and VIP manager check its repaired files before any host is changed.
#
# A program may have failed at the boot because of a former address. So, unlike in a move, a check
# that cannot run is only a warning.

# require_valid_repaired_files VIP_PREFIX
require_valid_repaired_files() {
  local prefix=$1
  local kind

  if ! is_changing || [[ $(remembered config-files reviewed) == repaired ]]; then
    return 0
  fi
  for kind in "${RELOADING_KINDS[@]}"; do
    require_valid_repair_of "$kind" "$prefix"
  done
}

# require_valid_repair_of KIND VIP_PREFIX
require_valid_repair_of() {
  local kind=$1 prefix=$2
  local file target draft pids pid
  local -a changed=()

  while IFS= read -r file; do
    target=$(readlink -f "$file")
    draft=$(draft_path "$target")
    mkdir -p "${draft%/*}"
    # keepalived also checks the owner and the mode of its scripts.
    cp -a "$target" "$draft"
    repaired_config "$kind" "$prefix" "$(original_of "$file")" >"$draft"
    if ! cmp -s "$target" "$draft"; then
      changed+=("$target")
    fi
  done < <(config_files "$kind")
  if ((${#changed[@]} == 0)); then
    return 0
  fi

  pids=$(main_processes_of "$kind")
  if [[ -z $pids ]]; then
    warn_about_unchecked_repair "$kind" 'it is not running'
  fi
  for pid in $pids; do
    require_drafts_accepted_by "$kind" "$pid" "${changed[@]}"
  done
}

# require_drafts_accepted_by KIND PID FILE...
require_drafts_accepted_by() {
  local kind=$1 pid=$2
  local log=$STATE/$kind-check

  if ! endpoint_hook "$kind" can_check "$pid"; then
    warn_about_unchecked_repair "$kind" 'this version cannot check a file'
    return 0
  fi
  case $(judge_configuration "$kind" "$pid" draft_path "${@:3}") in
    accepted | as-before) note "ok: $kind finds no new fault in its repaired configuration" ;;
    rejected)
      problem invalid-configuration "$kind rejects its repaired configuration"
      hint "See $log.new, and the files in $(draft_path /). Correct the original, then start" \
        'again with new facts. If this host only lacks an address that comes later, add --confirm.'
      refuse_unless_confirmed
      ;;
    *) warn_about_unchecked_repair "$kind" "it rejects the current ones too: see $log.new" ;;
  esac
}

# draft_path FILE
draft_path() {
  printf '%s\n' "$STATE/drafts$1"
}

# warn_about_unchecked_repair KIND REASON
warn_about_unchecked_repair() {
  note "WARNING: $1 has not checked its repaired files, because $2. [not-checked]"
}
