# shellcheck shell=bash
# Renews expired certificates before a recovery. Their keys, names and extensions stay the same.
#
# A worker has no CA key, so "recover" calls three functions, and carries their output from host to
# host: request_renewals, sign_renewals and install_renewals. No private key leaves its host.
# Certificates and requests are passed in base64.

readonly RENEWAL_DAYS=365

# request_renewals FILE...
# Prints "request FILE CERTIFICATE REQUEST" for each of these files whose certificate is due.
request_renewals() {
  local file

  for file in "$@"; do
    if save_certificate_of "$file" "$STATE/old" && is_due_for_renewal "$STATE/old"; then
      run write_renewal_request "$file" "$STATE/old" "$STATE/csr"
      print_line "request $file $(base64 -w 0 "$STATE/old") $(base64 -w 0 "$STATE/csr")"
    fi
  done
}

# write_renewal_request FILE CERTIFICATE OUTPUT
write_renewal_request() {
  openssl x509 -x509toreq -in "$2" -signkey <(pem_in "${1/%.crt/.key}" client-key) -out "$3"
}

# sign_renewals SUBJECT|any [FILE CERTIFICATE REQUEST]...
# Prints "renewed FILE CERTIFICATE" for each one that this host can renew. A worker must have
# the subject of its kubelet, so that it gains no other identity.
sign_renewals() {
  local subject=$1
  local directory=$STATE/reissue
  local old=$STATE/reissue/old
  local end ca
  shift

  end=$(date -u -d "+$RENEWAL_DAYS days" +%y%m%d%H%M%SZ)
  install -d -m 0700 "$directory"
  while (($# > 0)); do
    base64 -d <<<"$2" | openssl x509 -out "$old"
    base64 -d <<<"$3" >"$directory/csr"
    if is_due_for_renewal "$old" && has_subject "$subject" "$old" && ca=$(issuer_of "$old"); then
      CA_OF[$old]=$ca
      CA_KEY_OF[$old]=${ca%.crt}.key
      write_signing_files "$directory" "$old" "$(names_in "$old" | paste -sd ,)"
      sign_request "$directory" "$old" "$end"
      # The request could have another subject or key than the certificate.
      is_valid_replacement "$directory/issued" "$old" '' '' || fail 4
      print_line "renewed $1 $(base64 -w 0 "$directory/issued")"
    fi
    shift 3
  done
}

# install_renewals [FILE CERTIFICATE]...
install_renewals() {
  local renewed_files=' '
  local file

  while (($# > 0)); do
    stage_renewal "$1" "$2"
    renewed_files+="$1 "
    shift 2
  done
  for file in ${staged_files[@]+"${staged_files[@]}"}; do
    run install -d -m 0700 "$BACKUP${file%/*}"
    run cp -a "$file" "$BACKUP$file"
    run sync "$BACKUP$file"
  done
  # A later run would find nothing expired, and so it would restart nothing.
  trap '' HUP INT TERM
  install_staged_files
  restart_readers_of "$renewed_files"
}

# stage_renewal FILE CERTIFICATE
# kubelet can rotate its certificate only if its symbolic link stays, which stage_output ensures.
stage_renewal() {
  local file=$1
  local path

  save_certificate_of "$file" "$STATE/old"
  base64 -d <<<"$2" >"$STATE/new"
  # The signing host has checked the signature.
  CA_OF["$STATE/old"]=/nonexistent
  is_valid_replacement "$STATE/new" "$STATE/old" '' '' || fail 4

  path=$(kubeconfig_setting "$file" client-certificate)
  stage_output "${path:-$file}" with_certificate "${path:-$file}" "$STATE/new"
}

# restart_readers_of FILES
# etcd reads its certificates for each connection. kubelet starts the static pods again.
restart_readers_of() {
  local renewed_files=$1

  if [[ $renewed_files == */pki/apiserver* ]]; then
    stop_processes 1 kube-apiserver
  fi
  if [[ $renewed_files =~ /(controller-manager|scheduler)[.]conf ]]; then
    stop_controllers
  fi
  if [[ $renewed_files == *admin.conf* ]]; then
    stop_listed_processes 1 'the VIP manager' processes_of "${KINDS_WITH_KUBECONFIG[@]}"
  fi
  if [[ -e $KUBERNETES/kubelet.conf ]]; then
    restart_kubelet 'to load its certificate'
  fi
}

# ------------------------------------------------------------------------------------------ checks

# kubeadm issues a host's certificates within seconds, so the others may be about to expire.
is_due_for_renewal() {
  [[ $(date_of "$1" -enddate) < $(date -u -d '+1 day' +%Y%m%d%H%M%SZ) ]]
}

# has_subject SUBJECT|any CERTIFICATE
has_subject() {
  local subject

  subject=$(openssl x509 -noout -subject -nameopt RFC2253 -in "$2" | sed 's/^subject= *//')
  [[ $1 == any || $subject == "$1" ]]
}

# issuer_of CERTIFICATE
# Prints the CA that has signed it, if that CA is still valid and has its key on this host.
issuer_of() {
  local certificate=$1
  local end ca

  end=$(openssl x509 -noout -enddate -in "$certificate") || return
  end=$(date -d "${end#*=}" +%s) || return
  for ca in "$KUBERNETES"/pki/{ca,etcd/ca,front-proxy-ca}.crt; do
    if [[ -r ${ca%.crt}.key ]] && is_valid_now "$ca" &&
      verifies "$certificate" "$ca" -attime $((end - 1)); then
      printf '%s\n' "$ca"
      return 0
    fi
  done
  return 1
}

# ------------------------------------------------------------------------ PEM files and kubeconfigs

# save_certificate_of FILE OUTPUT
# Saves the first certificate, without a key or a chain. Fails if the file has none.
save_certificate_of() {
  [[ -f $1 ]] && openssl x509 -out "$2" 2>/dev/null < <(pem_in "$1" client-certificate)
}

# pem_in FILE client-certificate|client-key
pem_in() {
  local file=$1 name=$2
  local path

  path=$(kubeconfig_setting "$file" "$name")
  if [[ $file == *.conf && -z $path ]]; then
    kubeconfig_setting "$file" "$name-data" | base64 -d
  else
    cat "${path:-$file}"
  fi
}

# kubeconfig_setting FILE NAME
kubeconfig_setting() {
  awk -v name="$2:" '$1 == name { print $2; exit }' "$1" | tr -d "\"'\r"
}

# with_certificate FILE CERTIFICATE
# Prints the file with this certificate in place of its first one.
with_certificate() {
  local file=$1 certificate=$2
  local data

  if [[ $file != *.conf ]]; then
    replace_first_certificate "$certificate" <"$file"
    return
  fi
  data=$(pem_in "$file" client-certificate | replace_first_certificate "$certificate" |
    base64 -w 0) || return
  sed -E "0,/^( *client-certificate-data:).*/s##\\1 $data#" "$file"
}

replace_first_certificate() {
  awk -v replacement="$1" '
    /-BEGIN CERTIFICATE-/ && !count++ {
      while ((getline line <replacement) > 0) print line
      is_old = 1
    }
    !is_old { print }
    /-END CERTIFICATE-/ { is_old = 0 }
  '
}
