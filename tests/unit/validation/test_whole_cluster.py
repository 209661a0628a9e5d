"""What `plan` reports about a move of the whole cluster. Each case changes one thing in a cluster without problems."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcd_renumber.cli.plan import format_plan, format_steps
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from harness.paths import EXAMPLE
from tests.support.cluster_facts import MEMBERS, NETPLAN, NODES, VIP, WORKERS, host_text, moved
from tests.support.edited_example import pod

FLANNEL = "kube-flannel/kube-flannel-ds"


def host_files() -> dict[str, str | None]:
    """Return each node's host.txt. In this file, "|" stands for a tab."""
    return {f"{name}/host.txt": host_text(name).replace("\t", "|") for name in NODES}


def mapping() -> dict[str, Any]:
    def entries(hosts: dict[str, str]) -> list[dict[str, Any]]:
        return [{"name": name, "old": old, "new": moved(old)} for name, old in hosts.items()]

    return {
        "cluster": "prod",
        "change": "CHG-1",
        "objects": "kubeadm",
        "hosts_file": True,
        "host_network": "auto",
        "networks": [{"old": "192.168.100.0/24", "new": "192.168.110.0/24", "gateway": "192.168.110.1"}],
        "api_address": {"old": VIP, "new": "192.168.110.5"},
        "members": entries(MEMBERS),
        "workers": entries(WORKERS),
    }


@dataclass
class Input:
    """A mapping, and the files of the facts that differ from the example. A file that is None is removed."""

    mapping: dict[str, Any] = field(default_factory=mapping)
    files: dict[str, str | None] = field(default_factory=host_files)

    def text(self, file: str) -> str:
        return self.files.get(file) or (EXAMPLE / "facts" / file).read_text()


Edit = Callable[[Input], None]


def key(path: str, value: object = None) -> Edit:
    """Set a dotted key of the mapping, or remove it."""

    def edit(cluster_input: Input) -> None:
        *parents, last = [int(part) if part.isdecimal() else part for part in path.split(".")]
        target: Any = cluster_input.mapping
        for part in parents:
            target = target[part]
        if value is None:
            del target[last]
        else:
            target[last] = value

    return edit


CUTOVER = key("addresses", "replace")


def stay(*names: str) -> Edit:
    def edit(cluster_input: Input) -> None:
        for entry in (*cluster_input.mapping["members"], *cluster_input.mapping.get("workers", ())):
            if entry["name"] in names:
                del entry["new"]
                entry["stays"] = True

    return edit


def replaced(old: str, new: str, *hosts: str, file: str = "host.txt") -> Edit:
    """Replace a text in the facts of these hosts, or of all hosts."""

    def edit(cluster_input: Input) -> None:
        paths = [f"{host}/{file}" for host in hosts] or [path for path in cluster_input.files if path.endswith(file)]
        assert any(old in cluster_input.text(path) for path in paths), old
        cluster_input.files |= {path: cluster_input.text(path).replace(old, new) for path in paths}

    return edit


def fact(line: str, *hosts: str) -> Edit:
    return replaced("node-name|", f"{line}\nnode-name|", *(hosts or ("master1",)))


def files(text: str | None, *paths: str) -> Edit:
    return lambda cluster_input: cluster_input.files.update(dict.fromkeys(paths, text))


def api_flag(flag: str, host: str = "master1") -> Edit:
    return replaced(
        "    - --allow-priv", f"    - {flag}\n    - --allow-priv", host, file="manifests/kube-apiserver.yaml"
    )


def one_master(cluster_input: Input) -> None:
    del cluster_input.mapping["members"][1:]
    for name in ("master2", "master3"):
        del cluster_input.files[f"{name}/host.txt"]
        cluster_input.files[name] = None
        replaced(f"node|{name}|", "ignored|", "master1")(cluster_input)
        replaced(f"member|{name}|", "ignored|", "master1")(cluster_input)


