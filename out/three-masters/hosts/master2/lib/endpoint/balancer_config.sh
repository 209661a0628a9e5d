# shellcheck shell=bash
# Rewrites the configuration of HAProxy and nginx. stages.sh explains the stages.

# awk_with_moves [-v NAME=VALUE]... PROGRAM FILE
awk_with_moves() {
  awk_with_addresses "$(address_pairs new)" \
    -v old_vip="$OLD_API_ADDRESS" -v new_vip="$NEW_API_ADDRESS" "$@"
}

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
  awk_with_moves -v stage="$stage" -v kind="$kind" -v api_port="$API_PORT" '
    BEGIN { bare_ports = (kind == "haproxy") }
    # "bind 127.0.0.1:8443,192.0.2.5:8443" gets a second line only for the address that moves.
    function second_bind(  count, item, i, list, start) {
      count = split($2, item, ",")
      for (i = 1; i <= count; i++) if (moves(item[i])) list = list "," item[i]
      start = index($0, $2)
      return renumber(substr($0, 1, start - 1) substr(list, 2) substr($0, start + length($2)))
    }
    # "acl nodes src 192.0.2.1" becomes "acl nodes src 192.0.2.1 198.51.100.1".
    function with_both_addresses(text,  result, word) {
      while (match(text, /[^ \t\r]+/)) {
        result = result substr(text, 1, RSTART + RLENGTH - 1)
        word = substr(text, RSTART, RLENGTH)
        text = substr(text, RSTART + RLENGTH)
        if (moves(word)) result = result " " renumber(word)
      }
      return result text
    }
    function leads_to_api() {
      return $0 ~ (":" api_port "([^0-9]|$)") || (old_vip != "" && $0 ~ (old_vip "]?:"))
    }

    stage == "closed" { print renumber($0); next }
    !moves($0) || $1 ~ /^#/ { print; next }
    kind == "haproxy" && $1 == "bind" && moves($2) { print; print second_bind(); next }
    kind == "haproxy" && /[ \t](src|dst)[ \t]/ { print with_both_addresses($0); next }
    kind == "nginx" && ($1 == "listen" || $1 == "allow") { print; print renumber($0); next }
    /(^|[ \t;{])(server|proxy_pass)[ \t]/ && leads_to_api() { print renumber($0); next }
    { print }
  ' "$file"
}

# balancer_obstacles KIND FILE
# Prints why the file cannot be rewritten. It never quotes the file.
balancer_obstacles() {
  local kind=$1 file=$2

  # shellcheck disable=SC2016 # This is awk.
  awk_with_moves -v kind="$kind" '
    BEGIN { bare_ports = (kind == "haproxy") }
    { sub(/#.*/, "") }
    !moves($0) { next }
    $1 ~ /^(pre)?setenv$/ { print "line " NR " puts an address into a variable" }
    kind == "nginx" && /(^|[ \t;{])listen[ \t]/ && !/^[ \t]*listen[^;]*;[ \t\r]*$/ {
      print "line " NR " has a listen directive that is not alone on its line"
    }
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
  done < <(config_files haproxy nginx)
}
