# --- The etcd on this host ---

has_etcd() {
  [[ -d /var/lib/etcd/member || -n $(etcd_files) || -n $(pids_of etcd) ]]
}

# etcd_listens_on_old OLD NEW
# Succeeds on a member, unless etcd's configuration contains NEW and does not contain OLD.
etcd_listens_on_old() {
  local old=$1 new=$2
  local settings kind urls
  # Examples: the ends of --listen-peer-urls=URL and of ETCD_INITIAL_ADVERTISE_PEER_URLS="URL"
  local urls_pattern='[-_]peer[-_]urls[= ][^ ]+'

  if [[ -z $old ]]; then
    return 1
  elif [[ $old == "$new" ]]; then
    return 0
  fi
  settings=$(etcd_settings) || exit
  # A path or a token can keep the old address, so the most specific setting decides.
  for kind in listen advertise; do
    urls=$(grep -oiE "$kind$urls_pattern" <<<"$settings") || true
    if grep -qwF -e "$old" -e "$new" <<<"$urls"; then
      settings=$urls
      break
    fi
  done
  grep -qwF "$old" <<<"$settings" || ! grep -qwF "$new" <<<"$settings"
}

# Prints etcd's configuration without its comment lines.
etcd_settings() {
  local file

  while read -r file; do
    query awk '!/^[ \t]*[#;]/' "$file"
  done < <(etcd_files)
}

# Prints the files that configure etcd. ETCD_FILES is exact if this script was rendered from facts.
etcd_files() {
  local files

  files=$(printf '%s\n' "${ETCD_FILES[@]}" | only_existing_files)
  if [[ -z $files ]]; then
    files=$(etcd_service_files | only_existing_files)
  fi
  lines_of "$files"
}

# Prints the unit files and environment files of etcd's service, or else the usual places.
etcd_service_files() {
  local service files
  # Example: /etc/etcd/etcd.conf in "EnvironmentFiles=/etc/etcd/etcd.conf (ignore_errors=yes)"
  local path_pattern='/[^ ]+'

  files=$(
    for service in "${ETCD_SERVICES[@]}"; do
      systemctl show "$service" -p FragmentPath -p DropInPaths -p EnvironmentFiles 2>/dev/null
    done | grep -oE "$path_pattern"
  ) || true
  if [[ -n $files ]]; then
    printf '%s\n' "$files"
  else
    printf '%s\n' /etc/etcd.env /etc/default/etcd /etc/systemd/system/etcd.service
  fi
}

only_existing_files() {
  local file

  while read -r file; do
    if [[ -f $file ]]; then
      printf '%s\n' "$file"
    fi
  done
}
