"""Decisions about name servers, with a fake network and fake pods. tests/e2e has the real programs."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call

OLD, NEW = "192.168.100.1", "192.168.110.1"
ANSWER, REFUSED, ECHO = "65 72 81 80", "65 72 81 85", "65 72 01 00"


def node_with(root: Path, on_host: str, in_pod: str, mark: str = "-") -> str:
    """Return the code for a node with these name servers. It has a pod of CoreDNS and two others."""
    (root / "resolv.conf").write_text(f"nameserver {on_host}\n")
    return f"""
        name_server {OLD} {NEW}
        kubelet_resolv_conf() {{ echo {root}/resolv.conf; }}
        active_resolv_confs() {{ kubelet_resolv_conf; }}
        name_servers_of_pod() {{ echo {in_pod}; }}
        node_api() {{ echo "$3" >>{root}/patches; }}
        own_pods() {{
          echo kube-system coredns 1 - kube-dns {mark} - Default - -
          echo shop agent 2 - kube-dns - - ClusterFirst true -
          echo shop web 3 - - - - ClusterFirst - -
        }}
    """


@pytest.mark.parametrize(
    ("new", "old", "status"), [(ANSWER, "", 0), (REFUSED, REFUSED, 0), (REFUSED, ANSWER, 1), ("", "", 1), (ECHO, "", 1)]
)
def test_a_new_server_must_respond_and_be_as_good_as_the_old_one(
    tmp_path: Path, new: str, old: str, status: int
) -> None:
    fake = f"send_dns_query() {{ case $1 in {NEW}) echo {new} ;; *) echo {old} ;; esac; }}"
    assert call(tmp_path, f"{fake}; name_server_answers {NEW} {OLD} || fail 1").returncode == status


@pytest.mark.parametrize(
    ("on_host", "in_pod", "setup", "status"),
    [
        (NEW, NEW, "", 0),
        (OLD, NEW, "", 3),
        (NEW, OLD, "", 3),
        (OLD, OLD, f"allowed_references=(name-server:{OLD})", 0),
        (OLD, OLD, "send_dns_query() { false; }; switch_name_servers", 0),
        (NEW, NEW, "own_pods() { false; }; sleep() { :; }", 3),
    ],
)
def test_an_old_server_blocks_the_hold(tmp_path: Path, on_host: str, in_pod: str, setup: str, status: int) -> None:
    result = call(tmp_path, f"{node_with(tmp_path, on_host, in_pod)}{setup}\nrequire_new_name_servers")
    assert result.returncode == status, result.stderr


@pytest.mark.parametrize(
    ("in_pod", "mark", "values"), [(OLD, "-", ['"true"']), (OLD, "true", []), (NEW, "true", ["null"]), (NEW, "-", [])]
)
def test_a_stale_dns_pod_is_marked_and_others_are_named(
    tmp_path: Path, in_pod: str, mark: str, values: list[str]
) -> None:
    (tmp_path / "patches").touch()
    result = call(tmp_path, node_with(tmp_path, NEW, in_pod, mark) + "mark_stale_dns_pods; show_other_stale_pods")
    assert result.returncode == 0, result.stderr
    assert [patch.rstrip("}").rpartition(":")[2] for patch in (tmp_path / "patches").read_text().split()] == values
    assert ("shop/agent" in result.stdout) == (in_pod == OLD)
    assert "shop/web" not in result.stdout
