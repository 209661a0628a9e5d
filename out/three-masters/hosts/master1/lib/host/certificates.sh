# shellcheck shell=bash
# Reissues certificates with other IP addresses. The key, subject, expiry date and all other
# extensions stay the same. etcd and kube-apiserver read a new certificate without a restart.
#
# Each certificate has a directory STATE/reissue/NAME with these files:
#   csr, cnf   the signing request, and the extensions to sign it with
#   issued     the result, if the CA key is on this host
#   crt        the result, if somebody has signed it elsewhere. This file is never overwritten.

# The OIDs of three extensions.
readonly SUBJECT_KEY=2.5.29.14 ALTERNATIVE_NAMES=2.5.29.17 AUTHORITY_KEY=2.5.29.35

# For each certificate that could not be reissued, the reason.
certificate_problems=''

# stage_certificate_with_ip CERTIFICATE ADDRESS...
stage_certificate_with_ip() {
  stage_reissued_certificate "$1" "${*:2}" ''
}

# stage_certificate_without_ips CERTIFICATE ADDRESS...
# Keeps a copy of the current certificate for the undo.
stage_certificate_without_ips() {
  local certificate=$1
  local unwanted

  unwanted=$(address_pattern "${@:2}")
  if ! has_wanted_ips "$certificate" "$NEW" "$unwanted"; then
    run cp -aL "$certificate" "$STATE/"
    run sync "$STATE/${certificate##*/}"
  fi
  stage_reissued_certificate "$certificate" "$NEW" "$unwanted"
}

