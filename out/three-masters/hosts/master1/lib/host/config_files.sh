# shellcheck shell=bash
# Edits of configuration files that may contain secrets: load balancers, VIPs and the network.
#
# The change folder has only their checksums, in config-files.txt. The first edit saves the reviewed
# version in STATE/config/. Each new version is derived from that copy, and an undo restores it.

# config_files KIND...
# Prints this host's reviewed files of these kinds, such as "haproxy" or "netplan".
config_files() {
  local host kind file

  while read -r host kind _ file; do
    if [[ $host == "$HOST" ]] && contains_word "$kind" "$@"; then
      printf '%s\n' "$file"
    fi
  done <"$HERE/config-files.txt"
}

# reviewed_checksum_of FILE
# Prints nothing if this change does not edit the file on this host.
reviewed_checksum_of() {
  local host checksum file

  while read -r host _ checksum file; do
    if [[ $host == "$HOST" && $file == "$1" ]]; then
      printf '%s\n' "$checksum"
    fi
  done <"$HERE/config-files.txt"
}

# has_config FILE
# All workers share one runbook, and not all of them need to have the same files.
has_config() {
  [[ -n $(reviewed_checksum_of "$1") ]]
}

# Refuses if somebody else has changed one of this host's files. Their edit would be overwritten.
require_known_configs() {
  local host kind checksum file

  while read -r host kind checksum file; do
    # /etc/hosts is edited in its current version, because other programs write to it too.
    if [[ $host != "$HOST" || $kind == hosts ]]; then
      continue
    fi
    if ! is_reviewed_version "$file" "$checksum" "$(original_of "$file")" &&
      ! is_own_version "$file"; then
      problem file-changed "$file is neither the reviewed version nor one that this change wrote"
      hint 'Find out who changed it. Before the first step, collect and render again.' \
        "Later, put back the version that this change wrote last: $STATE/config$file.written"
      refuse 4
    fi
  done <"$HERE/config-files.txt"
}

# record_own_version FILE CHECKSUM
# Later phases then accept this version. A missing file has an empty checksum.
record_own_version() {
  append_to_state_file "$STATE/config-checksums" "$2 $1"
}

# is_own_version FILE
is_own_version() {
  grep -qsFx "$(checksum_of "$1") $1" "$STATE/config-checksums"
}

# original_of FILE
# Prints the path of the reviewed version: the saved copy, or the file itself before the first edit.
original_of() {
  if [[ -f $STATE/config$1 ]]; then
    printf '%s\n' "$STATE/config$1"
  else
    printf '%s\n' "$1"
  fi
}

# stage_config FILE COMMAND...
# Stages the output of "COMMAND... ORIGINAL" as the new version of a reviewed file.
stage_config() {
  local file=$1
  local written=$STATE/config$file.written

  if ! has_config "$file"; then
    return 0
  fi
  save_original "$file"
  stage_output "$file" "${@:2}" "$(original_of "$file")"

  # Recorded before the installation, so that a run that is killed then knows its own version.
  if is_changing; then
    "${@:2}" "$(original_of "$file")" >"$written"
    sync "$written"
    record_own_version "$file" "$(checksum_of "$written")"
  fi
}

# save_original FILE
save_original() {
  local file=$1
  local copy=$STATE/config$file

  if [[ -f $copy || $VERB == verify ]]; then
    return 0
  fi
  run install -D -m 0600 "$file" "$copy.part"
  run sync "$copy.part"
  run mv "$copy.part" "$copy"
}
