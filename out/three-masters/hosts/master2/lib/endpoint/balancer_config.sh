# shellcheck shell=bash
# Rewrites the configuration of a load balancer. stages.sh explains the stages.

# stage_balancer STAGE KIND FILE
stage_balancer() {
  local stage=$1 kind=$2 file=$3

  if [[ $stage == reviewed ]]; then
    stage_config "$file" cat
  else
    stage_config "$file" balancer_config "$stage" "$kind"
  fi
}

# balancer_config STAGE KIND FILE
# Until the stage "closed", backends of other services keep their old address, on which they may
# be listening alone.
balancer_config() {
  local stage=$1 kind=$2 file=$3

  # shellcheck disable=SC2016 # This is awk.
  awk_with_moves -v stage="$stage" -v api_port="$API_PORT" '
    function leads_to_api() {
      return $0 ~ (":" api_port "([^0-9]|$)") || (old_vip != "" && $0 ~ (old_vip "]?:"))
    }

    stage == "closed" { print renumber($0); next }
    !moves($0) || $1 ~ /^#/ { print; next }
    '"$(endpoint_hook "$kind" open_rules)"'
    /(^|[ \t;{])(server|proxy_pass)[ \t]/ && leads_to_api() { print renumber($0); next }
    { print }
  ' "$file"
}

# A worker's load balancer can have the API's own address as its backend.
require_backend_on_new_api_address() {
  local backend file found

  # Matches "server api 192.0.2.5:8443" and "server [fd00::5]:8443".
  backend="(server|proxy_pass)\\s(.*\\s)?\\[?($(address_pattern "$OLD_API_ADDRESS"))]?:[0-9]+"
  while IFS= read -r file; do
    found=$(grep -m 1 -oiE "$backend" <<<"$(without_comments "$(original_of "$file")")") || true
    if [[ -n $found ]]; then
      require_within 20 api_answers_at "$NEW_API_ADDRESS" "$NEW_API_ADDRESS" "${found##*:}"
    fi
  done < <(config_files "${BALANCER_KINDS[@]}")
}
