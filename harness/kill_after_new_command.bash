# Follows kill_after.bash, and replaces its rule: runbook.sh gets SIGKILL after the first command
# that is not yet listed in the file KILLED_COMMANDS.
declare -A times_begun=()
previous_command=''

kill_if_due() {
  local name

  if [[ -n $previous_command ]] && ! grep -qxF -e "$previous_command" "$KILLED_COMMANDS"; then
    printf '%s\n' "$previous_command" >>"$KILLED_COMMANDS"
    kill -KILL $$
  fi
  name=$(stable_command_name "$@")
  times_begun[$name]=$((${times_begun[$name]-0} + 1))
  previous_command="${times_begun[$name]} $name"
}

# stable_command_name COMMAND...
# Prints the command without the parts that differ between runs.
stable_command_name() {
  # Examples: the port 41234, and /etcd-renumber.x7K2pQ
  local varying='[0-9]{4,}|/etcd-renumber\.\w+'
  local text=$*

  # Process IDs change with a reboot. A process may have exited already.
  if [[ $1 == kill ]]; then
    text="kill $2 $(ps -o comm= -p "${*:3}" | sort)" || true
  fi
  # A pod that is deleted again has another suffix, as in /pods/kube-proxy-x7k2p.
  sed -E -e 's#(/pods/\S+)-\w+#\1#' -e "s#$varying##g" <<<"${text//$'\n'/ }"
}
