# shellcheck shell=bash
# Changes to files.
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
  local -a places=(/etc /var/lib/kubelet)

  for file in ${staged_files[@]+"${staged_files[@]}"}; do
    places+=("$(staged_path "$file")")
  done
  staged_files=()
  while read -r file; do
    run rm "$file"
  done < <(find "${places[@]}" -maxdepth 4 -name '.*.etcd-renumber' 2>/dev/null | sort -u)
}

# checksum_of FILE
# Prints nothing if the file cannot be read.
checksum_of() {
  sha256sum "$1" 2>/dev/null | cut -d ' ' -f 1 || true
}

without_comments() {
  query sed 's/#.*//' "$1" | tr -d '\0'
}

# kubelet runs a backup inside its own directory, so that is not a harmless copy.
is_backup_file() {
  # Examples: haproxy.cfg_bak, haproxy.cfg.20250314 and 10-node.yaml.original
  local copy='[.](cfg|conf|ya?ml|network)[-._]?(ba?c?k(up)?|old|orig(inal)?|copy|[0-9])[-._:0-9]*$'

  case $1 in
    "$MANIFESTS"/*) return 1 ;;
    *.bak | *.bak[-.0-9]* | *.backup | *.old | *.orig | *.save | *~) return 0 ;;
    *.dpkg-* | *.ucf-* | *.rpmsave | *.rpmnew | *.etcd-renumber) return 0 ;;
    /etc/kubernetes/tmp/* | /etc/kubernetes?*/* | *backup*/*) return 0 ;;
    *) [[ $1 =~ $copy ]] ;;
  esac
}
