# shellcheck shell=bash
# Checks that this host's files are those that were reviewed.

# Prints "SHA256  PATH" for each manifest, and each file of etcd's service, as it was reviewed.
# For a manifest with secrets, it is the checksum of the masked text.
reviewed_files() {
  cat "$HERE/reviewed.sha256"
}

# current_path_of FILE
# During a restore, a manifest may be in the directory of the stopped ones.
current_path_of() {
  local file=$1

  if [[ ! -e $file && -n $STOPPED_MANIFESTS ]]; then
    file=$STOPPED_MANIFESTS/${file##*/}
  fi
  printf '%s\n' "$file"
}

# version_of FILE REVIEWED_SHA256
# Prints "old" if the file is as it was reviewed, "new" if it is the rendered one, or "unknown".
version_of() {
  local file=$1 reviewed=$2
  local original

  file=$(current_path_of "$file")
  original=$(original_manifest_of "$file")
  if is_new_version "$file" "$original"; then
    echo new
  elif is_reviewed_version "$file" "$reviewed" "$original"; then
    echo old
  elif is_own_version "$file"; then
    echo new
  else
    echo unknown
  fi
}

# The checksum of etcd's manifest also proves that this folder is on the right host.
require_reviewed_files() {
  require_intact_folder
  if ! files_are_as_reviewed || ! has_no_unreviewed_manifest || ! has_reviewed_ca; then
    hint "If this is $HOST, find out who changed it. Then collect, render and review again."
    refuse 4
  fi
}

require_intact_folder() {
  local report

  if ! report=$(sha256sum --quiet --check SHA256SUMS 2>&1); then
    problem folder-changed "this folder differs from its SHA256SUMS: ${report%%$'\n'*}"
    hint 'Copy the reviewed folder to this host again.'
    refuse 4
  fi
}

files_are_as_reviewed() {
  local checksum file

  while read -r checksum file; do
    if [[ $(version_of "$file" "$checksum") == unknown ]]; then
      problem file-changed "$file is neither the reviewed version nor the new one"
      return 1
    fi
  done < <(reviewed_files)
}

# kubelet runs every file in its directory. A copy such as etcd.yaml.bak would replace etcd's pod.
has_no_unreviewed_manifest() {
  local file

  for file in "$MANIFESTS"/*; do
    if [[ -e $file ]] && ! is_reviewed_file "$file" && ! is_own_version "$file"; then
      problem unreviewed-manifest "$file was not reviewed, and kubelet runs every file there"
      return 1
    fi
  done
}

is_reviewed_file() {
  [[ -f $HERE/reviewed.sha256 && $(reviewed_files)$'\n' == *"  $1"$'\n'* ]]
}

# A clone of the cluster can have the same names and addresses, but not the same CA.
has_reviewed_ca() {
  local ca=${PEER_TLS[2]-}
  local fingerprint

  if [[ -z $CA_FINGERPRINT ]]; then
    return 0
  fi
  fingerprint=$(openssl x509 -noout -fingerprint -sha256 -in "$ca" | tr -d :)
  if [[ $fingerprint != *"=$CA_FINGERPRINT" ]]; then
    problem wrong-ca "$ca is the CA of another cluster"
    return 1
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
