# ============================================================ kube-apiserver on a host without a member: it names etcd by addresses
readonly MANIFEST=$MANIFESTS/kube-apiserver.yaml
OLD='' NEW='' # this host keeps its address
read -r HOST ADDRESS CERT KEY CA < <(for entry in "${APISERVERS[@]}"; do
  read -r _ address _ <<<"$entry"
  [[ -z $(ip -o address show to "$address") ]] || echo "$entry"
done) || true

preflight() { # only reads
  need_apiserver
  need 3 'check the way from here to it, and its certificate' etcd_answers 'on its old or its new address' any
  #: objects
  ! is_first || need 3 'the phase cluster needs kubectl and admin.conf here' reads_configmaps
  show_places
}
widen() { [[ $(state) == *switched* ]] || exchange widened; } # old and new addresses of etcd; nothing once it has the new ones alone
undo_widen() { exchange reviewed; }                           # as it was
switch() { exchange switched; }                               # new ones alone
undo_switch() { exchange widened; }

exchange() { # STAGE. One apiserver after another, and kubelet stopped meanwhile: while it runs, the same takes three quarters of a minute
  need_apiserver
  #: objects
  [[ $1 != reviewed ]] || need 3 'first: bash runbook.sh undo cluster' names_no_new
  need 3 'repair it first: this one is about to stop' others_are_ready
  case $1 in
    widened) need 3 'first: bash runbook.sh apply prepare, on that member' etcd_answers 'with a certificate that holds its new address' will_be ;;
    switched) need 3 'first: the lines of that member' etcd_answers 'on its new address' new ;;
    reviewed) need 3 'first: bash runbook.sh undo move, on that member' etcd_answers 'on its old address' old ;;
  esac
  draft "$MANIFEST" cat "$HERE/$HOST/kube-apiserver.$1.yaml"
  if [[ -n $drafts ]] || ! kubelet_runs; then
    run systemctl stop kubelet
    end_processes 3 kube-apiserver
    put_drafts_in_place
    run systemctl start kubelet
  fi
  wait_for 90 "kube-apiserver is ready, and calls etcd by the $1 addresses" is_ready "$ADDRESS"
  remove_drafts
}

state() {
  local stage
  for stage in reviewed widened switched; do ! cmp -s "$MANIFEST" "$HERE/$HOST/kube-apiserver.$stage.yaml" || { echo "its manifest is the $stage one" && return; }; done
  echo 'its manifest is unknown'
}
find_places() {
  ! is_first || find_in_objects
  find_in_files
}
need_apiserver() {
  need 4 "run it on one of: ${APISERVERS[*]%% *}" is_right_host
  need 4 'fetch it again into the facts, render and review again' manifest_is_known
}
is_right_host() { why='this host has no address of an apiserver of this change' && [[ -n ${HOST-} ]]; }
manifest_is_known() { why="$MANIFEST is neither as it was reviewed nor what this change makes of it" && [[ $(state) != *unknown ]]; }
is_ready() { why="kube-apiserver is not ready on $1, port $API_PORT: crictl ps -a; crictl logs ID" && [[ $(api "$1" /readyz) == ok ]]; }
others_are_ready() {
  local name address
  while read -r name address _; do [[ $name == "$HOST" ]] || is_ready "$address" || return 1; done < <(printf '%s\n' "${APISERVERS[@]}")
}
etcd_answers() { # WORDS any|will_be|new|old: each member, asked with the certificate of this kube-apiserver
  local name old new
  while read -r name old new; do
    why="etcd of $name does not answer this host $1"
    case $2 in
      any) asks_etcd "$old" || asks_etcd "$new" ;;
      will_be) as=$new asks_etcd "$old" || asks_etcd "$new" ;;
      new) asks_etcd "$new" ;;
      old) asks_etcd "$old" ;;
    esac || return 1
  done < <(printf '%s\n' "${members[@]}")
}
# For the phase cluster, whose ConfigMap names the members here.
need_reviewed_host() {
  need 3 'run it there' is_first
  need_apiserver
}
is_first() { why="$PHASE is done once for all, on ${APISERVERS[0]%% *}" && [[ $HOST == "${APISERVERS[0]%% *}" ]]; }
members_are_well() { etcd_answers 'on its new address' new; }
is_recorded() { :; }
api_answers_on() { :; } # it says where etcd is to those who join, and to nobody who runs

asks_etcd() { [[ -n $(ask "$1" "$CLIENT_PORT" /version "$CERT" "$KEY" "$CA") ]]; }
