# shellcheck shell=bash
# Values that a run keeps for later runs of the same change.

# remember NAME VALUE
remember() {
  write_state_file "$STATE/$1.note" "$2"$'\n'
}

# remembered NAME DEFAULT
remembered() {
  local file=$STATE/$1.note text=$2$'\n'

  if [[ -r $file ]]; then
    # read fails at the end of the file, but it still sets the variable.
    IFS= read -r -d '' text <"$file" || true
  fi
  printf '%s' "$text"
}

# is_remembered NAME
is_remembered() {
  [[ -s $STATE/$1.note ]]
}

# forget NAME
forget() {
  write_state_file "$STATE/$1.note" ''
}

# append_to_state_file FILE LINE
append_to_state_file() {
  local file=$1 line=$2
  local text=''

  if [[ -s $file ]]; then
    text=$(<"$file")$'\n'
  fi
  write_state_file "$file" "$text$line"$'\n'
}

# write_state_file FILE TEXT
# A note often records how to undo the change that follows, so it must reach the disk first.
# plan and verify write nothing.
write_state_file() {
  local file=$1 text=$2
  local error

  require_successful_queries
  if is_changing && ! error=$(write_and_sync "$file" "$text" 2>&1); then
    problem state-not-saved "$file cannot be written: $error"
    hint 'Check the free space of that file system, then run the same command again.'
    fail 1
  fi
}

# write_and_sync FILE TEXT
write_and_sync() {
  local file=$1 text=$2

  printf '%s' "$text" >"$file.part" || return
  sync "$file.part" || return
  mv "$file.part" "$file" || return
  sync "${file%/*}"
}
