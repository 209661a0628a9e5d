# shellcheck shell=bash
# The TCP sockets of this host.

# connections [FILTER]
# Prints established TCP connections as "RECV-Q SEND-Q LOCAL PEER".
connections() {
  ss -Htn state established "$@" | with_usual_addresses
}

# connections_with_processes [FILTER]
connections_with_processes() {
  ss -Htnp state established "$@" | with_usual_addresses
}

# listeners_on PORT
# Prints ADDRESS:PORT for each socket that listens on this TCP port.
listeners_on() {
  ss -Hltn "sport = :$1" | with_usual_addresses | awk '{ print $4 }'
}

# Reads the output of ss, and prints its addresses as url_host does.
with_usual_addresses() {
  # Matches " fd00::1:2380". Before iproute2 4.13, ss prints no brackets.
  local bare_ipv6='([[:space:]])([0-9a-f]*:[0-9a-f:.]*):([0-9]+)'
  # Matches [::ffff:192.0.2.1], as a socket that listens on all addresses shows 192.0.2.1.
  local mapped_ipv4='\[::ffff:([0-9.]+)\]'

  sed -E "s/$bare_ipv6/\\1[\\2]:\\3/g; s/$mapped_ipv4/\\1/g"
}

# has_wildcard LISTENERS
# Succeeds if one of these lines of listeners_on stands for all addresses of the host.
has_wildcard() {
  # Matches *:2380, 0.0.0.0:2380 and [::]:2380 at the start of a line.
  local wildcard=$'\n''([*]|0[.]0[.]0[.]0|\[::\]):'

  [[ $'\n'$1 =~ $wildcard ]]
}

# A failed query must never be taken for "no connections".
ss_has_failed() {
  problem not-checked 'ss has failed, so the connections of this host were not checked'
  hint 'Run ss -Htn to see its error.'
}

listening_ports() {
  query ss -Hltn | awk '{ sub(/.*:/, "", $4); print $4 }'
}

# require_no_listener_on ADDRESS
require_no_listener_on() {
  local address=$1
  # Matches the process names of the control plane in the output of ss.
  local control_plane='"(etcd|kubelet|kube-(api|con|sch)[^"]*)"'
  local listeners

  listeners=$(
    query ss -Hltnp src "$(url_host "$address")" |
      awk -v names="$control_plane" '$0 ~ names { print $4, $6 }'
  )
  if [[ -n $listeners ]]; then
    problem old-listener "the control plane still listens on ${listeners//$'\n'/; }"
    hint "Configure that program to listen on $NEW, and restart it."
    refuse 3
  fi
}

# A connection to an address that another node has removed is dead, but nothing tells this host.
close_connections_to_departed_addresses() {
  local peers address

  peers=$(query connections | awk '{ print $4 }' | without_ports | sort -u)
  for address in $(departing_addresses); do
    if [[ $VERB != verify && $'\n'$peers$'\n' == *$'\n'$address$'\n'* ]]; then
      run ss -Kt state established dst "$(url_host "$address")"
    fi
  done
}
