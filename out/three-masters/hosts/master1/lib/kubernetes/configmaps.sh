# shellcheck shell=bash
# kubeadm's ConfigMaps. kube-proxy on every node connects to the server in its ConfigMap, and
# "kubeadm join" and "kubeadm upgrade" read the other two.

readonly -a KUBEADM_CONFIGMAPS=(
  kube-system/kubeadm-config kube-public/cluster-info kube-system/kube-proxy
)

# What read_configmaps has found: the text of each ConfigMap, and whether kube-proxy is deployed.
declare -A configmap_text=()
has_kube_proxy=no
kube_proxy_has_changed=no

# update_configmaps NAMESPACE/NAME...
# Replaces the old address of each member that is registered on its new one.
update_configmaps() {
  local name
  local pairs=''

  for name in "${active_members[@]}"; do
    if [[ $ROLE == apiserver ]] || is_registered "$name" "${NEW_ADDRESS[$name]}"; then
      pairs+=$(address_pairs new "$name")$'\n'
    fi
  done
  rewrite_configmaps "$pairs" "$@"
}

# revert_configmaps NAMESPACE/NAME...
# Replaces the addresses in the current texts, so that later edits by others are kept.
revert_configmaps() {
  local name

  if [[ ! -d $STATE/configmaps ]]; then
    return 0
  fi
  for name in "${active_members[@]}"; do
    # kube-proxy must not be sent to an address that is gone. It never connects to external etcd.
    if [[ $ROLE == member ]] && ! with_retries api_is_ready "${OLD_ADDRESS[$name]}"; then
      hint "First add that address to $name again. After narrow, also run there:" \
        'bash runbook.sh undo narrow'
      refuse 3
    fi
  done
  rewrite_configmaps "$(address_pairs old "${active_members[@]}")" "$@"
  run rm -r "$STATE/configmaps"
}

# switch_configmaps DIRECTION NAMESPACE/NAME...
# In a move of the whole cluster, all new addresses answer before the first member moves. Each node
# restarts its own kube-proxy when it switches. An undo comes after that, so it restarts them all.
switch_configmaps() {
  local direction=$1

  replace_in_configmaps "$(address_pairs "$direction")" "${@:2}"
  # The directory exists if this host has changed a ConfigMap, now or in an earlier run.
  if [[ $direction == old && -d $STATE/configmaps ]]; then
    if [[ $has_kube_proxy == yes ]]; then
      restart_kube_proxy_on_all_nodes
    fi
    run rm -r "$STATE/configmaps"
  fi
}

require_configmaps_reverted() {
  if [[ -d $STATE/configmaps ]]; then
    problem later-phase-applied "kubeadm's ConfigMaps contain the new addresses"
    hint 'First run: bash runbook.sh undo cluster'
    refuse 3
  fi
}

# require_readable_configmaps NAMESPACE/NAME...
require_readable_configmaps() {
  require 3 read_configmaps "$@"
}

# renumbered_configmap PAIRS
# Reads a text of read_configmaps, and prints it with the addresses in its data replaced.
renumbered_configmap() {
  # In these settings an address is a name that tokens, images or certificates carry.
  local identities='imageRepository|service-account-|api-audiences|oidc-|-allowed-'
  identities+='|initial-cluster-token|hostname-override'

  # shellcheck disable=SC2016 # This is awk.
  awk_with_addresses "$1" -v identities="$identities" '
    /^    "metadata"/ { in_metadata = 1 }
    { print (in_metadata || is_value || $0 ~ identities ? $0 : renumber($0)) }
    # In v1beta4, kubeadm has "- name: FLAG" in one line and its value in the next.
    { is_value = ($0 ~ identities && /- name: /) }
  ' -
}

# read_configmaps NAMESPACE/NAME...
read_configmaps() {
  local name json daemonset
  local -a object

  for name in "$@"; do
    object=(configmap "${name#*/}" --namespace="${name%/*}")
    if ! json=$(kubectl_get json "${object[@]}" --ignore-not-found); then
      kubectl_has_failed "${object[@]}"
      return 1
    fi
    configmap_text[$name]=$(split_json_strings <<<"$json")
  done
  object=(daemonset kube-proxy --namespace=kube-system)
  if ! daemonset=$(kubectl_get name "${object[@]}" --ignore-not-found); then
    kubectl_has_failed "${object[@]}"
    return 1
  fi
  if [[ -n $daemonset ]]; then
    has_kube_proxy=yes
  fi
}

