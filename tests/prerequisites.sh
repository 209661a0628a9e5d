#!/usr/bin/env bash
# Checks that this machine has what the tests need, apart from make. If something is missing, it
# prints one message that lists everything, and exits with status 2.
# Usage: prerequisites.sh environment|simulated|lab|all [PYTHON]
#   environment  the requirements of `make demo` and `make test`
#   simulated    also those of a change on real etcd in namespaces; installs nothing
#   lab          also those of `make cluster`
#   all          also those of `make test-all`, `make chaos` and `make real`
# As root with apt-get, it installs the missing packages and starts none of their services.
set -o errexit -o nounset -o pipefail

PATH+=:/usr/local/sbin:/usr/sbin:/sbin # a non-root user's PATH has none of these
POLICY=/usr/sbin/policy-rc.d
FORBID='#!/bin/sh
# etcd-renumber, while it installs packages
exit 101'
CERTIFICATES=(/etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem)
VERSION='import sys; print(sys.version.split()[0]); sys.exit(sys.version_info < (3, 10))'

# Each line has a command and the Debian package that contains it.
SIMULATED_TOOLS="
openssl openssl
hostname hostname
unshare util-linux
nsenter util-linux
mount mount
ip iproute2
ss iproute2
nft nftables
ps procps
sysctl procps
"
TOOLS="
make make
git git
setpriv util-linux
flock util-linux
iptables iptables
pgrep procps
pidof sysvinit-utils
tar tar
ssh openssh-client
ssh-keygen openssh-client
chromium chromium
"
# Used by tests that run only as root, and in CI: sshd on the simulated hosts, and the image of the lab's nodes.
ROOT_TOOLS="
sshd openssh-server
sudo sudo
socat socat
debootstrap debootstrap
"
LAB_TOOLS="
debootstrap debootstrap
ssh openssh-client
"
# Each line has a package and its service. If this script installs the package, it disables the service.
SERVICES="
openssh-server ssh
"

missing=() packages=() too_old=''

add_missing() {
  missing+=("$1 ($2)")
  [[ " ${packages[*]-} " == *" $2 "* ]] || packages+=("$2")
}

check_python() {
  local python=$1 version
  if ! command -v "$python" >/dev/null; then
    add_missing "$python" python3
    add_missing "$python -m venv" python3-venv
  elif ! version=$("$python" -c "$VERSION" 2>/dev/null); then
    too_old="$python 3.10 or newer (this one is ${version:-not usable}; another: make PYTHON=...)"
  elif ! "$python" -c 'import ensurepip, venv' 2>/dev/null; then
    add_missing "$python -m venv" python3-venv
  fi
}

check_certificates() {
  local file
  for file in "${SSL_CERT_FILE-}" "${CERTIFICATES[@]}"; do
    [[ ! -s $file ]] || return 0
  done
  add_missing "certificates of public CAs" ca-certificates
}

check_tools() {
  local tool package
  while read -r tool package; do
    [[ -z $tool ]] || command -v "$tool" >/dev/null || add_missing "$tool" "$package"
  done <<<"$1"
}

find_missing() {
  missing=() packages=() too_old=''
  check_python "$2"
  check_certificates
  if [[ $1 != environment ]]; then
    check_tools "$SIMULATED_TOOLS"
  fi
  if [[ $1 == lab ]]; then
    check_tools "$LAB_TOOLS"
  fi
  if [[ $1 == all ]]; then
    check_tools "$TOOLS"
    if ((EUID == 0)) || [[ -n ${CI-} ]]; then
      check_tools "$ROOT_TOOLS"
    fi
  fi
}

# invoke-rc.d runs this program, as in a container image, and starts no service if it exits with status 101.
# An existing program belongs to the administrator and is not replaced.
forbid_starts() {
  if [[ ! -e $POLICY && ! -L $POLICY || $(<"$POLICY") == "$FORBID" ]]; then
    trap 'rm -f "$POLICY"' EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM
    printf '%s\n' "$FORBID" >"$POLICY" && chmod 755 "$POLICY"
  fi
}

install_packages() (
  export DEBIAN_FRONTEND=noninteractive
  local package service services=()
  echo "not on this machine, apt-get installs: ${packages[*]}"
  forbid_starts || return
  apt-get --quiet update || echo "going on with the lists that are here"
  apt-get --quiet --yes --no-install-recommends install "${packages[@]}" || return
  while read -r package service; do
    [[ -z $package || " ${packages[*]} " != *" $package "* ]] || services+=("$service")
  done <<<"$SERVICES"
  if ((${#services[@]})) && command -v systemctl >/dev/null; then
    systemctl disable "${services[@]}" || echo "still started at the next boot: ${services[*]}"
  fi
)

explain() {
  local text
  printf -v text ', %s' ${too_old:+"$too_old"} ${missing[@]+"${missing[@]}"}
  echo "not on this machine: ${text#, }"
  if ((${#packages[@]})); then
    echo "hint: on Debian, as root: apt-get install --no-install-recommends ${packages[*]} (as root, make test-all does it)"
  fi
}

main() {
  local level=$1 python=${2:-python3}
  find_missing "$level" "$python"
  if ((${#packages[@]} && EUID == 0)) && [[ $level != simulated && -z $too_old ]] && command -v apt-get >/dev/null; then
    install_packages || echo "apt-get could not install them" >&2
    find_missing "$level" "$python"
  fi
  if [[ ${#packages[@]} != 0 || -n $too_old ]]; then
    explain >&2
    exit 2
  fi
}

main "$@"
