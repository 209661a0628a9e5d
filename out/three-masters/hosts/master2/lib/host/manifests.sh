# shellcheck shell=bash
# Backs up the reviewed manifests, and stages their other versions.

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

# stage_backup FILE
# Stages the version of a manifest, or of a file of etcd's service, that `prepare` has saved.
stage_backup() {
  local file=$1

  stage_output "$file" cat "$BACKUP/manifests/${file##*/}"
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
