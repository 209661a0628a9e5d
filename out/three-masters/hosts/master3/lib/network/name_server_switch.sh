# shellcheck shell=bash
# "host_network: auto": replaces this host's name servers, now and for the next boot.
#
# PAIRS are lines of "FROM TO".

# A file with the immutable attribute is not writable even for root.
require_writable_resolver_files() {
  local file

  for file in $(config_files resolver); do
    if [[ ! -w $file ]]; then
      problem network-not-editable "$file has a name server that changes, but is not writable"
      hint "If it is immutable, run: chattr -i $file"
      refuse 3
    fi
  done
}

# Replaces each name server whose replacement answers. Another run tries the others again.
switch_name_servers() {
  local active switched old new
  local pairs='' kept_servers=''

  active=$(active_name_servers)
  switched=$(switched_name_servers)
  while read -r old new; do
    if ! mentions "$active $switched" "$old"; then
      continue
    elif mentions "$switched" "$old" || name_server_answers "$new" "$old"; then
      pairs+=${pairs:+$'\n'}"$old $new"
    else
      note "WARNING: $problem_text, so this host keeps $old. $problem_hint" \
        "Then apply the phases name-servers and restart-dns again. [$problem_code]"
      kept_servers+="$old "
    fi
  done <<<"$NAME_SERVER_PAIRS"

  remember kept-name-servers "$kept_servers"
  if [[ -n $pairs ]]; then
    remember name-servers-to-restore "$(awk '{ print $2, $1 }' <<<"$pairs")"
    write_name_server_files "$pairs"
    switch_live_name_servers new "$pairs"
  fi
}

# The old servers return even if they do not answer, because the new subnet is removed next.
restore_name_servers() {
  local pairs old

  if ! is_remembered name-servers-to-restore; then
    return 0
  fi
  require_known_configs
  pairs=$(remembered name-servers-to-restore '')
  while read -r _ old; do
    name_server_answers "$old" || show_warning
  done <<<"$pairs"

  write_name_server_files ''
  switch_live_name_servers old "$pairs"
  forget name-servers-to-restore
}

# write_name_server_files PAIRS
write_name_server_files() {
  local file

  set_switched_name_servers "$1"
  refresh_network_files
  for file in $(config_files resolver); do
    stage_config "$file" with_switched_name_servers resolver
  done
  install_staged_files
}

# -------------------------------------------------------------------------------- the running host

# switch_live_name_servers DIRECTION PAIRS
# Several programs can pass the name servers on to each other. They are updated from the source
# onwards, and only until the host has the right servers.
switch_live_name_servers() {
  local direction=$1 pairs=$2

  if_name_servers_pending "$direction" "$pairs" update_network_manager
  if_name_servers_pending "$direction" "$pairs" update_resolvconf
  if_name_servers_pending "$direction" "$pairs" update_generated_resolv_conf
  if_name_servers_pending "$direction" "$pairs" update_resolved_links
  if_name_servers_pending "$direction" "$pairs" restart_resolved
  wait_for 10 "this host uses the $direction name servers" has_name_servers "$direction" "$pairs"
}

# if_name_servers_pending DIRECTION PAIRS FUNCTION
# Calls the function with the pairs that have not taken effect.
if_name_servers_pending() {
  local pending

  pending=$(pending_name_servers "$1" "$2")
  if [[ -n $pending ]]; then
    "$3" "$pending"
  fi
}

# pending_name_servers DIRECTION PAIRS
# Prints the pairs that have not taken effect. Only the old server shows that, because a host may
# have had the new one all along.
pending_name_servers() {
  local direction=$1 pairs=$2
  local active from to

  active=$(active_name_servers)
  while read -r from to; do
    if ! mentions "$active" "$from"; then
      continue
    elif [[ $direction == new ]] || lacks_name_server "$to" "$from"; then
      printf '%s %s\n' "$from" "$to"
    fi
  done <<<"$pairs"
}

# lacks_name_server OLD NEW
# Succeeds if one of the host's lists has the new server without the old one.
lacks_name_server() {
  local file servers

  while IFS= read -r file; do
    servers=$(name_servers_in "$file")
    if mentions "$servers" "$2" && ! mentions "$servers" "$1"; then
      return 0
    fi
  done < <(active_resolv_confs)
  return 1
}

# has_name_servers DIRECTION PAIRS
has_name_servers() {
  local from to

  read -r from to <<<"$(pending_name_servers "$@")"
  if [[ -n $from ]]; then
    problem name-server-not-switched "this host still uses the name server $from instead of $to"
    hint 'Replace it in the program that writes resolv.conf, then run the same command again.'
    return 1
  fi
}

# If the manager cannot be reloaded safely, the later updates take its place.
update_network_manager() {
  reload_network_manager "$(own_addresses | sed -n 1p)"
}

# update_resolvconf PAIRS
# Debian's resolvconf and openresolv keep one record for each interface.
update_resolvconf() {
  local record

  if [[ ! -d /run/resolvconf || -z $(type -P resolvconf) ]]; then
    return 0
  fi
  for record in /run/resolvconf/{interface,interfaces,keys}/*; do
    stage_generated_file "$record" "$1"
  done
  install_staged_files
  run resolvconf -u
}

# update_generated_resolv_conf PAIRS
update_generated_resolv_conf() {
  local file

  file=$(readlink -m /etc/resolv.conf)
  if [[ $file != /run/systemd/* ]] && ! has_config "$file"; then
    stage_generated_file "$file" "$1"
    install_staged_files
  fi
}

# stage_generated_file FILE PAIRS
stage_generated_file() {
  # shellcheck disable=SC2086 # One address per word.
  stage_output "$1" with_name_servers resolver "$1" $2
}

# update_resolved_links PAIRS
update_resolved_links() {
  local pairs=$1
  # Example: Link 2 (eth0): 192.0.2.1 192.0.2.2
  local link='^Link [0-9]+ \(([^ ]+)\): (.+)'
  local line interface before
  local -a after

  if [[ -z $(type -P resolvectl) ]] || ! unit_is_active systemd-resolved; then
    return 0
  fi
  while IFS= read -r line; do
    [[ $line =~ $link ]] || continue
    interface=${BASH_REMATCH[1]}
    before=${BASH_REMATCH[2]}
    # shellcheck disable=SC2016 # This is awk.
    read -ra after < <(awk_with_addresses "$pairs" '{ print renumber($0) }' - <<<"$before")
    if [[ ${after[*]} != "$before" ]]; then
      run resolvectl dns "$interface" "${after[@]}"
    fi
  done < <(query env COLUMNS=4096 resolvectl dns)
}

# Before version 256, it reads resolved.conf only when it starts.
restart_resolved() {
  if unit_is_active systemd-resolved; then
    run systemctl restart systemd-resolved
  fi
}
