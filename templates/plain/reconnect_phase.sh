# ============================================================ first of all, on every host: the cluster is down since its hosts have other addresses
reconnect() { # the old addresses work again, over the new ones. No file is changed, and a reboot takes it away.
  need_reviewed_files
  forget_neighbours
  if [[ -z $(pids_of etcd) ]] || ! is_back; then
    step 'Reconnect this host. Once more than half of the members are, etcd has a leader, and the API follows'
    into=$STATE/reconnect.txt run bash "$HERE/reconnect.sh" on
    cat "$STATE/reconnect.txt" # its commands, and what answers now
  fi
  [[ $ORDER != "${#MEMBERS[@]}:reconnect "* ]] || wait_for 90 'every member is healthy' is_back # on the last host
}
# forget_neighbours -- by its ARP cache a host that has not moved still reaches old addresses, and all would look well from here.
forget_neighbours() { for entry in "${MEMBERS[@]% *}"; do ip neigh flush to "${entry#* }" || true; done; }
is_back() { find_etcdctl && members_are_well all; } # etcd was down, and its tools are in its container
# names of an earlier release
case ${2-} in
  readdress) set -- "$1" reconnect "${@:3}" ;;
  settle) set -- "$1" move "${@:3}" ;;
  unbridge) set -- "$1" release "${@:3}" ;;
esac