# stage_reissued_certificate CERTIFICATE WANTED_ADDRESSES UNWANTED_PATTERN
stage_reissued_certificate() {
  local certificate=$1 wanted=$2 unwanted=$3
  local directory=$STATE/reissue/${certificate##*/}
  local replacement=$directory/crt

  if has_wanted_ips "$certificate" "$wanted" "$unwanted"; then
    return 0
  fi
  heading "Reissue $certificate"

  if ! is_valid_replacement "$replacement" "$@"; then
    write_signing_request "$directory" "$@"
    if [[ -r ${CA_KEY_OF[$certificate]} ]]; then
      sign_request "$directory" "$certificate"
      replacement=$directory/issued
    fi
  fi

  if [[ $VERB == plan ]] || is_valid_replacement "$replacement" "$@"; then
    stage_output "$certificate" cat "$replacement"
    return 0
  fi
  # The operator needs to know what is wrong with a file that they have supplied.
  if [[ -e $directory/crt ]]; then
    is_valid_replacement "$directory/crt" "$@" || true
  fi
  certificate_problems+=${certificate_problems:+; }$problem_text
}

# All unusable certificates are reported at once, so that they can be signed in one go.
install_staged_certificates() {
  if [[ -n $certificate_problems ]]; then
    problem certificate-not-signed "$certificate_problems"
    hint 'If the key of the issuing CA is not on this host, have the file csr in that directory' \
      'signed with the extensions in the section [same] of the file cnf. Save the result there' \
      'as crt, and run this again.'
    refuse 3
  fi
  install_staged_files
}

# stage_saved_certificates DIRECTORY
# A certificate that was renewed in the meantime has a new key. The saved one would not match it.
stage_saved_certificates() {
  local directory=$1
  local certificate saved

  for certificate in "${CERTIFICATES[@]}"; do
    saved=$directory/${certificate##*/}
    if [[ -f $saved && $(public_key_of "$saved") == "$(public_key_of "$certificate")" ]]; then
      stage_output "$certificate" cat "$saved"
    fi
  done
}

stage_certificates_from_before_prepare() {
  stage_saved_certificates "$BACKUP"
}

stage_certificates_from_before_narrow() {
  stage_saved_certificates "$STATE"
}

# require_certificates_for ADDRESS
require_certificates_for() {
  local address=$1
  local certificate

  for certificate in "${CERTIFICATES[@]}"; do
    if ! contains_ip "$certificate" "$address"; then
      problem certificate-lacks-address "$certificate does not contain $address"
      if [[ $address == "$OLD" ]] && has_own_phase narrow; then
        hint 'First run: bash runbook.sh undo narrow'
      else
        hint 'First run: bash runbook.sh apply prepare'
      fi
      refuse 3
    fi
  done
}

# ----------------------------------------------------------------------------------------- signing

# write_signing_request DIRECTORY CERTIFICATE WANTED_ADDRESSES UNWANTED_PATTERN
write_signing_request() {
  local directory=$1 certificate=$2 wanted=$3 unwanted=$4
  local names address

  if is_changing; then
    names=$(names_in "$certificate" "$unwanted" | paste -sd ,)
    for address in $wanted; do
      if ! contains_ip "$certificate" "$address"; then
        names+=${names:+,}IP:$address
      fi
    done
    write_signing_files "$directory" "$certificate" "$names"
  fi
  run openssl x509 -x509toreq -in "$certificate" -signkey "${KEY_OF[$certificate]}" \
    -out "$directory/csr"
}

# write_signing_files DIRECTORY CERTIFICATE NAMES
# Writes the working files of `openssl ca`, all inside the state directory.
write_signing_files() {
  local directory=$1 certificate=$2 names=$3

  install -d -m 0700 "$directory"
  true >"$directory/index"
  # OpenSSL 1.0.2 cannot make a random serial number. The leading 40 keeps it positive.
  printf '40%s\n' "$(od -An -N15 -tx1 /dev/urandom | tr -d ' \n')" >"$directory/serial"
  printf '%s\n' \
    '[ca]' default_ca=here \
    '[any]' \
    '[here]' "database=$directory/index" "serial=$directory/serial" "new_certs_dir=$directory" \
    default_md=sha256 policy=any x509_extensions=same \
    '[same]' "$(extensions_like "$certificate" "$names")" >"$directory/cnf"
}

# extensions_like CERTIFICATE NAMES
# Prints the certificate's extensions as an openssl configuration, with these alternative names.
# They are copied byte for byte, so openssl need not know them.
extensions_like() {
  local certificate=$1 names=$2
  local extensions oid flag value name

  extensions=$(extensions_of "$certificate")
  while read -r oid flag value name; do
    flag=${flag#-}
    case $oid in
      '' | "$ALTERNATIVE_NAMES" | "$AUTHORITY_KEY") ;;
      *) printf '# %s\n%s=%sDER:%s\n' "$name" "$oid" "${flag:+critical,}" "$value" ;;
    esac
  done <<<"$extensions"

  # This one is derived from the CA. If that has another key than the issuer, the result differs
  # from the current certificate, and is not installed.
  if [[ $(openssl x509 -noout -text -in "$certificate") == *' serial:'* ]]; then
    echo authorityKeyIdentifier=keyid,issuer:always
  elif [[ $extensions == *"$AUTHORITY_KEY "* ]]; then
    echo authorityKeyIdentifier=keyid
  elif has_openssl_3; then
    # OpenSSL 3 adds key identifiers unless they are "none". Older versions do not know that word.
    echo authorityKeyIdentifier=none
  fi
  if [[ $extensions != *"$SUBJECT_KEY "* ]] && has_openssl_3; then
    echo subjectKeyIdentifier=none
  fi

  if [[ $extensions == *"$ALTERNATIVE_NAMES critical "* ]]; then
    names=critical,$names
  fi
  if [[ -n $names ]]; then
    printf 'subjectAltName=%s\n' "$names"
  fi
}

# extensions_of CERTIFICATE
# Prints a line of "OID critical|- VALUE_IN_HEX NAME" for each extension.
extensions_of() {
  local certificate=$1
  # Matches a line of asn1parse: "  402:d=5  hl=2 l=   3 prim: OBJECT  :X509v3 Key Usage"
  local field='^ *([0-9]+):d=5 +hl=([0-9]+) +l= *([0-9]+) prim: +([A-Z]+)[^:]*:?(.*)'
  local bytes line content oid flag name

  bytes=$(openssl x509 -outform DER -in "$certificate" | od -An -v -tx1 | tr -d ' \n')
  while read -r line; do
    [[ $line =~ $field ]] || continue
    content=${bytes:2*(BASH_REMATCH[1] + BASH_REMATCH[2]):2*BASH_REMATCH[3]}
    case ${BASH_REMATCH[4]} in
      OBJECT)
        name=${BASH_REMATCH[5]}
        oid=$(numeric_oid "$name" "$content")
        flag=-
        ;;
      BOOLEAN)
        if [[ $content != 00 ]]; then
          flag=critical
        fi
        ;;
      OCTET) printf '%s %s %s %s\n' "$oid" "$flag" "$content" "$name" ;;
    esac
  done < <(
    # The extensions are the field with the tag 3.
    openssl x509 -outform DER -in "$certificate" | openssl asn1parse -inform DER |
      sed -n '/d=2 .*cont \[ 3 \]/,/d=1 /p'
  )
}

