# shellcheck shell=bash
# MetalLB's speaker. It binds its pod's address when it starts, and stays ready if that is gone.

# The labels of MetalLB's manifest and of its Helm chart. collect.sh knows them too.
readonly -a SPEAKER_LABELS=(component=speaker app.kubernetes.io/component=speaker)

# The pod must already report the address that the speaker is to bind.
restart_speaker() {
  local label

  if this_node_stays; then
    return 0
  fi
  find_daemonset_labels "${SPEAKER_LABELS[@]}"
  for label in $daemonset_labels; do
    restart_own_pod "$label"
    wait_for_own_pod "$label" running
  done
}
