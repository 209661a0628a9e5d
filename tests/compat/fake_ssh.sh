#!/usr/bin/env bash
# A fake ssh for "collect", "recover" and the run.sh of release 0.4.0. It runs no remote command.
#
# Usage:  fake_ssh.sh SITE TARGET COMMAND
#
# The directory SITE has:
#   facts/TARGET/  the facts of each host that can be reached
#   repaired/      replaces facts/ once the phase "switch" has run
#   status         the exit status of every phase
#   PHASE.out      the output of that phase, if it has any
#   phases         gets the line "HOST PHASE" for each phase that runs
set -o errexit -o nounset -o pipefail

cd "$1"
target=$2 command=$3

facts=facts
if grep -qs ' switch$' phases; then
  facts=repaired
fi
if [[ ! -d $facts/$target ]]; then
  echo 'ssh: No route to host' >&2
  exit 255
fi
if [[ $command != *"'run.sh' "* ]]; then
  if [[ $(tail -n 1) == 'check_cluster '* ]]; then
    exec echo checked
  fi
  exec tar -C "$facts/$target" -cf - .
fi

# The last line ends with words such as: 'run.sh' 'describe_host' 'master1'
words=$(sed -n "\$s/.*'run.sh' //p" <<<"$command" | tr -d "'")
read -r request host _ <<<"$words"
echo '-- run.sh --'
case $request in
  describe_host) echo "host $host $(cat "$target.checksum" 2>/dev/null || echo -) yes no ," ;;
  unpack_folder) tar -xOf - SHA256SUMS | sha256sum | cut -d ' ' -f 1 >"$target.checksum" ;;
  check_and_follow)
    read -r _ phase _ <<<"${words#* runbook.sh }"
    echo "$host $phase" >>phases
    if [[ -e $phase.out ]]; then
      sed 's/^/| /' "$phase.out"
    fi
    echo "exit $(<status)"
    ;;
esac
