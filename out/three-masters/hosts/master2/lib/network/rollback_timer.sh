# shellcheck shell=bash
# A timer that reverts a change of the live network unless the next phase confirms it.
#
# STATE/PHASE.rollback has the arguments of the `ip` commands that revert the phase, one command per
# line. The timer is armed while a copy of it is in /run. The timer renames that copy before it
# acts, and a confirmation deletes it, so only one of them can succeed. A reboot has the same effect
# as the timer, because the network files are written only after the confirmation.

ROLLBACK_SECONDS=120

# rollback_name PHASE
# Prints the name of the systemd timer, and of its file in /run.
rollback_name() {
  printf 'etcd-renumber-rollback-%s\n' "$1"
}

# arm_rollback_timer PHASE COMMANDS
arm_rollback_timer() {
  local phase=$1 commands=$2
  local name armed script reapply

  if [[ $VERB == verify ]]; then
    return 0
  fi
  name=$(rollback_name "$phase")
  armed=/run/$name

  heading "Start a timer that reverts this step in $ROLLBACK_SECONDS s"
  if [[ ! -e $armed ]]; then
    stop_rollback_timer "$phase"
    record_rollback "$phase" "$commands"
    run cp "$STATE/$phase.rollback" "$armed"
  fi
  if ! unit_is_active "$name.timer"; then
    # The lock keeps the timer from acting in the middle of a phase, unless that phase hangs.
    script="flock -w 60 9; mv $armed $armed.fired && xargs -rL 1 ip -$FAMILY <$armed.fired"
    reapply=$(unsaved_profile_rollback)
    script+=${reapply:+"; test -e $armed.fired && $reapply"}
    run systemd-run --quiet --unit="$name" --on-active="$ROLLBACK_SECONDS" \
      --timer-property=AccuracySec=1s /bin/sh -c "exec 9>>$STATE/lock; $script; exit 0"
  fi
}

# record_rollback PHASE COMMANDS
# Keeps the commands of earlier runs, which may have changed some of the routes already.
# In sorted order, an address comes before the routes that need it.
record_rollback() {
  local file=$STATE/$1.rollback
  local commands=$2

  commands+=$'\n'$(cat "$file" 2>/dev/null || true)
  write_state_file "$file" "$(sed '/^$/d' <<<"$commands" | sort -u)"$'\n'
}

# recorded_routes PHASE
# Prints the routes as they were before the phase changed them.
recorded_routes() {
  sed -n 's/^route replace //p' "$STATE/$1.rollback" 2>/dev/null || true
}

# confirm_change PHASE CHECK...
# Stops the timer of that phase. CHECK succeeds while the change is in effect.
confirm_change() {
  local phase=$1
  local armed

  armed=/run/$(rollback_name "$phase")
  if [[ -e $armed ]]; then
    run rm -f "$armed"
  fi
  require_not_rolled_back "$@"
  stop_rollback_timer "$phase"
}

# require_not_rolled_back PHASE CHECK...
require_not_rolled_back() {
  local phase=$1

  if [[ ! -e /run/$(rollback_name "$phase").fired ]] && "${@:2}"; then
    return 0
  fi
  problem rolled-back "$phase is no longer in effect: the host is back on its previous network" \
    "settings, because it has rebooted or got no confirmation within $ROLLBACK_SECONDS s"
  hint "Check that new ssh connections reach $NEW, and that its gateway forwards packets." \
    "Then continue with: bash runbook.sh apply $phase"
  # completed_phases takes this result to mean that the earlier phase is open again.
  phase_result=rolled-back
  refuse 5
}

# stop_rollback_timer PHASE
stop_rollback_timer() {
  local name file unit

  name=$(rollback_name "$1")
  for file in "/run/$name" "/run/$name.fired"; do
    if [[ -e $file ]]; then
      run rm -f "$file"
    fi
  done
  # The service is active if the timer has just fired, and waits for the lock of this run.
  for unit in "$name.timer" "$name.service"; do
    if unit_is_active "$unit"; then
      run systemctl stop "$unit"
    fi
  done
}

# forget_rollback PHASE
forget_rollback() {
  stop_rollback_timer "$1"
  if [[ -e $STATE/$1.rollback ]]; then
    run rm -f "$STATE/$1.rollback"
  fi
}
