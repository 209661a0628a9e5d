# shellcheck shell=bash
# Values that a run keeps for later runs of the same change.

# remember NAME VALUE
# Keeps a word for later runs of this change, in the state directory.
remember() {
  if is_changing; then
    printf '%s\n' "$2" >"$STATE/$1.note"
  fi
}

# remembered NAME DEFAULT
remembered() {
  cat "$STATE/$1.note" 2>/dev/null || printf '%s\n' "$2"
}

# is_remembered NAME
is_remembered() {
  [[ -s $STATE/$1.note ]]
}

# forget NAME
forget() {
  if is_changing; then
    true >"$STATE/$1.note"
  fi
}
