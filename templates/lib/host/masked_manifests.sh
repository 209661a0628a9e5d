# shellcheck shell=bash
# Manifests with secrets, in a move of the whole cluster.
#
# This folder has a placeholder for each secret. masked/ has the reviewed version of such a
# manifest, and manifests/ has the new one. The secrets come from the "original": the copy that this
# change has saved on the host, or the file itself before there is a copy.
#
# Only bash itself handles a secret, so none appears in a command line or in the journal.

readonly SECRET_PLACEHOLDER=SECRET_STAYS_ON_HOST

# is_reviewed_version FILE REVIEWED_SHA256 ORIGINAL
# The checksum of a manifest with secrets is that of its masked text. Any secret fits until the
# original is saved. A later edit of a secret does not, because an undo would overwrite it.
is_reviewed_version() {
  local file=$1 reviewed=$2 original=$3
  local masked

  for masked in "$HERE"/masked/*; do
    if [[ -f $masked && $(checksum_of "$masked") == "$reviewed" ]]; then
      cmp -s "$file" "$original" && with_secrets "$masked" "$masked" "$file" >/dev/null
      return
    fi
  done
  [[ $(checksum_of "$file") == "$reviewed" ]]
}

# is_new_version FILE ORIGINAL
is_new_version() {
  local file=$1 original=$2
  local new=$HERE/manifests/${file##*/} masked=$HERE/masked/${file##*/}

  if [[ ! -f $masked ]]; then
    cmp -s "$file" "$new"
  else
    with_secrets "$new" "$masked" "$original" >/dev/null &&
      cmp -s "$file" <(with_secrets "$new" "$masked" "$original")
  fi
}

# with_secrets WANTED MASKED ORIGINAL
# Prints the file WANTED with the secrets of ORIGINAL in place of its placeholders.
# Fails if ORIGINAL differs from MASKED in anything but its secrets.
with_secrets() {
  local number
  local -a wanted_lines masked_lines original_lines

  if [[ ! -f $1 || ! -f $2 || ! -f $3 ]]; then
    return 1
  fi
  # Without -t, each line keeps its line end.
  mapfile wanted_lines <"$1"
  mapfile masked_lines <"$2"
  mapfile original_lines <"$3"
  if ((${#wanted_lines[@]} != ${#masked_lines[@]})) ||
    ((${#original_lines[@]} != ${#masked_lines[@]})); then
    return 1
  fi
  for number in "${!masked_lines[@]}"; do
    line_with_secrets \
      "${wanted_lines[number]}" "${masked_lines[number]}" "${original_lines[number]}" || return 1
  done
}

# line_with_secrets WANTED MASKED ORIGINAL
# Each round prints and removes the part of the three lines up to the end of the next secret.
line_with_secrets() {
  local wanted=$1 masked=$2 original=$3
  local before secret

  while [[ $masked == *"$SECRET_PLACEHOLDER"* ]]; do
    before=${masked%%"$SECRET_PLACEHOLDER"*}
    if [[ $original != "$before"* ]]; then
      return 1
    fi
    original=${original#"$before"}
    masked=${masked#*"$SECRET_PLACEHOLDER"}

    # The secret ends where the text after its placeholder begins.
    if [[ $masked == *"$SECRET_PLACEHOLDER"* ]]; then
      secret=${original%%"${masked%%"$SECRET_PLACEHOLDER"*}"*}
    else
      secret=${original%"$masked"}
    fi
    printf '%s%s' "${wanted%%"$SECRET_PLACEHOLDER"*}" "$secret" || return 1
    original=${original#"$secret"}
    wanted=${wanted#*"$SECRET_PLACEHOLDER"}
  done
  [[ $original == "$masked" ]] && printf '%s' "$wanted"
}
