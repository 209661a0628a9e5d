"""What `plan` and `recover` make of the load balancers and VIP managers that collect.sh finds."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.model.problem import Refused
from tests.support.cluster_facts import HAPROXY, KEEPALIVED, VIP, write_cluster
from tests.support.fake_control_plane_node import MANIFESTS, SECRET
from tests.support.fake_host import FakeHost

MEMBER = "192.168.100.10"
# The facts that are added to those of worker1 in a cluster without problems.
FACTS = ("file", "line", "program", "obstacle", "kube-vip", "unknown-endpoint", "endpoint-name", "reference")


@pytest.fixture
def host(tmp_path_factory: pytest.TempPathFactory) -> FakeHost:
    return FakeHost(tmp_path_factory.mktemp("host"))


def endpoint_lines(host: FakeHost) -> list[str]:
    text = host.collect()["host.txt"].decode()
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
