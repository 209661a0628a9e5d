#!/usr/bin/env bash
# collect.sh -- what `etcd-renumber plan` needs to know of one host, as a tar archive on stdout. It only reads.
#
# Usage:  sudo bash collect.sh >NAME.tar      then, where the mapping is: mkdir -p facts/NAME && tar -xf NAME.tar -C facts/NAME
# In it:  the manifests that kubelet runs, the public certificate of etcd's CA, the unit and the environment file where systemd runs
#         etcd, and host.txt: versions, addresses, routes. No key, no token, no kubeconfig: where a file holds one, nothing is sent.
set -o errexit -o nounset -o pipefail
umask 077
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
# A key as PEM and in base64, a kubeconfig, a token of a service account, a bootstrap token.
readonly SECRET='PRIVATE KEY-----|LS0tLS1CRUdJTi[A-Za-z0-9+/]*(UFJJVkFURS|QUklWQVRF|BSSVZBVE)|client-key-data:|^ *token:|eyJhbGciOi|token[= ][a-z0-9]{6}\.[a-z0-9]{16}'

main() { # [SSH_CONNECTION], which sudo does not hand on
  local config folder file
  [[ ${1-} != @(-h|--help|help) ]] || exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0"
  [[ $EUID == 0 ]] || stop 'not root, who alone can read the manifests'
  out=$(mktemp -d)
  trap 'rm -rf "$out"' EXIT
  config=$(flag_of kubelet config)
  folder=$(flag_of kubelet pod-manifest-path)
  folder=${folder:-$(sed -nE "s/^staticPodPath: *[\"']?([^\"' ]+).*/\1/p" "${config:-/var/lib/kubelet/config.yaml}" 2>/dev/null || true)}
  for file in "${folder:-/etc/kubernetes/manifests}"/*; do # no dot files: kubelet runs none
    [[ ! -f $file ]] || take "$file" "manifests/${file##*/}"
  done
  file=$(of_unit FragmentPath)
  if [[ -f $file && -z $(of_etcd listen-peer-urls) ]]; then # no manifest has etcd. Its unit may be down, as its address is gone
    take "$file" etcd.service
    file=$(of_unit EnvironmentFiles)$(of_unit EnvironmentFile)
    [[ ! -f $file ]] || take "$file" etcd.env
  fi
  ca=$(file_of_etcd peer-trusted-ca-file)
  mkdir -p "$out/pki/etcd"
  sed -n '/-BEGIN CERT/,/-END CERT/p' "${ca:-/etc/kubernetes/pki/etcd/ca.crt}" >"$out/pki/etcd/ca.crt" 2>/dev/null || rm -r "$out/pki"
  { about_host "${1-}" || true; } 2>/dev/null >"$out/host.txt" # what cannot be found out is left out
  { [[ -z $ca ]] || about_etcd || true; } 2>/dev/null >>"$out/host.txt"
  tar -C "$out" -cf - .
}

