"""What `plan` and `recover` make of the load balancers and VIP managers that collect.sh finds."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery.folders import write_input
from tests.support.cluster_facts import HAPROXY, KEEPALIVED, VIP, write_cluster
from tests.support.fake_control_plane_node import MANIFESTS, SECRET
from tests.support.fake_host import FakeHost
from tests.support.moved_cluster import WITH_VIP

MEMBER = "192.168.100.10"
# The facts that are added to those of worker1 in a cluster without problems.
FACTS = (
    "file",
    "line",
    "program",
    "obstacle",
    "kube-vip",
    "unknown-endpoint",
    "endpoint-name",
    "reference",
    "other-balancer-file",
)


@pytest.fixture
def host(tmp_path_factory: pytest.TempPathFactory) -> FakeHost:
    return FakeHost(tmp_path_factory.mktemp("host"))


def endpoint_lines(host: FakeHost, *options: str) -> list[str]:
    text = host.collect(*options)["host.txt"].decode()
    assert SECRET not in text
    return [line for line in text.splitlines(keepends=True) if line.startswith(FACTS)]


def write_move(host: FakeHost, **keys: object) -> Path:
    lines = "".join(endpoint_lines(host))
    return write_cluster(host.root / "move", lambda name, text: text + lines if name == "worker1" else text, **keys)


def problems_of(mapping: Path) -> dict[str, str]:
    """Return the severity of each code, without notes."""
    try:
        problems = load_validated_change(mapping, None)[1]
    except Refused as refused:
        problems = refused.problems
    return {problem.code: problem.severity for problem in problems if problem.severity != "note"}


@pytest.mark.parametrize(
    ("path", "text", "is_refused"),
    [
        (HAPROXY, f"setenv {SECRET} {MEMBER}\n", True),
        (HAPROXY, f"setenv LOG 10.0.0.1\nserver a {MEMBER}:6443\n", False),
        (KEEPALIVED, f"vrrp_instance a {{\nvirtual_ipaddress {{\n{VIP}\n10.0.0.1\n}}\n}}\n", True),
        (KEEPALIVED, "vrrp_instance a {\nvirtual_router_id 1\nvirtual_ipaddress {\n10.0.0.1\n10.0.0.2\n}\n}\n", False),
        (f"{MANIFESTS}/a.yaml", f"- name: address\n  value: {VIP}\nimage: kube-vip:v0.4.0\n", True),
    ],
)
def test_plan_refuses_a_file_that_the_runbook_would_refuse(
    host: FakeHost, path: str, text: str, is_refused: bool
) -> None:
    host.write(path, text)
    host.write(f"/run/enabled/{Path(path).stem}", "")
    assert problems_of(write_move(host)).get("unsupported-endpoint-file") == ("error" if is_refused else None)


def test_plan_requires_ipvsadm_for_lvscare(host: FakeHost) -> None:
    host.write(f"{MANIFESTS}/a.yaml", f"image: lvscare:v5\n- --rs\n- {MEMBER}:6443\n")
    assert problems_of(write_move(host)) == {"program-missing": "error"}


@pytest.mark.parametrize(
    ("name", "options", "build"),
    [
        ("kube-lb", "-c /var/lb/conf/nginx.conf", ""),
        ("nginx", "-p /var/lb/ -c conf/nginx.conf", "--conf-path=/etc/nginx/nginx.conf"),
        ("nginx", "-p lb", ""),
        ("nginx", "", "--with-stream --prefix=/var/lb"),
    ],
)
def test_the_files_of_any_nginx_are_found(host: FakeHost, name: str, options: str, build: str) -> None:
    host.write("/var/lb/conf/nginx.conf", "stream { include a.conf; include\n 'b*.conf'; } # include c.conf;")
    for file in "abc":
        host.write(f"/var/lb/conf/{file}.conf", f"server {MEMBER}:6443;\n")
    process = host.start(name, f"nginx: master process {name} {options}")
    host.write(f"{process}/exe", f"\0configure arguments: {build}\0")
    host.path(f"{process}/cwd").symlink_to(host.path("/var"))
    assert [file.path for file in host.host_facts().files] == ["/var/lb/conf/a.conf", "/var/lb/conf/b.conf"]


def start_container(host: FakeHost, source: str, backend: str = MEMBER) -> str:
    """Start HAProxy with a file in the directory `source` of the host's disk for /var."""
    host.write(f"/var{source}/a.cfg", f"server {SECRET} {backend}:6443\n")
    process = host.start("haproxy", "haproxy", "-W", "-f", "/config/a.cfg", in_container=True)
    host.path(f"{process}/root/config").symlink_to(host.path(f"/var{source}"))
    host.write(f"{process}/mountinfo", f"3 1 0:50 / / rw\n4 3 8:2 {source} /config ro\n")
    host.write("/proc/1/mountinfo", "1 0 8:1 / / rw\n2 1 8:2 / /var rw\n")
    # Its worker.
    host.write(f"/run/pids/{Path(process).name}", "999\n")
    return process


