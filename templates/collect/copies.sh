# --- Copying files ---

readonly -a SECRET_PATTERNS=(
  # A PEM key. Example: -----BEGIN RSA PRIVATE KEY-----
  -e 'PRIVATE KEY-----'
  # The same in base64, at each of the three alignments. Example: LS0tLS1CRUdJTiBQUklWQVRF
  -e 'LS0tLS1CRUdJTi[A-Za-z0-9+/]*(UFJJVkFURS|QUklWQVRF|BSSVZBVE)'
  # Credentials in a kubeconfig. Examples: "client-key-data: LS0t" and "    token: abc"
  -e 'client-key-data:'
  -e '^ *token:'
  # A service account token. Example: eyJhbGciOiJSUzI1NiJ9
  -e 'eyJhbGciOi'
  # A bootstrap token. Example: --token=abcdef.0123456789abcdef
  -e 'token[= ][a-z0-9]{6}\.[a-z0-9]{16}'
)

# copy_manifests DIR
copy_manifests() {
  local dir=$1
  local file

  # The glob skips hidden files, as kubelet does.
  for file in "$(manifests_directory)"/*; do
    if [[ -f $file ]]; then
      copy_file "$file" "$dir/manifests/${file##*/}"
    fi
  done
}

# copy_etcd_service DIR
# Copies the service's files unless a manifest runs etcd. The service does not have to be running,
# because etcd cannot start after its address is gone.
copy_etcd_service() {
  local dir=$1
  local unit_file environment_file

  unit_file=$(etcd_service_path FragmentPath)
  if [[ ! -f $unit_file || -n $(etcd_flag "$dir" listen-peer-urls) ]]; then
    return 0
  fi
  copy_file "$unit_file" "$dir/etcd.service"

  environment_file=$(etcd_service_path EnvironmentFiles)
  if [[ -f $environment_file ]]; then
    copy_file "$environment_file" "$dir/etcd.env"
  fi
}

# copy_ca_certificate DIR FILE
# Copies only the certificates, because the file may also contain the key.
copy_ca_certificate() {
  local dir=$1 file=$2
  # Example: the lines from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----
  local certificate_range='/-BEGIN CERT/,/-END CERT/'

  if [[ ! -e $file ]]; then
    return 0
  fi
  mkdir -p "$dir/pki/etcd"
  if ! sed -n "${certificate_range}p" "$file" >"$dir/pki/etcd/ca.crt"; then
    warn "Could not read $file."
    rm -r "$dir/pki"
  fi
}

# copy_file SOURCE TARGET
copy_file() {
  local source=$1 target=$2
  local advice='Move it elsewhere, or copy the other files manually.'
  local status=0

  grep -qaE "${SECRET_PATTERNS[@]}" "$source" || status=$?
  if ((status == 0)); then
    fail secret-found "$source contains a key, a token or a kubeconfig. $advice"
  elif ((status > 1)); then
    fail secret-check-failed "Could not check $source for secrets. $advice"
  fi
  install -D -m 0644 "$source" "$target"
}
