#!/bin/sh
# etcd-renumber with its own Python. A .tar.gz archive follows the last line of this script.
# The first start unpacks it into a directory that no other user can write.
set -eu

main() {
  if [ "$(uname -sm)" != '@PLATFORM@' ]; then
    fail wrong-platform "this file is for @PLATFORM@, but this machine is $(uname -sm)" \
      'use the file for this machine, or install etcd-renumber with pip'
  fi
  unpacked_program=$(provide_program) || exit 2
  exec "$unpacked_program/bin/python3" -I "$unpacked_program/bin/etcd-renumber" "$@"
}

# Prints the directory of the unpacked program.
provide_program() {
  umask 077
  unset CDPATH TAR_OPTIONS GZIP
  user_id=$(id -u)
  for base in "${XDG_CACHE_HOME:-${HOME:+$HOME/.cache}}" "${TMPDIR:-/var/tmp}" \
    "${XDG_RUNTIME_DIR-}"; do
    private=$(create_private_directory "$base" 2>/dev/null) || continue
    program=$private/@ARCHIVE_SHA256@
    if ! is_complete "$program"; then
      require_intact_archive
      unpack "$program" || continue
    fi
    printf '%s\n' "$program"
    return 0
  done
  fail no-private-directory 'found no directory into which this program can be unpacked' \
    'set XDG_CACHE_HOME to one that only you can write, with 100 MB free and without noexec'
}

# create_private_directory BASE
# Prints its path without symbolic links, because their owner could redirect them later.
create_private_directory() (
  if [ ! -e "$1" ]; then
    # sudo can keep HOME, and root must not create a directory there.
    is_protected "$(readlink -e -- "$(dirname -- "$1")")" || return
    mkdir -p -- "$1" || return
  fi
  parent=$(readlink -e -- "$1") || return
  is_protected "$parent" || return
  directory=$parent/etcd-renumber-$user_id
  mkdir -p "$directory" || return
  [ ! -L "$directory" ] && [ "$(stat -c %u:%a "$directory")" = "$user_id:700" ] || return
  allows_programs "$directory" || return
  printf '%s\n' "$directory"
)

# Succeeds if no other user can replace this user's files in a directory, or the directory itself.
is_protected() (
  owner=$(stat -c %u "$1") || return
  mode=0$(stat -c %a "$1") || return
  [ "$owner" = 0 ] || [ "$owner" = "$user_id" ] || return
  # With the sticky bit, as on /tmp, only the owner of a file can rename it.
  [ $((mode & 022)) = 0 ] || [ $((mode & 01000)) != 0 ] || return
  [ "$1" = / ] || is_protected "$(dirname "$1")"
)

# On a file system that is mounted with noexec, no file is executable.
allows_programs() {
  touch "$1/.probe" && chmod 700 "$1/.probe" && [ -x "$1/.probe" ]
}

# A cleaner of temporary directories can remove single files, and a power failure can empty them.
is_complete() {
  [ "$({ cd "$1" && xargs -0 stat -c %s <files | sha256sum; } 2>/dev/null)" = '@SIZES_SHA256@  -' ]
}

require_intact_archive() {
  for name in tar gzip xargs flock; do
    if ! command -v "$name" >/dev/null; then
      fail program-missing "$name is not installed" 'install it, then run this command again'
    fi
  done
  if [ "$(print_archive | sha256sum)" != '@ARCHIVE_SHA256@  -' ]; then
    fail damaged-program "$0 is incomplete or damaged" 'copy it again, as a binary file'
  fi
}

# unpack DIRECTORY
# The directory appears with one rename.
unpack() (
  exec 9>"$1.lock"
  flock 9 || return
  # Another start may have unpacked it meanwhile.
  if is_complete "$1"; then
    return 0
  fi
  rm -rf "$1" "$1.part"
  mkdir "$1.part" || return
  if ! print_archive | tar -xzm --no-same-owner -C "$1.part" -f -; then
    rm -rf "$1.part"
    return 1
  fi
  mv -T "$1.part" "$1"
)

print_archive() {
  tail -n +@ARCHIVE_LINE@ <"$0"
}

# fail CODE MESSAGE HINT
fail() {
  printf 'error: %s [%s]\n  hint: %s\n' "$2" "$1" "$3" >&2
  exit 2
}

main "$@"
