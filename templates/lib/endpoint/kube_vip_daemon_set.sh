# shellcheck shell=bash
# Moves a VIP that kube-vip holds as a DaemonSet. As with the static pod, the new VIP gets a copy.
#
# Each DAEMONSET is written as NAMESPACE/NAME.

# What read_vip_daemon_set has found, as YAML. It is empty if there is no such DaemonSet.
vip_daemon_set_yaml=''

# require_movable_vip_daemon_set DAEMONSET
require_movable_vip_daemon_set() {
  local daemon_set=$1
  local reasons

  if is_remembered vip-closed; then
    return 0
  fi
  require 3 read_vip_daemon_set "$daemon_set"
  reasons=$(obstacles_in kube-vip <(print_vip_daemon_set) | paste -sd ';')
  if [[ -z $vip_daemon_set_yaml ]]; then
    reasons='it does not exist'
  elif ! mentions "$vip_daemon_set_yaml" "$OLD_API_ADDRESS"; then
    reasons="it does not have $OLD_API_ADDRESS"
  fi
  if [[ -n $reasons ]]; then
    problem unsupported-vip-daemonset "the DaemonSet $daemon_set cannot move: ${reasons//;/; }"
    hint 'Change that. Then collect, render and review again.'
    refuse 3
  fi
  require_admitted new_pod_is_admitted "${daemon_set%/*}" "${daemon_set#*/}"
}

# copy_vip_daemon_set DAEMONSET NUMBER PREFIX OLD_INTERFACE NEW_INTERFACE
copy_vip_daemon_set() {
  local daemon_set=$1
  local copy

  copy=$(name_of_copy "$daemon_set" "$2")
  require 3 read_vip_daemon_set "$copy"
  if [[ -z $vip_daemon_set_yaml ]]; then
    require 3 read_vip_daemon_set "$daemon_set"
    run_to_file "$STATE/vip-copy.yaml" print_copy_of_vip_daemon_set "$copy" "${@:2}"
    submit_vip_daemon_set create "$STATE/vip-copy.yaml"
  fi
  roll_out_vip_daemon_set "$copy"
}

# delete_copy_of_vip_daemon_set DAEMONSET NUMBER
delete_copy_of_vip_daemon_set() {
  if is_remembered vip-closed; then
    problem later-phase-applied 'the phase close-vip has been applied on this host'
    hint 'First run: bash runbook.sh undo close-vip'
    refuse 3
  fi
  delete_vip_daemon_set "$(name_of_copy "$@")"
}

# retire_vip_daemon_set DAEMONSET
# A DaemonSet that also serves Services stays, without the API's VIP.
retire_vip_daemon_set() {
  local daemon_set=$1

  require 3 read_vip_daemon_set "$daemon_set"
  if mentions "$vip_daemon_set_yaml" "$OLD_API_ADDRESS"; then
    write_state_file "$STATE/vip-original.yaml" "$vip_daemon_set_yaml"$'\n'
    remember vip-closed yes
    if ! kube_vip_has_services <(print_vip_daemon_set); then
      delete_vip_daemon_set "$daemon_set"
      return 0
    fi
    run_to_file "$STATE/vip-services.yaml" print_daemon_set_without_vip
    submit_vip_daemon_set replace "$STATE/vip-services.yaml"
  fi
  if [[ -n $vip_daemon_set_yaml ]]; then
    roll_out_vip_daemon_set "$daemon_set"
  fi
}

# reinstate_vip_daemon_set DAEMONSET
reinstate_vip_daemon_set() {
  local daemon_set=$1

  if ! is_remembered vip-closed; then
    return 0
  fi
  require 3 read_vip_daemon_set "$daemon_set"
  if [[ -z $vip_daemon_set_yaml ]]; then
    submit_vip_daemon_set create "$STATE/vip-original.yaml"
  else
    require_admitted new_pod_is_admitted "${daemon_set%/*}" "${daemon_set#*/}"
    submit_vip_daemon_set replace "$STATE/vip-original.yaml"
  fi
  roll_out_vip_daemon_set "$daemon_set"
  forget vip-closed
}

