# shellcheck shell=bash
# run.sh contains these two functions too, so that it and runbook.sh agree on what is complete.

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