def plan_with(tmp: Path, *edits: Edit) -> tuple[Change | None, list[Problem]]:
    cluster_input = Input()
    for edit in edits:
        edit(cluster_input)
    shutil.copytree(EXAMPLE / "facts", tmp / "facts")
    for name, text in cluster_input.files.items():
        path = tmp / "facts" / name
        if text is not None:
            path.parent.mkdir(exist_ok=True)
            path.write_text(text.replace("|", "\t") if name.endswith("host.txt") else text)
        elif path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)
    (tmp / "mapping.yaml").write_text(yaml.safe_dump(cluster_input.mapping))
    try:
        return load_validated_change(tmp, None)
    except Refused as refused:
        return None, list(refused.problems)


def codes(problems: list[Problem], *severities: str) -> set[str]:
    return {problem.code for problem in problems if problem.severity in severities}


NO_NETWORKS, NO_API, MANUAL = key("networks"), key("api_address"), key("host_network", "manual")
ONLY_WORKERS = (stay(*MEMBERS), NO_API)
ONLY_THE_VIP = (stay(*NODES), NO_NETWORKS, key("api_address.new", "192.168.100.6"))
ONLY_MEMBERS = (NO_NETWORKS, NO_API, key("workers"), MANUAL)
NO_VIP = (
    replaced(f"address|{VIP}/32", "ignored|"),
    replaced("\nvirtual|", "\nignored|"),
    replaced("file|keepalived", "ignored|"),
)
EXTERNAL = (*NO_VIP, replaced("file|haproxy", "ignored|"), replaced("program|", "ignored|"))
LEASE = replaced("eth0|stays", "eth0|lease", "worker1")
NAME_IN_HOSTS = (
    replaced(f"https://{VIP}:8443", "https://api.local:8443", "worker1"),
    fact(f"server-name|api.local|{VIP}\nline|/etc/hosts|{VIP} api.local", "worker1"),
)
SECOND_NETWORK = {"old": "192.168.110.0/24", "new": "192.168.120.0/24"}

WITHOUT_PROBLEMS: dict[str, tuple[Edit, ...]] = {
    "everything moves": (),
    "only workers": ONLY_WORKERS,
    "only one worker": (*ONLY_WORKERS, stay("worker2")),
    "only the VIP": ONLY_THE_VIP,
    "inside the old subnet": (
        NO_NETWORKS,
        NO_API,
        stay("master2", "master3", "worker2"),
        key("members.0.new", "192.168.100.110"),
        key("workers.0.new", "192.168.100.120"),
    ),
    "a worker that connects to a member that stays": (*ONLY_WORKERS, key("workers.0.calls", "master2")),
    "a kubeconfig with another member": (fact("server|/etc/kubernetes/admin.conf|https://192.168.100.10:6443",
        "master2"),),
    "a local load balancer": (replaced("kubelet.conf|https://192.168.100.10", "kubelet.conf|https://127.0.0.1"),),
    "a public address that only a certificate has": (
        *ONLY_THE_VIP,
        key("api_address", {"old": "203.0.113.10", "new": "203.0.113.99"}),
        fact("certificate|/etc/kubernetes/pki/apiserver.crt|DNS:master1, IP Address:203.0.113.10"),
    ),
    "a name in /etc/hosts": NAME_IN_HOSTS,
    "the old VIP as the token issuer": (api_flag(f"--service-account-issuer=https://{VIP}:8443"),),
    "a listener on an address that stays": (*ONLY_WORKERS, api_flag("--bind-address=192.168.100.10")),
    "a lease on a host that stays": (*ONLY_THE_VIP, LEASE),
    "a cloud provider if no node moves": (*ONLY_THE_VIP, fact("cloud-provider|external", "worker1")),
    "Rook on a node that stays": (*ONLY_WORKERS, fact("rook-on-host-network|rook/mon-a|master1")),
}  # fmt: skip