def test_the_file_of_a_container_is_found_through_its_mounts(host: FakeHost) -> None:
    start_container(host, "/lb")
    change, problems = load_validated_change(write_move(host), None)
    assert [file.path for file in change.cluster.nodes["worker1"].files_of("haproxy")] == ["/var/lb/a.cfg"]
    assert all(problem.severity == "note" for problem in problems)


def test_plan_refuses_a_haproxy_without_a_master_process(host: FakeHost) -> None:
    process = start_container(host, "/lb")
    host.write(f"/run/pids/{Path(process).name}", "")
    assert problems_of(write_move(host)) == {"cannot-reload": "error"}


@pytest.mark.parametrize(
    ("backend", "accepted", "severity"),
    [(MEMBER, None, "error"), (MEMBER, ["balancer:haproxy"], "warning"), ("10.0.0.1", None, None)],
)
def test_a_file_that_cannot_be_edited_matters_if_it_has_an_old_address(
    host: FakeHost, backend: str, accepted: list[str] | None, severity: str | None
) -> None:
    start_container(host, "/lib/kubelet/pods/1/volumes/a", backend)
    problems = problems_of(write_move(host, allow_references=accepted))
    assert problems == ({"endpoint-not-editable": severity} if severity else {})


def test_a_container_with_its_own_network_is_refused(host: FakeHost) -> None:
    host.path(f"{start_container(host, '/lb')}/ns/net").symlink_to("net:[2]")
    assert problems_of(write_move(host)) == {"endpoint-not-editable": "error"}


def recovery_problems(host: FakeHost) -> dict[str, str]:
    cluster = replace(WITH_VIP, extra_facts={"worker1": tuple(endpoint_lines(host, "--no-references"))})
    return problems_of(write_input(host.root, cluster.diagnosis()))


def test_programs_without_a_file_are_reported_by_recover(host: FakeHost) -> None:
    process = host.start("keepalived", "keepalived", in_container=True)
    host.write(f"{process}/environ", f"PASSWORD={SECRET}\0KEEPALIVED_VIRTUAL_IPS={VIP}\0")
    host.start("envoy", "envoy")
    assert recovery_problems(host) == {"endpoint-not-editable": "warning", "endpoint-not-understood": "warning"}


@pytest.mark.parametrize(
    ("path", "text", "problems"),
    [
        (HAPROXY, f"bind :8443\nserver {SECRET} worker1:6443 check\n", {}),
        ("/etc/nginx/nginx.conf", "upstream a { server worker1:6443; } server { listen 8443; proxy_pass a; }", {}),
        (HAPROXY, "server a w.example.com:6443\n", {"backend-name-not-updated": "warning"}),
        (HAPROXY, 'server a "${MASTER}:6443"\n', {"endpoint-not-understood": "warning"}),
        (HAPROXY, "bind worker1:8443\n", {"unsupported-endpoint-file": "error"}),
    ],
)
def test_a_file_with_names_is_part_of_the_change(
    host: FakeHost, path: str, text: str, problems: dict[str, str]
) -> None:
    host.write(path, text)
    host.write(f"/run/enabled/{Path(path).stem}", "")
    mapping = write_move(host)
    assert problems_of(mapping) == problems
    if not problems:
        assert load_validated_change(mapping, None)[0].cluster.nodes["worker1"].files_of(Path(path).stem)


def test_a_container_with_its_own_entry_for_a_backend_is_refused(host: FakeHost) -> None:
    process = start_container(host, "/lb", "worker1")
    host.write(f"{process}/root/etc/hosts", f"{host.address} worker1\n")
    assert problems_of(write_move(host)) == {"endpoint-not-editable": "error"}


@pytest.mark.parametrize(
    ("path", "text", "is_reported"),
    [
        (HAPROXY, "tcp-request connection reject unless { src 192.168.100.0/24 }", True),
        (HAPROXY, f"acl nodes src {MEMBER}/32 # src 192.168.100.0/24", False),
        ("/etc/ufw/user.rules", "-A ufw-user-input -p udp --dport 8472 -s 192.168.100.0/24 -j ACCEPT", True),
        ("/etc/firewalld/zones/trusted.xml", '<source address="192.168.0.0/16"/>', False),
    ],
)
def test_recover_shows_access_lists_before_the_repair(host: FakeHost, path: str, text: str, is_reported: bool) -> None:
    host.write(path, f"{text}\n")
    host.write("/run/enabled/haproxy", "")
    assert recovery_problems(host) == ({"old-address-in-access-list": "warning"} if is_reported else {})


@pytest.mark.parametrize(("suffix", "problems"), [("_bak", {}), (".test", {"balancer-file-not-rewritten": "warning"})])
def test_plan_names_a_file_that_no_step_rewrites(host: FakeHost, suffix: str, problems: dict[str, str]) -> None:
    host.write(HAPROXY + suffix, f"server a {MEMBER}:6443\n")
    assert problems_of(write_move(host)) == problems
