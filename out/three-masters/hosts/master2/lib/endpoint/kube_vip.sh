# shellcheck shell=bash
# The driver for kube-vip. drivers.sh describes the hooks, and stages.sh the stages.
#
# kube-vip reads its address only when it starts. So the new VIP gets a second pod, with a lease and
# ports of its own. That pod stays for good: kubelet would restart it if its manifest got another
# name, and the new VIP would be gone meanwhile.

# Gives the VIP the prefix length in the variable "prefix". A VIP without a subnet keeps its own.
readonly AWK_KUBE_VIP_PREFIX='
  function set_prefix(  name) {
    for (name in variable) {
      if (prefix == "-" || name !~ /^vip_(cidr|subnet)$/ || variable[name] !~ /[0-9]/) continue
      if (variable[name] !~ (new_vip ~ /:/ ? "128" : "32")) {
        sub(/[0-9]+/, prefix, line[line_of[name]])
      }
    }
  }
'

# kube_vip_install STAGE FILE NUMBER PREFIX OLD_INTERFACE NEW_INTERFACE
# NUMBER tells the second pod from the first. The prefix "-" keeps the old one.
kube_vip_install() {
  local stage=$1 file=$2 number=$3
  local second

  if ! has_config "$file"; then
    return 0
  fi
  second=$(sed -E "s/(-[0-9]+)?([.][a-z]+)?\$/-$number\\2/" <<<"$file")
  save_original "$file"

  if [[ $stage == reviewed ]]; then
    remove_manifest "$second"
  else
    write_manifest "$second" kube_vip_manifest second "${@:3}" "$(original_of "$file")"
  fi

  if [[ $stage != closed ]]; then
    write_manifest "$file" cat "$(original_of "$file")"
  elif kube_vip_has_services "$(original_of "$file")"; then
    write_manifest "$file" kube_vip_manifest services "${@:3}" "$(original_of "$file")"
  else
    remove_manifest "$file"
  fi
}

kube_vip_has_services() {
  awk "$AWK_READ_KUBE_VIP"' END { exit !is_on("svc_enable") }' "$1"
}

# write_manifest FILE COMMAND...
write_manifest() {
  local file=$1
  local staged

  if cmp -s "$file" <("${@:2}"); then
    return 0
  fi
  staged=$(staged_path "$file")
  run_to_file "$staged" "${@:2}"
  run sync "$staged"
  record_own_version "$file" "$(checksum_of "$staged")"
  run mv "$staged" "$file"
}

# remove_manifest FILE
remove_manifest() {
  if [[ -e $1 ]]; then
    record_own_version "$1" ''
    run rm "$1"
  fi
}

# kube_vip_manifest ROLE NUMBER PREFIX OLD_INTERFACE NEW_INTERFACE FILE
# Prints the manifest of the "second" pod, or that of a first pod which keeps only its "services".
kube_vip_manifest() {
  awk -v role="$1" -v number="$2" -v prefix="$3" -v old_interface="$4" -v new_interface="$5" \
    -v new_vip="$NEW_API_ADDRESS" "$AWK_READ_KUBE_VIP$AWK_KUBE_VIP_PREFIX"'
    function set(name, value,  first) {
      if (line_of[name]) {
        sub(/:.*/, ": \"" value "\"", line[line_of[name]])
        return
      }
      # A new variable follows the address, with the same indentation.
      first = line_of[address_variable()]
      added = added substr(line[first - 1], 1, index(line[first - 1], ":")) " " name "\n"
      added = added substr(line[first], 1, index(line[first], ":")) " \"" value "\"\n"
    }
    function numbered(name, default_value,  value) {
      value = variable[name] != "" ? variable[name] : default_value
      sub(/-[0-9]+$/, "", value)
      return value "-" number
    }
    function next_port(address) {
      match(address, /[0-9]+$/)
      return substr(address, 1, RSTART - 1) (substr(address, RSTART) + port_step)
    }
    # Two pods on the host network cannot declare the same port. A probe must reach its own pod.
    function with_next_ports(text, own_ports,  done, setting) {
      # Examples: "containerPort: 2112" and "{port: 2112, path: /metrics}"
      while (match(text, /(containerPort|hostPort|port): +[0-9]+/)) {
        done = done substr(text, 1, RSTART - 1)
        setting = substr(text, RSTART, RLENGTH)
        text = substr(text, RSTART + RLENGTH)
        done = done (setting ~ ("Port| (" own_ports ")$") ? next_port(setting) : setting)
      }
      return done text
    }
    function set_next_ports(  metrics, metrics_port, health_port, n) {
      metrics = variable["prometheus_server"] != "" ? variable["prometheus_server"] : ":2112"
      metrics_port = substr(metrics, match(metrics, /[0-9]+$/)) + 0
      health_port = variable["health_check_port"] + 0
      port_step = health_port == metrics_port + 1 || health_port == metrics_port - 1 ? 2 : 1
      set("prometheus_server", next_port(metrics))
      if (health_port) set("health_check_port", next_port(health_port))
      for (n = 1; n <= NR; n++) line[n] = with_next_ports(line[n], metrics_port "|" health_port)
    }
    function make_second_pod() {
      set(address_variable(), new_vip)
      set("pod", numbered("pod"))
      set("vip_leasename", numbered("vip_leasename", "plndr-cp-lock"))
      set_next_ports()
      if (is_on("svc_enable")) set("svc_enable", "false")
      if (variable["vip_interface"] == old_interface) set("vip_interface", new_interface)
      set_prefix()
    }
    END {
      if (role == "second") {
        make_second_pod()
      } else {
        set("cp_enable", "false")
        set(address_variable(), "")
        # Without cp_enable, kube-vip would leave its own API server for that of the kubeconfig.
        if (variable["kubernetes_addr"] == "" && !is_on("cp_detect")) {
          set("kubernetes_addr", "kubernetes:" (variable["port"] != "" ? variable["port"] : 6443))
        }
      }
      for (n = 1; n <= NR; n++) {
        print line[n]
        if (n == line_of[address_variable()]) printf "%s", added
      }
    }
  ' "$6"
}

