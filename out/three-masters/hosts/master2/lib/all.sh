# shellcheck shell=bash
# The library behind runbook.sh. It is the same in every change that one release renders.
#
# Where to start reading:
#   main.sh              the verbs: status, plan, apply, verify and undo
#   core/execution.sh    run, require and wait_for, through which every change and every check goes
#   methods/move.sh      how etcd is stopped and started on another address
#   methods/recovery.sh  how a cluster is repaired after its addresses have changed
#
# Each folder is a layer, which calls only itself and the layers after it in this list:
#   methods, inspect, plugins, references, endpoint, kubernetes, etcd, network, host, core
#
# Function names follow a pattern:
#   require_*     Stops the phase with exit status 3 or 4 if a precondition does not hold.
#   stage_*       Writes the new version of a file beside it. install_staged_files activates it.
#   wait_for_*    Stops the phase with exit status 5 if a result does not appear in time.
# A function that answers a question calls `problem` to record the reason before it returns 1.

umask 077

# These variables would redirect etcdctl, kubectl or openssl, or change how bash behaves.
unset "${!ETCD@}" OPENSSL_CONF OPENSSL_MODULES POSIXLY_CORRECT CDPATH
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
export KUBERC=off

# openssl must trust only the CA that it is given, not the certificate store of the host.
export SSL_CERT_FILE=/nonexistent
export SSL_CERT_DIR=/nonexistent

# Flatcar has kubectl and crictl in /opt/bin.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin

# runbook.sh has changed to its own directory, and has verified the checksum of this library.
readonly HERE=$PWD

for library_file in "$HERE"/lib/*/*.sh "$HERE"/lib/main.sh; do
  # shellcheck source=/dev/null
  source "$library_file"
done

use_openssl_configuration /etc/etcd-renumber/openssl.cnf
open_request_log
open_scratch_file failed_queries
