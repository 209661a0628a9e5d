# shellcheck shell=bash
# Backups, and changes to files.
#
# A new version is first "staged": written beside the file, under a name that begins with a dot.
# kubelet ignores such files. So a full disk is noticed while everything still runs, and after a
# power failure every file is either completely old or completely new.

# The files for which a new version is waiting, in the order in which they will be installed.
staged_files=()

# stage_output FILE COMMAND...
# Stages the output of the command. It does nothing if FILE is missing or already has that content.
stage_output() {
  local file staged

  if [[ ! -f $1 ]]; then
    return 0
  fi
  # If FILE is a symbolic link, its target is changed and the link is kept.
  file=$(readlink -f "$1")
  shift
  if contains_word "$file" ${staged_files[@]+"${staged_files[@]}"}; then
    return 0
  fi
  if cmp -s "$file" <("$@" 2>/dev/null); then
    return 0
  fi

  staged=$(staged_path "$file")
  # The copy carries over the owner, the mode and the SELinux label.
  run cp -a "$file" "$staged"
  run_to_file "$staged" "$@"
  run sync "$staged"
  staged_files+=("$file")
}

staged_path() {
  printf '%s/.%s.etcd-renumber\n' "${1%/*}" "${1##*/}"
}

has_staged_files() {
  ((${#staged_files[@]} > 0))
}

install_staged_files() {
  local file

  for file in ${staged_files[@]+"${staged_files[@]}"}; do
    run mv "$(staged_path "$file")" "$file"
  done
  discard_staged_files
}

# Also removes those of a run that was killed. A staged kubeconfig contains a private key.
discard_staged_files() {
  local file

  staged_files=()
  while read -r file; do
    run rm "$file"
  done < <(find /etc /var/lib/kubelet -maxdepth 4 -name '.*.etcd-renumber' 2>/dev/null)
}

# stage_copy SOURCE FILE
# SOURCE is a path inside this folder. A masked manifest gets its secrets back.
stage_copy() {
  local source=$HERE/$1 file=$2
  local masked=$HERE/masked/${source##*/}

  if [[ -f $masked ]]; then
    stage_output "$file" with_secrets "$source" "$masked" "$(original_manifest_of "$file")"
  else
    stage_output "$file" cat "$source"
  fi
}

# original_manifest_of FILE
# Prints the path of the version that `prepare` has saved, or of the file itself before that.
original_manifest_of() {
  local saved=$BACKUP/manifests/${1##*/}

  if [[ -f $saved ]]; then
    printf '%s\n' "$saved"
  else
    printf '%s\n' "$1"
  fi
}

# stage_backup FILE
# Stages the version of a manifest, or of a file of etcd's service, that `prepare` has saved.
stage_backup() {
  local file=$1

  stage_output "$file" cat "$BACKUP/manifests/${file##*/}"
}

# stage_kubeconfigs FROM TO [FROM TO] FILE...
# Replaces the address in "server:" lines. A file that names another server stays as it is.
stage_kubeconfigs() {
  local script=''
  local file

  while [[ $1 != /* ]]; do
    script+=${script:+;}$(server_substitution "$1" "$2")
    shift 2
  done
  for file in "$@"; do
    stage_output "$file" sed -E "$script" "$file"
  done
}

# server_substitution FROM TO
server_substitution() {
  local from to
  # Matches the start of a line such as: - server: "https://
  local before="^([ -]*server: *[\"']?https://)"
  # Matches what ends the address, so that 192.0.2.1 is not found in 192.0.2.10.
  local after="([:/\"']|\$)"

  from=$(url_host "$1" | sed 's/[].[]/\\&/g')
  to=$(url_host "$2")
  printf 's#%s%s%s#\\1%s\\2#I\n' "$before" "$from" "$after" "$to"
}

# kubeconfig_hosts FILE...
# Prints the host name or address of each server in these kubeconfigs. Missing files are skipped.
kubeconfig_hosts() {
  kubeconfig_servers "$@" | sed -E 's#^https://([^/]*).*#\1#; s/:[0-9]+$//; s/[][]//g' | sort -u
}

# kubeconfig_servers FILE...
kubeconfig_servers() {
  # Matches: server: "https://192.0.2.1:6443"
  local server_line="^[ -]*server: *[\"']?(https://[^\"' ]*).*"

  sed -nE "s#$server_line#\\1#p" "$@" 2>/dev/null || true
}

# stage_hosts_file FROM TO
stage_hosts_file() {
  local from=$1 to=$2
  # Matches the address only at the start of a line: "192.0.2.1 master1".
  local own_entry="^([[:space:]]*)${from//./\\.}([[:space:]])"

  stage_output /etc/hosts sed -E "s#$own_entry#\\1$to\\2#I" /etc/hosts
}

# With entries for both addresses, the host name could resolve to either after the change.
require_one_hosts_entry() {
  if has_hosts_entry "$OLD" && has_hosts_entry "$NEW"; then
    problem duplicate-hosts-entry "/etc/hosts has entries for both $OLD and $NEW"
    hint 'Remove one of them.'
    refuse 4
  fi
}

has_hosts_entry() {
  awk -v address="$1" '$1 == address { found = 1 } END { exit !found }' /etc/hosts
}

# Copies the manifests and the certificates to the state directory, unless that is already done.
back_up_manifests_and_certificates() {
  local partial=$BACKUP.part
  local file
  local -a manifests=()

  if [[ -d $BACKUP ]]; then
    return 0
  fi
  while read -r _ file; do
    manifests+=("$(current_path_of "$file")")
  done < <(reviewed_files)

  heading "Back up the manifests and certificates to $BACKUP"
  run rm -rf "$partial"
  run install -d -m 0700 "$partial/manifests"
  run cp -aL "${manifests[@]}" "$partial/manifests/"
  run cp -aL "${CERTIFICATES[@]}" "$partial/"
  run sync "$partial"/* "$partial"/manifests/*
  # The final name comes last, so an incomplete backup never counts as one.
  run mv "$partial" "$BACKUP"
}

# The next `prepare` must back up the files as they are then: certificates may have been renewed.
retire_backup() {
  if [[ -d $BACKUP ]]; then
    run mv "$BACKUP" "$BACKUP.$(date +%s)"
  fi
}

require_backup() {
  if [[ ! -d $BACKUP ]]; then
    problem not-prepared "$BACKUP is missing"
    hint 'First run: bash runbook.sh apply prepare'
    refuse 3
  fi
}
