# ------------------------------------------------------------------------ this folder and evidence

require_reviewed_folder() {
  local errors

  if ! errors=$(cd "$HERE" && sha256sum --quiet --check SHA256SUMS 2>&1); then
    problem folder-changed "this folder has changed since it was rendered: ${errors//$'\n'/; }"
  elif [[ $(sha256sum <"$HERE/change.json") != "$DIGEST"* ]]; then
    problem folder-changed 'change.json belongs to another plan than run.sh'
  else
    return 0
  fi
  hint 'Use the folder that was reviewed.'
  fail 4
}

# The policy is in this machine's /etc. In the folder, it could be changed along with the files.
require_signatures() {
  local allowed=/etc/etcd-renumber/allowed_signers
  local needed_file=/etc/etcd-renumber/signatures_needed
  # Matches 1 to 99.
  local small_number='^[1-9][0-9]?$'
  local needed=1 count=0 signers=' ' keys=' '
  local file signer result key

  if [[ ! -e $allowed ]]; then
    return 0
  fi
  if [[ -e $needed_file ]]; then
    # read fails if the file does not end with a newline, but it still sets the variable.
    needed=''
    read -r needed <"$needed_file" || true
  fi
  if [[ ! $needed =~ $small_number ]]; then
    problem invalid-signature-count "$needed_file: '$needed' is not a number from 1 to 99"
    hint 'Write the number of required signatures into that file.'
    fail 4
  fi

  for file in "$HERE"/signatures/*.sig; do
    if [[ ! -e $file ]]; then
      continue
    fi
    signer=${file##*/}
    signer=${signer%.sig}
    if ! result=$(verify_signature "$allowed" "$signer" "$file" 2>&1); then
      print_line "not valid: signatures/$signer.sig: ${result##*$'\n'} [invalid-signature]"
      continue
    fi
    key=${result##* }
    print_line "signed by $signer: $key"
    # One person can have two names or two keys, and still counts once.
    if [[ $signers != *" $signer "* && $keys != *" $key "* ]]; then
      count=$((count + 1))
    fi
    signers+="$signer "
    keys+="$key "
  done

  if ((count < needed)); then
    problem too-few-signatures "found $count of $needed signatures that this machine requires"
    hint "A person listed in $allowed must run: etcd-renumber sign ${HERE##*/} --key KEY"
    fail 4
  fi
}

# verify_signature ALLOWED_SIGNERS SIGNER FILE
verify_signature() {
  ssh-keygen -Y verify -f "$1" -I "$2" -n etcd-renumber -s "$3" <"$HERE/SHA256SUMS"
}

# Copies the host's part of this folder to it, unless an intact copy is already there.
copy_folder() {
  local host=$1
  local folder=${FOLDER[$host]}

  if has_reviewed_copy "$host"; then
    return 0
  fi
  trace print_for "$host" "Copying $folder to $STATE/folder"
  # The checksums decide whether the copy has succeeded.
  pack_listed_files "$HERE/$folder" | on_host "$host" unpack_folder 2>/dev/null || true
  refresh "$host" || wait_for_host "$host"
  if ! has_reviewed_copy "$host"; then
    problem copy-differs "the copy of $folder on the host is not as it was rendered." \
      "The host's disk may be full, or the folder was changed on this machine"
    fail_step 4
  fi
}

has_reviewed_copy() {
  [[ ${copy_checksum[$1]} == "${FOLDER_CHECKSUM[$1]}" ]]
}

# Writes a tar archive of SHA256SUMS and the files that it lists. Other files stay here.
pack_listed_files() {
  local directory=$1

  {
    cut -c 67- "$directory/SHA256SUMS"
    echo SHA256SUMS
  } | tar -C "$directory" -cf - -T -
}

# record_event begin|end|confirmed|passed STEP STATUS
# "etcd-renumber report" reads this file. The events of an undo begin with "undo-".
record_event() {
  local event=$1 step=$2 status=$3

  if [[ $VERB == undo ]]; then
    event=undo-$event
  fi
  mkdir -p "$EVIDENCE"
  printf '{"at":"%s","event":"%s","line":%d,"host":"%s","what":"%s","exit":%d,"by":"%s"}\n' \
    "$(timestamp)" "$event" "$step" "${STEP_HOST[step]}" "${STEP_NAME[step]}" "$status" \
    "$OPERATOR" >>"$EVIDENCE/run.jsonl"
}

# Copies the host's journal and outputs to evidence/.
collect_evidence() {
  local host=$1
  local archive=$HERE/evidence/$host.tar

  problem evidence-not-collected 'its evidence could not be copied'
  mkdir -p "$HERE/evidence" || return 1
  if ! on_host "$host" pack_evidence >"$archive" 2>/dev/null; then
    rm -f "$archive"
    return 1
  fi

  if [[ -s $archive ]]; then
    # A link in the archive could make tar overwrite the operator's own files.
    if ! has_only_plain_files "$archive"; then
      problem unsafe-evidence "$archive contains more than plain files, and was not unpacked"
      return 1
    fi
    mkdir -p "$EVIDENCE/$host" || return 1
    tar --no-same-owner -C "$EVIDENCE/$host" -xf "$archive" || return 1
  fi
  rm "$archive"
}

# In tar's listing, a directory begins with "d" and a plain file with "-". Warnings count too.
has_only_plain_files() {
  [[ -z $(tar -tvf "$1" 2>&1 | cut -c 1 | tr -d 'd\n-') ]]
}