ERRORS: dict[str, tuple[str, tuple[Edit, ...]]] = {
    "bridge": ("whole-cluster-with-other-method", (key("method", "bridge"),)),
    "restore": ("whole-cluster-with-other-method", (key("method", "restore"),)),
    "a cut-over of only the VIP": ("whole-cluster-with-replace",
        (CUTOVER, key("networks"), key("api_address.new", "192.168.100.6"), stay(*NODES))),
    "a cut-over without hosts_file": ("cutover-needs-key", (CUTOVER, key("hosts_file"))),
    "a cut-over without objects": ("cutover-needs-key", (CUTOVER, key("objects"))),
    "a cut-over out of nodePortAddresses": ("cutover-node-ports", (CUTOVER, fact("node-port-address|192.168.100.0/24"))),
    "a cut-over out of the plugin's subnet": (
        "cutover-plugin-setting", (CUTOVER, fact(f"argument|{FLANNEL}|--iface-can-reach=192.168.100.1"))),
    "a member without an API server": (
        "whole-cluster-with-external-etcd", (files(None, "master3/manifests/kube-apiserver.yaml"),)),
    "a worker without addresses": ("worker-without-address", (key("workers.1", {"name": "worker2"}),)),
    "a worker without facts": ("host-facts-missing", (files(None, "worker2/host.txt"),)),
    "a member without host.txt": ("host-facts-missing", (files(None, "master2/host.txt"),)),
    "facts of an older release": ("host-facts-incomplete", (replaced("role|", "ignored|", "master2"),)),
    "a query that failed": ("cluster-facts-missing", (replaced("checked|daemonsets", ""),)),
    "an unlisted Node": ("node-not-in-mapping", (key("workers.1"),)),
    "no workers listed": ("node-not-in-mapping", (key("workers"),)),
    "a Windows Node": ("node-not-linux", (fact("node|win1|192.168.100.30|True|worker||windows"),)),
    "a worker without a Node": ("worker-not-in-cluster", (replaced("node|worker2|", "ignored|"),)),
    "a worker with an API server": ("worker-is-control-plane", (replaced("role|worker", "role|control-plane"),)),
    "a host with other addresses": ("host-address-mismatch", (key("workers.0.old", "192.168.100.29"),)),
    "a worker that has moved": (
        "old-address-already-removed", (replaced("address|192.168.100", "address|192.168.110", "worker1"),)),
    "two workers with one address": ("duplicate-address", (key("workers.0.new", "192.168.110.21"),)),
    "a worker with a member's address": ("duplicate-address", (key("workers.0.new", "192.168.110.10"),)),
    "a chain": (
        "address-chain",
        (*ONLY_WORKERS, NO_NETWORKS, key("workers.0.new", "192.168.100.21"), key("workers.1.new", "192.168.100.22"))),
    "a worker that takes the old VIP": (
        "address-chain",
        (stay(*MEMBERS, "worker2"), *ONLY_THE_VIP[1:], key("workers.0.new", VIP))),
    "a VIP that takes a member's address": ("api-address-of-node", (key("api_address.new", "192.168.110.10"),)),
    "a member's address as the API's": ("api-address-of-node", (*EXTERNAL, key("api_address.old", "192.168.100.10"))),
    "a worker on the gateway's address": ("gateway-address-in-use", (key("workers.0.new", "192.168.110.1"),)),
    "a VIP on the gateway's address": ("gateway-address-in-use", (key("api_address.new", "192.168.110.1"),)),
    "a worker on the old gateway": (
        "address-in-use", (*ONLY_WORKERS, stay("worker2"), NO_NETWORKS, key("workers.0.new", "192.168.100.1"))),
    "an address of another host": ("address-in-use", (fact("address|192.168.110.20/24|eth0|stays", "worker2"),)),
    "a VIP that a host has": ("address-in-use", (fact("address|192.168.110.5/24|eth0|stays", "worker2"),)),
    "the broadcast address": ("address-reserved", (key("workers.0.new", "192.168.110.255"),)),
    "an address outside its entry": ("address-outside-network", (key("workers.0.new", "192.168.111.20"),)),
    "a gateway outside its subnet": ("gateway-outside-subnet", (key("networks.0.gateway", "192.168.111.1"),)),
    "a VIP in the Service range": ("address-in-cluster-range", (*EXTERNAL, key("api_address.new", "10.96.0.50"))),
    "a VIP of another IP version": ("mixed-address-families", (*EXTERNAL, key("api_address.new", "fd00::5"))),
    "a gateway of another IP version": ("mixed-address-families", (MANUAL, key("networks.0.gateway", "fd00::1"))),
    "a chain of subnets": ("network-chain",
        (lambda cluster_input: cluster_input.mapping["networks"].append(SECOND_NETWORK),)),
    "an unknown prefix": ("prefix-unknown", (*ONLY_WORKERS, MANUAL, NO_NETWORKS)),
    "an unknown interface": ("interface-unknown", (replaced("/24|eth0|", "/24|e$h0|", "worker1"),)),
    "the facts of another Node": (
        "worker-name-mismatch", (replaced("node-name|worker2", "node-name|worker1"),)),
    "two gateways for one subnet": (
        "networks-overlap",
        (lambda cluster_input: cluster_input.mapping["networks"].append({"old": "10.9.0.0/24",
            "new": "192.168.110.0/24"}),)),
    "no new gateway": ("gateway-missing", (key("networks.0.gateway"),)),
    "auto with DHCP": ("auto-with-dhcp", (LEASE,)),
    "auto with cloud-init": ("auto-with-cloud-init", (fact(f"cloud-init|network|{NETPLAN}", "worker1"),)),
    "auto with an IPv6 VIP under NetworkManager": (
        "auto-with-enforced-profile", (fact("enforced-profile|eth0|foreign-ipv6"),)),
    "auto with the new address in a file of ifupdown": (
        "network-not-editable", (replaced("|netplan", "|ifupdown"), fact(f"line|{NETPLAN}|address 192.168.110.10"))),
    "auto with the default route on another interface": (
        "network-not-editable", (replaced("eth0 proto static", "eth1 src 192.168.100.20", "worker1"),)),
    "auto with wicked": ("auto-without-manager", (replaced("eth0|netplan", "eth0|wicked", "master2"),)),
    "auto without a file": ("auto-without-file", (replaced("file|netplan", "ignored|", "worker1"),)),
    "auto without the gateway in a file": ("auto-without-file", (replaced("|via: 192.168.100.1", "|", "worker1"),)),
    "auto with two interfaces": ("auto-with-two-interfaces",
        (fact("address|192.168.110.20/24|eth1|stays", "worker1"),)),
    "auto with address_command": ("auto-with-address-command", (key("address_command", "true"),)),
    "a VIP that is left behind": ("vip-left-behind", (NO_API,)),
    "a VIP that leaves its hosts": ("vip-outside-subnet", (stay(*MEMBERS),)),
    "an API address that nothing uses": ("api-address-unused",
        (*ONLY_THE_VIP, key("api_address.old", "192.168.100.7"))),
    "a cloud provider": ("cloud-provider", (fact("cloud-provider|external", "worker1"),)),
    "a block of pods": ("address-in-pod-block", (fact("checked|pod-blocks"), fact("pod-block|192.168.110.128/26"))),
    "Rook": ("rook-on-host-network", (fact("rook-on-host-network|rook/mon-a|worker1"),)),
    "Kube-OVN": ("kube-ovn-central", (fact("ovn-central|kube-system/ovn-central-0|master2"),)),
    "--bind-address": ("apiserver-binds-old-address", (api_flag("--bind-address=192.168.100.10"),)),
    "an API name in /etc/hosts": ("api-name-in-hosts-file", (*NAME_IN_HOSTS, key("hosts_file"))),
    "a path with a space": ("file-path-unsupported", (fact("refused-file|haproxy|/etc/haproxy/a b.cfg"),)),
    "nothing moves": ("nothing-to-change", (stay(*NODES), NO_NETWORKS, NO_API)),
}  # fmt: skip

