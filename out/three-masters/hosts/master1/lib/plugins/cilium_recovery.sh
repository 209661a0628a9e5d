# shellcheck shell=bash
# Gives Cilium the API's new address in a recovery. Without it, no agent starts.
#
# In a move, these are reviewed edits of switch-objects. A recovery is rendered without the API.

# What read_cilium_repairs has found: lines of "RESOURCE NAME FIELD FORMER NEW".
cilium_repairs=''

cilium_repair_is_admitted() {
  local resource name

  with_retries read_cilium_repairs || return 1
  if [[ -z $cilium_repairs ]]; then
    return 0
  fi
  while read -r resource name; do
    is_editable "$resource" "$name" || return 1
  done < <(cut -d ' ' -f 1,2 <<<"$cilium_repairs" | uniq)
  cilium_pods_are_admitted
}

cilium_repair() {
  local -a edit

  require 3 read_cilium_repairs
  if [[ -z $cilium_repairs ]] && ! is_remembered cilium-loaded; then
    return 0
  fi
  cilium_begin_edits
  heading "Give Cilium the API's new address"
  note 'Also change it in the Helm values or the manifest from which you install Cilium.'
  while read -ra edit && ((${#edit[@]} > 0)); do
    append_to_state_file "$STATE/cilium-repairs" "${edit[*]}"
    edit_object replace "${edit[@]}"
  done <<<"$cilium_repairs"
  start_cilium_rollouts
}

cilium_undo_repair() {
  local -a edit

  if [[ ! -s $STATE/cilium-repairs ]]; then
    return 0
  fi
  cilium_begin_edits
  while read -ra edit; do
    revert_object replace "${edit[@]}"
  done <"$STATE/cilium-repairs"
  start_cilium_rollouts
  write_state_file "$STATE/cilium-repairs" ''
}

# Nothing waits for the new pods, because the workers are still cut off.
start_cilium_rollouts() {
  local strategy pods='' name

  load_cilium_configmaps
  if ! strategy=$(cilium_get '{.spec.updateStrategy.type}' daemonset cilium) ||
    ! pods=$(daemonset_pods "$cilium_namespace" k8s-app=cilium | cut -d ' ' -f 2); then
    cilium_is_unreadable
    refuse 5
  fi
  if [[ $strategy == OnDelete ]]; then
    for name in $pods; do
      run admin_api DELETE "/api/v1/namespaces/$cilium_namespace/pods/$name"
    done
  fi
  forget cilium-loaded
}

read_cilium_repairs() {
  read_cilium || return 1
  if [[ -n $cilium_namespace ]] && ! cilium_repairs=$(list_cilium_repairs); then
    cilium_is_unreadable
    return 1
  fi
}

list_cilium_repairs() {
  local reference name

  reference=$(cilium_host_reference) || return
  if [[ -n ${reference% *} ]]; then
    list_former_api_addresses configmaps "${reference% *}" "${reference#* }" || return
  fi
  list_former_api_addresses configmaps cilium-config || return
  for name in $cilium_daemonsets; do
    list_former_api_addresses daemonsets.apps "$name" || return
  done
  list_former_api_addresses deployments.apps cilium-operator
}

# list_former_api_addresses RESOURCE NAME [CONFIGMAP_KEY]
list_former_api_addresses() {
  local resource=$1 name=$cilium_namespace/$2 key=${3-}
  local settings field value former new

  settings=$(
    object_fields "$resource" "$name" | awk -F '\t' -v key="$key" '
      $1 == "/data/" key || $1 ~ /^\/data\/k8s-api-server(-urls)?$/ ||
        ($1 ~ /^\/spec\/template\/spec\// && $2 ~ /^"--k8s-api-server/) ||
        ($1 ~ /\/env\/[0-9]+\/value$/ && previous == "\"KUBERNETES_SERVICE_HOST\"")
      { previous = $2 }
    '
  ) || return
  while read -r former new; do
    while read -r field value; do
      if mentions "$value" "$former"; then
        printf '%s\n' "$resource $name $field $former $new"
      fi
    done <<<"$settings"
  done < <(pairs_of_lost_api_addresses)
}

# If members have exchanged their addresses, each of those still leads to the API.
pairs_of_lost_api_addresses() {
  api_pairs new | awk -v current=" $(api_pairs new | cut -d ' ' -f 2 | paste -sd ' ') " \
    '!index(current, " " $1 " ")'
}