# -------------------------------------------------------------------------------------- the objects

# name_of_copy DAEMONSET NUMBER
name_of_copy() {
  sed -E "s/(-[0-9]+)?\$/-$2/" <<<"$1"
}

# read_vip_daemon_set DAEMONSET
# It leaves out what the API has added, so that the DaemonSet can be created again.
read_vip_daemon_set() {
  local patch='{"status":null,"metadata":{"uid":null,"resourceVersion":null,"managedFields":null,'
  patch+='"annotations":{"kubectl.kubernetes.io/last-applied-configuration":null}}}'
  local -a selection=(daemonset "${1#*/}" --namespace="${1%/*}")
  local json

  vip_daemon_set_yaml=''
  if json=$(kubectl_get json "${selection[@]}" --ignore-not-found); then
    if [[ -z $json ]] || vip_daemon_set_yaml=$(printf '%s\n' "$json" | patched merge "$patch"); then
      return 0
    fi
  fi
  kubectl_has_failed "${selection[@]}"
  return 1
}

# It can contain secrets, and bash may write a here-string to a file.
print_vip_daemon_set() {
  printf '%s\n' "$vip_daemon_set_yaml"
}

# patched TYPE PATCH
# Reads an object, and prints it as YAML with the patch applied. It does not use the API.
patched() {
  kubectl "${ADMIN_OPTIONS[@]}" patch --local --filename=- --type="$1" --patch="$2" --output=yaml
}

# print_copy_of_vip_daemon_set COPY NUMBER PREFIX OLD_INTERFACE NEW_INTERFACE
# The copy has its own label, and no sign of an owner such as Helm.
print_copy_of_vip_daemon_set() {
  local namespace=${1%/*} name=${1#*/}
  local labels="{\"app.kubernetes.io/name\":\"$name\"}"
  local operations

  printf -v operations '{"op":"add","path":"%s","value":%s},' \
    /metadata "{\"name\":\"$name\",\"namespace\":\"$namespace\",\"labels\":$labels}" \
    /spec/selector "{\"matchLabels\":$labels}" \
    /spec/template/metadata/labels "$labels"
  kube_vip_manifest second "${@:2}" <(print_vip_daemon_set) | patched json "[${operations%,}]"
}

print_daemon_set_without_vip() {
  kube_vip_manifest services - - - - <(print_vip_daemon_set)
}

# submit_vip_daemon_set create|replace FILE
submit_vip_daemon_set() {
  run kubectl "${ADMIN_OPTIONS[@]}" "$1" --validate=false --filename="$2"
}

# delete_vip_daemon_set DAEMONSET
delete_vip_daemon_set() {
  require 3 read_vip_daemon_set "$1"
  if [[ -n $vip_daemon_set_yaml ]]; then
    run admin_api DELETE "/apis/apps/v1/namespaces/${1%/*}/daemonsets/${1#*/}"
  fi
}

# roll_out_vip_daemon_set DAEMONSET
roll_out_vip_daemon_set() {
  local namespace=${1%/*} name=${1#*/}
  local format='jsonpath={.spec.selector.matchLabels}'
  local labels

  if [[ $VERB == plan ]]; then
    return 0
  fi
  if ! labels=$(with_retries kubectl_get "$format" daemonset "$name" --namespace="$namespace"); then
    kubectl_has_failed daemonset "$name" --namespace="$namespace"
    refuse 5
  elif [[ -z $labels ]]; then
    problem unsupported-vip-daemonset "the DaemonSet $1 has no matchLabels"
    hint 'Create it again with such a selector, then run the same command again.'
    refuse 5
  else
    # {"app":"a","tier":"b"} becomes app=a,tier=b.
    roll_out "$namespace" "$name" "$(tr -d '{}"' <<<"${labels//:/=}")"
  fi
}