stop() { printf 'collect.sh: %s\n' "$1" >&2 && exit 3; }
take() { # FILE NAME
  ! grep -qaE "$SECRET" "$1" || stop "$1 holds a key, a token or a kubeconfig: move it out, or copy the others by hand"
  install -D -m 0644 "$1" "$out/$2"
}
pid_of() { pgrep -xo --ns 1 --nslist net "$1" || true; } # not that of a pod with a network of its own
flag_of() { tr '\0' '\n' 2>/dev/null <"/proc/$(pid_of "$1")/cmdline" | sed -nE "s/^--$2=//p; /^--$2\$/{n;p;}" || true; }
of_unit() { systemctl show -p "$1" etcd 2>/dev/null | sed -nE "1s/^$1=-?([^ ]+).*/\1/p" || true; }
of_etcd() { # FLAG: by the files that were taken, since etcd may be down
  local variable=ETCD_${1//-/_}
  cat "$out"/etcd.* "$out"/manifests/* 2>/dev/null | sed -nE "s/^([^#]*[ \"'])?(--$1[= ]|${variable^^}=)[\"']?([^\"' ,]+).*/\3/p" | sed -n 1p || true
}
file_of_etcd() { # FLAG: a container may have it elsewhere than its host
  local file
  file=$(of_etcd "$1")
  if [[ -z $file || -e $file ]]; then echo "$file"; else echo "/proc/$(pid_of etcd)/root$file"; fi
}

# A fact a line, with tabs between its words.
about_host() { # SSH_CONNECTION
  local address file
  printf 'collected\t%s\n' "$(date -u +%FT%TZ)"
  printf 'reached\t%s\n' "$(cut -d ' ' -f 3 <<<"$1")"
  printf 'kubelet\t%s\n' "$(timeout 5 kubelet --version | cut -d ' ' -f 2)"
  printf 'node-ip\t%s\n' "$(flag_of kubelet node-ip)"
  ip -o address show scope global | awk '{ print "address\t" $4 "\t" $2 "\t" (/valid_lft forever/ ? "stays" : "lease") }'
  { ip -4 -o route && ip -6 -o route; } | sed -n '1,100s/^/route\t/p'
  printf 'resolves\t%s\n' "$(timeout 5 getent ahosts "$(uname -n)" | awk '{ print $1 }' | sort -u | paste -sd ' ')"
  find /etc/keepalived -name '*.conf' -exec awk '{ sub(/[#!].*/, "") } sub(/.*virtual_ipaddress[^{]*/, "") { inside = 1 } { ends = sub(/}.*/, ""); sub(/[{]/, "") }
    inside && $1 ~ /^[0-9A-Fa-f.:\/]+$/ { print "virtual\t" $1 "\t" FILENAME } ends { inside = 0 }' {} + # the addresses alone: the file has a password
  for file in /etc/kubernetes/*.conf; do
    sed -nE "s#^ *(- )?server: *[\"']?https://([^/@]*@)?([^/\"' ]+).*#https://\3#p" "$file" | awk -v file="$file" '{ print "server\t" file "\t" $0 }'
  done
  for address in $(ip -o address show scope global | awk '$2 != "kube-ipvs0" { sub("/.*", "", $4); print $4 }'); do
    grep -rlwF "$address" /etc/netplan /etc/network /etc/sysconfig/network* /etc/systemd/network /etc/NetworkManager | sed "s#^#network\t$address\t#"
  done
}
about_etcd() {
  local file peer client
  peer=$(of_etcd initial-advertise-peer-urls) client=$(of_etcd advertise-client-urls)
  printf 'etcd\t%s\n' "$(timeout 5 "/proc/$(pid_of etcd)/exe" --version | sed -n 's/^etcd Version: //p')"
  printf 'ca-key\t%s\n' "$([[ -f ${ca%.*}.key || -f ${ca%.*}-key.pem ]] && echo here || echo elsewhere)"
  printf 'space\t%s\t%s\n' "$(df -Pk /var/lib | awk 'NR == 2 { print $4 }')" "$(du -sk "$(file_of_etcd data-dir)/member/snap/db" | cut -f 1)"
  for file in "$(file_of_etcd cert-file)" "$(file_of_etcd peer-cert-file)" "$(flag_of kube-apiserver tls-cert-file)"; do
    [[ ! -f $file ]] || printf 'certificate\t%s\t%s\n' "$file" "$(openssl x509 -noout -text -in "$file" | sed -n '/Subject Alternative Name/{n;s/^ *//p;}')"
  done
  ss -Htn state established "sport = :${client##*:}" | awk '{ sub(/:[0-9]+$/, "", $4); print "caller\t" $4 }' | sort -u
  # The peer port answers without quorum, too.
  printf 'GET /members HTTP/1.0\r\n\r\n' | timeout 5 openssl s_client -quiet -verify_return_error -connect "${peer#https://}" -CAfile "$ca" \
    -cert "$(file_of_etcd peer-cert-file)" -key "$(file_of_etcd peer-key-file)" | tr '{' '\n' |
    sed -nE 's/.*"peerURLs":\["([^"]*)".*"name":"([^"]*)".*/member\t\2\t\1/p' | sort
}

main "$@"
