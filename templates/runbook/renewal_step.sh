# shellcheck shell=bash
# "recover" sends this to a host with the library, to run a function of lib/methods/renewal.sh.

# renewal_step ID FUNCTION [ARGUMENT...]
renewal_step() {
  HOST=$(uname -n)
  STATE=/var/lib/etcd-renumber/certificates/$1
  BACKUP=$STATE/backup
  VERB=apply
  PHASE='renew-certificates'
  # Only the last line of an error is reported, and that must not be its hint.
  exec 2> >(grep -v ': hint: ' >&2)
  install_traps
  begin_journal
  "${@:2}"
  exit_status=0
}