REMARKS: dict[str, tuple[str, tuple[Edit, ...]]] = {
    "Antrea": (
        "network-plugin-untested",
        (replaced("app=flannel", "component=antrea-agent"), replaced("cni|flannel", "cni|antrea"))),
    "a pool of pods": (
        "address-in-pod-pool", (fact("checked|pod-pools"), fact("pod-pool|192.168.0.0/16"), fact("pod-pool|1.2/99"))),
    "Cilium without its pod ranges": (
        "pod-ranges-not-checked",
        (replaced("app=flannel", "k8s-app=cilium"), replaced("cni|flannel", "cni|cilium-cni"),
         fact("vxlan-devices|cilium_vxlan"))),
    "kube-vip": (
        "kube-vip-untested", (replaced("file|keepalived", "file|kube-vip"), replaced("\nvirtual|", "\nkube-vip|"))),
    "an old flannel": ("flannel-switches-late", (replaced("v0.28.4", "v0.22.0"),)),
    "the downward API": ("pods-with-node-address", (fact("pod-with-node-address|monitoring/agent|worker1"),)),
    "one control plane node": ("api-pauses", (one_master,)),
    "an external load balancer": ("external-endpoint", EXTERNAL),
    "a manual gateway": ("default-route-by-hand", (MANUAL, replaced("\nnetwork|", "\nignored|"))),
    "one holder of the VIP leaves": ("vip-left-behind", (NO_API, stay("master2", "master3"))),
    "auto with an immutable file": ("file-not-writable", (fact(f"read-only|{NETPLAN}"),)),
    "host names in /etc/hosts": ("hosts-file-not-updated", (key("hosts_file"),)),
    "/etc/hosts from cloud-init": ("hosts-file-from-cloud-init", (fact("cloud-init|hosts|/etc/hosts", "worker1"),)),
    "a Node that is not Ready": ("node-not-ready", (replaced("100.21|True", "100.21|False"),)),
    "a provider's Node": ("node-has-provider", (replaced("worker||linux", "worker|vsphere|linux"),)),
    "pods that were not listed": ("pods-not-checked", (replaced("checked|pods", ""),)),
    "the old VIP in a DaemonSet": (
        "daemonset-has-old-address", (fact(f"variable|{FLANNEL}|KUBERNETES_SERVICE_HOST|{VIP}"),)),
    "a worker in a manifest": (
        "manifest-keeps-old-address",
        (files(pod("agent", "agent, '--to=192.168.100.20:514'"), *(f"{host}/manifests/agent.yaml" for host in MEMBERS)),
         )),
    "kubelet's address": ("kubelet-binds-old-address", (fact("kubelet-address|192.168.100.20", "worker1"),)),
    "endpoint": ("endpoint-not-needed", (key("endpoint", "master2"),)),
}  # fmt: skip