# In JSON, a whole file is one string. This gives each of its lines a line of its own, for sed and
# diff. Byte 2 marks such a line break, and byte 3 replaces an escaped backslash.
split_json_strings() {
  sed 's/\\\\/\x03/g; s/\\n/\x02\n/g'
}

join_json_strings() {
  sed -z 's/\x02\n/\\n/g; s/\x03/\\\\/g'
}

without_json_marks() {
  sed 's/\x02$//; s/\x03/\\/g'
}

# rewrite_configmaps PAIRS NAMESPACE/NAME...
rewrite_configmaps() {
  local marker=$STATE/configmaps/kube-proxy.json.new

  replace_in_configmaps "$@"
  # kube-proxy reads its ConfigMap only when it starts. The marker is left by a run that was killed.
  if [[ $has_kube_proxy == yes && ($kube_proxy_has_changed == yes || -e $marker) ]]; then
    require 5 new_pod_is_admitted kube-system kube-proxy
    # Kubernetes does this restart. The plan does not list all nodes, so it cannot wait for each.
    run kubectl "${ADMIN_OPTIONS[@]}" rollout restart daemonset/kube-proxy --namespace=kube-system
    run rm "$marker"
  fi
}

# replace_in_configmaps PAIRS NAMESPACE/NAME...
replace_in_configmaps() {
  local pairs=$1
  local name old_text new_text

  require_readable_configmaps "${@:2}"
  for name in "${@:2}"; do
    old_text=${configmap_text[$name]-}
    new_text=$(renumbered_configmap "$pairs" <<<"$old_text")
    if [[ $new_text != "$old_text" ]]; then
      replace_configmap "$name" "$old_text" "$new_text"
      if [[ $name == kube-system/kube-proxy ]]; then
        kube_proxy_has_changed=yes
      fi
    fi
  done
}

# replace_configmap NAMESPACE/NAME OLD_TEXT NEW_TEXT
# The text has the resourceVersion that was read, so the API rejects it after a concurrent edit.
replace_configmap() {
  local name=$1 old_text=$2 new_text=$3
  local file=$STATE/configmaps/${name#*/}.json
  local line

  heading "Change these lines in the ConfigMap $name"
  while IFS= read -r line; do
    note "$line"
  done < <(diff <(echo "$old_text") <(echo "$new_text") | grep '^[<>]' | without_json_marks)

  run install -d -m 0700 "$STATE/configmaps"
  if [[ ! -e $file ]]; then
    write_state_file "$file" "$(join_json_strings <<<"$old_text")"$'\n'
  fi
  write_state_file "$file.new" "$(join_json_strings <<<"$new_text")"$'\n'
  # With validation, kubectl would first download the schema of the whole API.
  run kubectl "${ADMIN_OPTIONS[@]}" replace --validate=false --filename="$file.new"
}

# ---------------------------------------------------------------------------------------- dry runs

# require_admitted_configmaps NAMESPACE/NAME...
require_admitted_configmaps() {
  require_admitted configmaps_are_admitted "$(address_pairs new)" "$@"
}

# configmaps_are_admitted PAIRS NAMESPACE/NAME...
configmaps_are_admitted() {
  local pairs=$1
  local name

  with_retries read_configmaps "${@:2}" || return 1
  for name in "${@:2}"; do
    renumbering_is_admitted "$ADMISSION_SECONDS" "$pairs" "$name" || return 1
  done
}

# renumbering_is_admitted SECONDS PAIRS NAMESPACE/NAME
renumbering_is_admitted() {
  local seconds=$1 pairs=$2 name=$3

  configmap_is_admitted "$seconds" "$name" \
    "$(renumbered_configmap "$pairs" <<<"${configmap_text[$name]-}")"
}

# configmap_is_admitted SECONDS NAMESPACE/NAME NEW_TEXT
configmap_is_admitted() {
  local seconds=$1 name=$2 new_text=$3

  if [[ $new_text != "${configmap_text[$name]-}" ]]; then
    kubectl_is_admitted "$seconds" "the update of the ConfigMap $name" \
      replace --validate=false --filename=- < <(join_json_strings <<<"$new_text")
  fi
}
