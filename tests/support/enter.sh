#!/usr/bin/env bash
# A transport for ETCD_RENUMBER_SSH without ssh. It runs a command on the simulated host that has
# the address DEST. Like ssh, it passes on standard input and the exit status. It exits with status
# 255 if no host has DEST.
# Usage: HOST_PIDS='PID PID...' enter.sh DEST COMMAND
set -o errexit -o nounset -o pipefail

# A non-root user needs nsenter's options for the user namespace.
read -ra user <<<"${NSENTER_USER_OPTIONS-}"
for pid in $HOST_PIDS; do
  [[ $(nsenter -t "$pid" ${user[@]+"${user[@]}"} --net ip -o address) == *" $1/"* ]] || continue
  exec nsenter -t "$pid" ${user[@]+"${user[@]}"} --net --mount --pid --uts env -i HOME=/root "PATH=$PATH" bash -c "cd /; $2"
done
echo "no host has $1" >&2
exit 255