@pytest.mark.parametrize("case", WITHOUT_PROBLEMS)
def test_a_valid_move_has_no_problem(case: str, tmp_path: Path) -> None:
    assert plan_with(tmp_path, *WITHOUT_PROBLEMS[case])[1] == []


@pytest.mark.parametrize("case", ERRORS)
def test_one_mistake_gives_one_kind_of_error_with_a_location_and_a_hint(case: str, tmp_path: Path) -> None:
    code, edits = ERRORS[case]
    change, problems = plan_with(tmp_path, *edits)
    assert (change, codes(problems, "error")) == (None, {code})
    assert all(problem.place and problem.hint for problem in problems)


@pytest.mark.parametrize("case", REMARKS)
def test_a_warning_or_note_does_not_stop_the_plan(case: str, tmp_path: Path) -> None:
    code, edits = REMARKS[case]
    change, problems = plan_with(tmp_path, *edits)
    assert [problem.code for problem in problems] == [code]
    assert change is not None


@pytest.mark.parametrize(
    ("arguments", "new_interface", "is_refused"),
    [
        ("--iface=eth0", "eth0", False),
        ("--iface=eth0", "eth1", True),
        ("--iface=eth0 --iface=eth1", "eth1", False),
        ("--iface=eth0 --iface-can-reach=10.0.0.1", "eth1", False),
        ("--iface=$(POD_IP)", "eth1", False),
        ("--iface=unknown0", "eth1", False),
        ("--iface", "eth1", False),
        (r"--iface-regex=^192\\.168\\.100\\.[0-9]+", "eth0", True),
        ("--iface-regex=192.168.100.* --iface-regex=192.168.110.*", "eth0", False),
        ("--iface-regex=eth.*", "eth1", False),
        ("--iface-regex=(", "eth0", False),
        ("--iface-regex=(((.*)*)*)*x", "eth0", False),
    ],
)
def test_flannel_must_find_an_interface(arguments: str, new_interface: str, is_refused: bool, tmp_path: Path) -> None:
    edits = [fact(f"argument|{FLANNEL}|{argument}", *MEMBERS) for argument in arguments.split()]
    new_address = fact(f"address|192.168.110.20/24|{new_interface}|stays", "worker1")
    _, problems = plan_with(tmp_path, MANUAL, new_address, *edits)
    assert codes(problems, "error") == ({"plugin-interface-lost"} if is_refused else set())


