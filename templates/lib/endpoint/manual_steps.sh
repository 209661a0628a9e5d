# shellcheck shell=bash
# Checks the load balancers and names that the operator must update if only the members move.

# Prints the configuration files of load balancers on this host, including static pods. Files
# without any address, such as error pages, are left out.
balancer_files() {
  # Matches "192.0.2.1", "fd00::1" and "fd00:0:0:0:0:0:0:1".
  local any_address='[0-9]+([.][0-9]+){3}|::|([0-9a-f]+:){7}'
  local names file

  # Envoy has no driver, so its files are only checked.
  names="$(process_names_of "${ENDPOINT_KINDS[@]}" | paste -sd '|')|envoy"
  while IFS= read -r -d '' file; do
    if [[ $file =~ $names ]] && ! is_backup_file "$file" &&
      grep -qsiE "$any_address" "$file"; then
      printf '%s\n' "$file"
    fi
  done < <(
    find -H /etc /opt /usr/local -maxdepth 5 -xtype f -size -1024k \
      ! -name '*.key' ! -name '*.log' -print0 2>/dev/null
  )
}

# require_endpoint_leads_to_new_addresses [BACKEND_PORT]
# Checks DNS names, and the load balancers on this host. With BACKEND_PORT, only addresses with
# that port count as backends.
require_endpoint_leads_to_new_addresses() {
  local port=${1-}
  local server addresses file

  for server in $(indirect_servers); do
    if ! addresses=$(addresses_behind_name "$server"); then
      resolve_has_failed "$server"
      refuse_unless_confirmed
    fi
    require_new_beside_old "$server" "$addresses" ''
  done
  while IFS= read -r file; do
    # The runbook itself rewrites the reviewed manifests.
    if ! is_reviewed_file "$file"; then
      require_new_beside_old "$file" "$(without_comments "$file")" "$port"
    fi
  done < <(balancer_files)
}

# addresses_behind_name NAME
addresses_behind_name() {
  local name=$1
  local listed

  # getent returns only the first entry of /etc/hosts.
  listed=$(addresses_in_hosts_file /etc/hosts "$name")
  if [[ -z $listed ]]; then
    resolve "$name"
  elif [[ $UPDATES_HOSTS_FILE == no || $listed != "$OLD" ]]; then
    printf '%s\n' "$listed"
  fi
}

# require_new_beside_old PLACE TEXT PORT
# If the text has the old address of a member, it must have the new one too.
require_new_beside_old() {
  local place=$1 text=$2 port=$3
  local name old new

  for name in "${active_members[@]}"; do
    old=${OLD_ADDRESS[$name]}
    new=${NEW_ADDRESS[$name]}
    if mentions_server "$text" "$old" "$port" && ! mentions_server "$text" "$new" "$port"; then
      problem endpoint-not-updated "$place leads to $old, but not to $new"
      hint "Add $new there, and reload the program that reads it."
      refuse 3
    fi
  done
}

# The backends of a load balancer on another machine cannot be read from here.
require_external_balancers_confirmed() {
  local server

  for server in $(external_servers); do
    problem external-balancer "$server may be an external load balancer, which cannot be checked"
    hint 'Add the new addresses to its backends. Then run the same command with --confirm.'
    refuse_unless_confirmed
  done
}

# Prints the indirect servers that neither lead straight to members nor are configured here.
external_servers() {
  local server

  for server in $(indirect_servers); do
    if ! is_configured_here "$server"; then
      printf '%s\n' "$server"
    fi
  done
}

is_configured_here() {
  local server=$1
  local address file

  for address in $(resolve "$server"); do
    if contains_word "$address" "${OLD_ADDRESS[@]}" "${NEW_ADDRESS[@]}"; then
      return 0
    fi
    while IFS= read -r file; do
      if mentions_server "$(without_comments "$file")" "$address"; then
        return 0
      fi
    done < <(balancer_files)
  done
  return 1
}
