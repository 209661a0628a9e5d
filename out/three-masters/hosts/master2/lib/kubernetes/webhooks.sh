# shellcheck shell=bash
# Relaxes an admission webhook that is down, and restores it.
#
# The API calls no webhook for a change of a webhook's configuration. The note relaxed-webhooks has
# a line of "KIND/CONFIGURATION WEBHOOK TIMEOUT" for each one whose failurePolicy was Fail.

readonly WEBHOOK_KINDS=validatingwebhookconfigurations,mutatingwebhookconfigurations

# With the default of 10 s, kubelet's own requests would time out first.
readonly RELAXED_TIMEOUT=1

# What read_webhooks has found: lines of "KIND/CONFIGURATION WEBHOOK POLICY TIMEOUT".
configured_webhooks=''

# relax_webhooks_that_block CHECK...
# The API names one webhook at a time. One that answers and denies is never relaxed. That and any
# other failure is only a warning, because the real write may still succeed.
relax_webhooks_that_block() {
  local webhook
  local relaxed=' '

  until "$@"; do
    if [[ $problem_code != webhook-down ]]; then
      show_warning
      return 0
    fi
    webhook=$failed_webhook
    if [[ $relaxed == *" $webhook "* ]]; then
      hint 'Something has reverted its failurePolicy. Stop that, then run the same command again.'
      fail 5
    fi
    problem_text+='. If you confirm, each webhook that is down and blocks the recovery gets'
    problem_text+=' failurePolicy Ignore until the end of the step restore-webhooks'
    hint 'Writes of all users would pass it unchecked meanwhile. To accept that, add --confirm.'
    refuse_unless_confirmed
    relax_webhook "$webhook"
    if ! is_changing; then
      return 0
    fi
    relaxed+="$webhook "
    wait_for 60 "the API ignores failures of $webhook" is_not_blocked_by "$webhook" "$@"
  done
}

# is_not_blocked_by WEBHOOK CHECK...
is_not_blocked_by() {
  "${@:2}" || [[ $problem_code != webhook-down || $failed_webhook != "$1" ]]
}

# relax_webhook WEBHOOK
relax_webhook() {
  local webhook=$1
  local configuration name policy timeout

  require 5 read_webhooks
  while read -r configuration name policy timeout; do
    if [[ $name != "$webhook" || $policy != Fail ]]; then
      continue
    fi
    heading "Relax the webhook $name in $configuration"
    if [[ -z $(original_timeout "$configuration" "$name") ]]; then
      append_to_state_file "$STATE/relaxed-webhooks.note" "$configuration $name $timeout"
    fi
    set_webhook "$configuration" "$name" Ignore "$RELAXED_TIMEOUT"
    problem webhook-relaxed "$name is relaxed. If you abandon this recovery, restore it on" \
      "$HOST with: bash $HERE/runbook.sh undo $PHASE"
    show_warning
  done <<<"$configured_webhooks"
}

has_relaxed_webhooks() {
  is_remembered relaxed-webhooks
}

# A webhook that was deleted meanwhile stays deleted, and a timeout that was edited is kept.
restore_relaxed_webhooks() {
  local configuration name timeout original

  if ! has_relaxed_webhooks; then
    return 0
  fi
  require 5 read_webhooks
  while read -r configuration name _ timeout; do
    original=$(original_timeout "$configuration" "$name")
    if [[ -z $original ]]; then
      continue
    elif [[ $timeout == "$RELAXED_TIMEOUT" ]]; then
      timeout=$original
    fi
    heading "Restore the webhook $name in $configuration"
    set_webhook "$configuration" "$name" Fail "$timeout"
  done <<<"$configured_webhooks"
  forget relaxed-webhooks
}

# original_timeout KIND/CONFIGURATION WEBHOOK
# Prints nothing unless this change has relaxed the webhook.
original_timeout() {
  remembered relaxed-webhooks '' | awk -v wanted="$1 $2" '($1 " " $2) == wanted { print $3 }'
}

# set_webhook KIND/CONFIGURATION WEBHOOK POLICY TIMEOUT
# The patch fails if another webhook has taken that position since read_webhooks.
set_webhook() {
  local configuration=$1 name=$2 policy=$3 timeout=$4
  local path patch

  path=/webhooks/$(
    awk -v configuration="$configuration" -v name="$name" '
      $1 == configuration { if ($2 == name) print position + 0; position++ }
    ' <<<"$configured_webhooks"
  )
  printf -v patch '{"op":"%s","path":"%s","value":%s},' \
    test "$path/name" "\"$name\"" \
    replace "$path/failurePolicy" "\"$policy\"" \
    replace "$path/timeoutSeconds" "$timeout"
  run kubectl "${ADMIN_OPTIONS[@]}" patch "$configuration" --type=json "--patch=[${patch%,}]"
}

read_webhooks() {
  local fields='{range .items[*]}{.kind}/{.metadata.name}{"\n"}'
  fields+='{range .webhooks[*]}{.name} {.failurePolicy} {.timeoutSeconds}{"\n"}{end}{end}'
  local lines

  if ! lines=$(kubectl_get "jsonpath=$fields" "$WEBHOOK_KINDS"); then
    kubectl_has_failed "$WEBHOOK_KINDS"
    return 1
  fi
  configured_webhooks=$(
    awk 'NF == 1 { configuration = $1 } NF == 3 { print configuration, $0 }' <<<"$lines"
  )
}