def test_a_vip_in_a_daemon_set_gets_its_own_steps(tmp_path: Path) -> None:
    name = "kube-system/kube-vip-ds"
    lines = (f"daemonset|{name}|kube-vip", f"image|{name}|kube-vip:v1.2.3", f"variable|{name}|address|{VIP}")
    edits = (*EXTERNAL, *map(fact, lines))
    change, problems = plan_with(tmp_path / "moves", *edits)
    assert [problem.code for problem in problems] == ["kube-vip-untested"]
    assert {"open-vip", "close-vip"} < {step.phase for step in change.order}
    assert [driver.kind for driver in change.topology.handover_drivers] == ["kube-vip"]
    assert "vip-left-behind" in {problem.code for problem in plan_with(tmp_path / "stays", *edits, NO_API)[1]}


def test_all_errors_are_reported_at_once(tmp_path: Path) -> None:
    cases = ["an unlisted Node", "a gateway outside its subnet", "auto with DHCP", "Rook", "--bind-address"]
    _, problems = plan_with(tmp_path, *(edit for case in cases for edit in ERRORS[case][1]))
    assert codes(problems, "error") == {ERRORS[case][0] for case in cases}


def test_the_mapping_is_checked_even_if_facts_are_missing(tmp_path: Path) -> None:
    _, problems = plan_with(tmp_path, files(None, "master2/host.txt", "master2"), *ERRORS["the broadcast address"][1])
    assert codes(problems, "error") == {"facts-missing", "address-reserved"}


def test_apiservers_cannot_be_combined_with_the_new_keys(tmp_path: Path) -> None:
    assert "whole-cluster-with-external-etcd" in codes(plan_with(tmp_path, key("apiservers", []))[1], "error")


def test_a_subnet_must_not_overlap_the_service_range(tmp_path: Path) -> None:
    assert "network-in-cluster-range" in codes(plan_with(tmp_path, key("networks.0.new", "10.96.1.0/24"))[1], "error")


@pytest.mark.parametrize("edits", [(), (MANUAL,), ONLY_WORKERS, ONLY_THE_VIP])
def test_plan_prints_every_step_once_and_a_batch_in_one_row(edits: tuple[Edit, ...], tmp_path: Path) -> None:
    change, _ = plan_with(tmp_path, *edits)
    assert change is not None
    spans = [row.split()[0].split("-") for row in format_steps(change).splitlines()]
    assert [n for span in spans for n in range(int(span[0]), int(span[-1]) + 1)] == [line.line for line in change.order]
    assert {int(span[0]) for span in spans if len(span) == 2} == {line.batch for line in change.order} - {0}
    words = {word.strip(",") for word in format_plan(change).split()}
    assert {*NODES, *map(str, change.cluster.mapping.all_moves().values())} <= words


def test_a_batch_of_address_steps_does_not_show_the_address_of_one_host(tmp_path: Path) -> None:
    change, _ = plan_with(tmp_path, MANUAL)
    assert change is not None
    assert "192.168.110.10" not in format_steps(change)


# --- Mappings in which only the members move ---

OLDER_FACTS = replaced("role|", "ignored|")
BRIDGE = key("method", "bridge")
KUBEKEY = (
    *ONLY_MEMBERS,
    OLDER_FACTS,
    replaced("kubelet.conf|https://192.168.100.10", "kubelet.conf|https://lb.kubesphere.local"),
)
NO_WORKER_FACTS = files(None, *(f"{name}/host.txt" for name in WORKERS))


def members_only(tmp: Path, *edits: Edit) -> list[Problem]:
    return plan_with(tmp, *edits, NO_WORKER_FACTS)[1]


def test_an_api_name_in_the_hosts_file_needs_hosts_file(tmp_path: Path) -> None:
    assert "api-name-in-hosts-file" in codes(members_only(tmp_path / "a", *KUBEKEY, key("hosts_file")), "warning")
    reported = codes(members_only(tmp_path / "b", *KUBEKEY), "warning", "note")
    assert reported & {"api-name-in-hosts-file", "kube-proxy-needs-restart"} == {"kube-proxy-needs-restart"}