# numeric_oid NAME BYTES_IN_HEX
# openssl prints the name of an OID that it knows, but a configuration needs the numbers.
numeric_oid() {
  local name=$1 bytes=$2
  local oid='' number=0
  local position byte first

  if [[ $name != *[^0-9.]* ]]; then
    printf '%s\n' "$name"
    return
  fi
  # Each byte has 7 bits of a number. Its highest bit is set if the number continues.
  for ((position = 0; position < ${#bytes}; position += 2)); do
    byte=$((16#${bytes:position:2}))
    number=$((number * 128 + byte % 128))
    if ((byte >= 128)); then
      continue
    elif [[ -n $oid ]]; then
      oid+=.$number
    else
      # The first two numbers X and Y are stored as 40 * X + Y.
      first=$((number < 80 ? number / 40 : 2))
      oid=$first.$((number - 40 * first))
    fi
    number=0
  done
  printf '%s\n' "$oid"
}

has_openssl_3() {
  [[ $(openssl version) != 'OpenSSL '[01].* ]]
}

# sign_request DIRECTORY CERTIFICATE [END_DATE]
# The certificate is valid from the CA's start date. A host whose clock is late would reject "now".
sign_request() {
  local directory=$1 certificate=$2
  local ca=${CA_OF[$certificate]}

  run openssl ca -batch -notext -preserveDN -config "$directory/cnf" \
    -cert "$ca" -keyfile "${CA_KEY_OF[$certificate]}" -in "$directory/csr" \
    -startdate "$(date_of "$ca" -startdate)" -enddate "${3:-$(date_of "$certificate" -enddate)}" \
    -out "$directory/issued"

  # The file may continue with a chain of CA certificates.
  if is_changing; then
    sed '1,/-END CERTIFICATE-/d' "$certificate" >>"$directory/issued"
  fi
}

# -------------------------------------------------------------------------------------- inspection

# is_valid_replacement NEW_FILE CERTIFICATE WANTED_ADDRESSES UNWANTED_PATTERN
is_valid_replacement() {
  local file=$1 certificate=$2 wanted=$3 unwanted=$4
  local lost_names

  if [[ ! -s $file ]]; then
    problem certificate-not-signed "$file is missing"
    return 1
  fi
  if [[ $(properties_of "$file") != "$(properties_of "$certificate")" ]]; then
    problem certificate-not-signed "$file differs from $certificate in more than its names"
    return 1
  fi
  lost_names=$(comm -23 <(names_in "$certificate" "$unwanted" | sort -u) <(names_in "$file" | sort))
  if [[ -n $lost_names ]]; then
    problem certificate-not-signed "$file lacks these names: ${lost_names//$'\n'/ }"
    return 1
  fi
  if ! has_wanted_ips "$file" "$wanted" "$unwanted"; then
    problem certificate-not-signed "$file lacks $wanted, or contains an address to be removed"
    return 1
  fi
  is_valid_now "$file" && is_signed_like "$file" "$certificate"
}

is_valid_now() {
  local file=$1
  local now start end

  now=$(date -u +%Y%m%d%H%M%SZ)
  start=$(date_of "$file" -startdate)
  end=$(date_of "$file" -enddate)
  if [[ $now < $start || $now > $end ]]; then
    problem certificate-not-signed "$file is not valid now: it is valid from $start to $end"
    return 1
  fi
}

# is_signed_like NEW_FILE CERTIFICATE
# kube-apiserver's certificate may come from a CA that is not on this host. Only then is the
# signature not checked.
is_signed_like() {
  local file=$1 certificate=$2
  local ca=${CA_OF[$certificate]}

  if verifies "$certificate" "$ca" && ! verifies "$file" "$ca"; then
    problem certificate-not-signed "$file is not signed by $ca"
    return 1
  fi
}

# verifies CERTIFICATE CA [OPTION...]
# The exit status of OpenSSL 1.0.2 is 0 after some errors, so its output is compared instead.
verifies() {
  [[ $(openssl verify "${@:3}" -partial_chain -CAfile "$2" -untrusted "$1" "$1" 2>&1) == "$1: OK" ]]
}

# has_wanted_ips CERTIFICATE WANTED_ADDRESSES UNWANTED_PATTERN
has_wanted_ips() {
  local certificate=$1 wanted=$2 unwanted=$3
  local address

  for address in $wanted; do
    contains_ip "$certificate" "$address" || return 1
  done
  [[ $(names_in "$certificate") == "$(names_in "$certificate" "$unwanted")" ]]
}

# contains_ip CERTIFICATE ADDRESS
# Only the output counts: for a mismatch, the exit status depends on the version of OpenSSL.
contains_ip() {
  [[ $(openssl x509 -noout -checkip "$2" -in "$1") == *' does match '* ]]
}

# names_in CERTIFICATE [UNWANTED_PATTERN]
# Prints each subject alternative name, such as DNS:master1 or IP:192.0.2.1.
names_in() {
  local certificate=$1 unwanted=${2-}

  openssl x509 -noout -text -in "$certificate" |
    sed -n '/Subject Alternative Name/ { n; p; }' |
    sed 's/ //g; s/IPAddress:/IP:/g; s/RegisteredID:/RID:/g; s/,/\n/g' |
    sed -E "/^IP:($unwanted)\$/Id"
}

# properties_of CERTIFICATE
# Prints everything but the names, serial number, dates and signature, and the chain's length.
properties_of() {
  local certificate=$1

  openssl x509 -noout -text -certopt no_serial,no_signame,no_sigdump -in "$certificate" |
    sed '/Subject Alternative Name/,+1d; /Not Before/d; /Not After/d' |
    sort
  grep -c BEGIN "$certificate"
}

public_key_of() {
  openssl x509 -noout -pubkey -in "$1"
}

# date_of CERTIFICATE -startdate|-enddate
# Prints the date as 20300102030405Z. It is not given to date, because that of uutils rejects
# "Dec 31 23:59:59 9999 GMT", the date of a certificate that never expires.
date_of() {
  local months=JanFebMarAprMayJunJulAugSepOctNovDec
  local text month day time year earlier_months

  text=$(openssl x509 -noout "$2" -in "$1")
  read -r month day time year _ <<<"${text#*=}"
  earlier_months=${months%"$month"*}
  printf '%s%02d%02d%sZ\n' "$year" $((${#earlier_months} / 3 + 1)) "${day#0}" "${time//:/}"
}