# kube_vip_repair VIP_PREFIX FILE
kube_vip_repair() {
  awk_with_repairs -v prefix="$1" "$AWK_READ_KUBE_VIP$AWK_KUBE_VIP_PREFIX"'
    END {
      set_prefix()
      for (n = 1; n <= NR; n++) print renumber(line[n])
    }
  ' "$2"
}

# ------------------------------------------------------------------------------------ the processes

kube_vip_process_names() {
  echo kube-vip
}

# Prints "PID VIP" for each running kube-vip and each VIP for which it can be elected.
kube_vip_candidates() {
  local pid names name vip

  for pid in $(processes_of kube-vip); do
    # The process may have exited by now. Example: address=192.0.2.5,api.example.com
    names=$(tr '\0,' '\n ' 2>/dev/null <"/proc/$pid/environ" |
      sed -nE 's/^(vip_)?address=([0-9A-Za-z.: -]+)$/\2/p') || continue
    for name in $names; do
      for vip in $(resolve "$name"); do
        printf '%s %s\n' "$pid" "$vip"
      done
    done
  done
}

# kube-vip does not check the API server. It keeps the VIP until it has failed to renew its lease
# for 10 s, and its successor waits until that lease has expired. On SIGTERM, it releases the lease.
kube_vip_hand_over() {
  local pid vip interface
  local -a holders=()

  while read -r pid vip; do
    # With BGP, every node has the VIP on lo.
    interface=$(address_lines "$vip" | awk '$2 != "lo" && !found++ { print $2 }')
    if [[ -n $interface ]]; then
      holders+=("$pid $vip $interface")
    fi
  done < <(kube_vip_candidates)
  hand_over_vips ${holders[@]+"${holders[@]}"}
}

# kube_vip_settle STAGE
# A VIP that answers, or is not here, says nothing about this node's pods: they may be followers.
kube_vip_settle() {
  if [[ -n $(config_files kube-vip) ]]; then
    wait_for_stable 120 "kubelet has applied kube-vip's manifests" kube_vip_is_at "$1"
  fi
}

# kube_vip_is_at STAGE
kube_vip_is_at() {
  local expected running

  case $1 in
    reviewed) expected=$OLD_API_ADDRESS ;;
    closed) expected=$NEW_API_ADDRESS ;;
    *) expected=$(printf '%s\n' "$OLD_API_ADDRESS" "$NEW_API_ADDRESS" | sort | paste -sd ' ') ;;
  esac
  running=$(
    kube_vip_candidates |
      awk -v old="$OLD_API_ADDRESS" -v new="$NEW_API_ADDRESS" '
        $2 == old || $2 == new { print $2 }
      ' | sort -u | paste -sd ' '
  )
  if [[ $running != "$expected" ]]; then
    problem vip-manager-not-ready "kube-vip runs for ${running:-no VIP} instead of $expected"
    hint 'See the logs: journalctl -u kubelet; crictl ps -a; crictl logs ID.'
    return 1
  fi
}