def test_a_cutover_accepts_settings_that_cover_both_networks(tmp_path: Path) -> None:
    ranges = (fact(f"node-port-address|{entry}") for entry in ("primary", "192.168.0.0/16"))
    method = fact(f"variable|{FLANNEL}|IP_AUTODETECTION_METHOD|cidr=192.168.100.0/24,192.168.110.0/24")
    assert plan_with(tmp_path, CUTOVER, method, *ranges)[1] == []


def test_a_cluster_without_workers_gets_no_warning_about_their_load_balancers(tmp_path: Path) -> None:
    assert "local-load-balancer" in codes(members_only(tmp_path / "a", *KUBEKEY), "warning")
    without_workers = replaced("node|worker", "ignored|")
    assert "local-load-balancer" not in codes(members_only(tmp_path / "b", *KUBEKEY, without_workers), "warning")


@pytest.mark.parametrize(("method", "offers_key"), [("rolling", True), ("bridge", False)])
def test_the_hint_for_a_vip_offers_api_address_only_if_the_method_has_it(
    method: str, offers_key: bool, tmp_path: Path
) -> None:
    problems = members_only(tmp_path, *ONLY_MEMBERS, key("method", method))
    assert ["`api_address`" in problem.hint for problem in problems if problem.code == "virtual-ip-in-old-network"] == [
        offers_key
    ]


def test_bridge_is_not_called_needless_if_a_host_lacks_its_old_address(tmp_path: Path) -> None:
    has_moved = (
        replaced("address|192.168.100", "address|192.168.110", "master1"),
        replaced("192.168.100.10", "192.168.110.10", "master1", file="manifests/etcd.yaml"),
    )
    assert "bridge-not-needed" in codes(members_only(tmp_path / "a", *ONLY_MEMBERS, BRIDGE), "warning")
    assert "bridge-not-needed" not in codes(members_only(tmp_path / "b", *ONLY_MEMBERS, BRIDGE, *has_moved), "warning")


def test_nothing_to_do_names_the_keys_for_workers_and_the_vip(tmp_path: Path) -> None:
    (problem,) = members_only(tmp_path, *ONLY_MEMBERS, stay(*MEMBERS))
    assert problem.code == "nothing-to-change"
    assert all(name in problem.hint for name in ("`workers`", "`api_address"))


def test_a_public_address_in_place_of_a_members_address_is_one_error(tmp_path: Path) -> None:
    public = key("members.0", {"name": "master1", "old": "203.0.113.10", "new": "203.0.113.99"})
    problems = members_only(tmp_path, *ONLY_MEMBERS, one_master, BRIDGE, public, *NO_VIP, replaced(VIP, "203.0.113.10"))
    assert [(problem.code, problem.key) for problem in problems] == [("member-has-api-address", "members.0.old")]


@pytest.mark.parametrize("node_ip", ["", "192.168.100.10"])
def test_an_old_address_that_stays_needs_node_ip(node_ip: str, tmp_path: Path) -> None:
    flag = replaced("node-ip|", f"node-ip|{node_ip}", "master1")
    problems = members_only(tmp_path, *ONLY_MEMBERS, key("members.0.old_stays", True), flag)
    assert ("node-ip-missing" in codes(problems, "warning")) == (not node_ip)
    assert "plugin-may-keep-old-address" in codes(problems, "note")


@pytest.mark.parametrize(
    ("edits", "needs_routes"),
    [
        ((), True),
        ((one_master,), False),
        ((stay("master2", "master3"), key("members.0.new", "192.168.100.110")), False),
    ],
)
def test_replace_needs_routes_if_a_member_leaves_the_subnet_of_the_others(
    edits: tuple[Edit, ...], needs_routes: bool, tmp_path: Path
) -> None:
    problems = members_only(tmp_path, *ONLY_MEMBERS, key("addresses", "replace"), *edits)
    assert codes(problems, "error") == set()
    assert ("replace-needs-routes" in codes(problems, "warning")) == needs_routes
