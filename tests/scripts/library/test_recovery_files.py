"""The library's edits in a recovery, on plain files."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call

# master1 and worker1 have swapped addresses. master2 has had two.
DECLARATIONS = """
whole_cluster; recovery
cluster_worker worker1 192.168.110.10/24 192.168.100.10/24 eth0 eth0 - -
cluster_worker worker2 192.168.100.21/24 192.168.110.21/24 eth0 eth0 - -
earlier_addresses master2 192.168.90.11
api_address 192.168.100.5 192.168.110.5
"""


def output_of(root: Path, code: str, text: str = "") -> str:
    (root / "file").write_text(text)
    result = call(root, f"{DECLARATIONS}\n{code}".replace("FILE", str(root / "file")))
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("192.168.100.10 master1", "192.168.110.10 master1"),
        ("  192.168.110.10\tw.example.com Worker1 # a", "  192.168.100.10\tw.example.com Worker1 # a"),
        ("192.168.100.10 worker1", "192.168.100.10 worker1"),
        ("192.168.100.10 lb.kubesphere.local", "192.168.110.10 lb.kubesphere.local"),
        ("192.168.110.10 lb.kubesphere.local", "192.168.110.10 lb.kubesphere.local"),
        ("192.168.100.10 api # not worker1", "192.168.110.10 api # not worker1"),
        ("192.168.90.11 master2", "192.168.110.11 master2"),
        ("192.168.100.5 api", "192.168.110.5 api"),
        ("192.168.100.21 ingress", "192.168.110.21 ingress"),
        ("127.0.1.1 master1", "127.0.1.1 master1"),
        ("192.168.100.100 printer", "192.168.100.100 printer"),
    ],
)
def test_a_line_of_the_hosts_file_follows_its_name(tmp_path: Path, before: str, after: str) -> None:
    assert output_of(tmp_path, "renumbered_hosts_file FILE new", f"{before}\n") == f"{after}\n"


@pytest.mark.parametrize(
    ("kind", "before", "after"),
    [
        ("keepalived", "192.168.100.5/24 dev eth0", "192.168.110.5/22 dev eth0"),
        ("keepalived", "192.168.100.5/32", "192.168.110.5/32"),
        ("keepalived", "192.168.100.50/24", "192.168.100.50/24"),
        ("keepalived", "192.168.100.5/24 brd 192.168.100.255 dev eth0", "192.168.110.5/22 dev eth0"),
        ("keepalived", "192.168.100.5 broadcast 192.168.100.255", "192.168.110.5"),
        ("keepalived", "10.0.0.5 brd 10.0.0.255", "10.0.0.5 brd 10.0.0.255"),
        ("kube-vip", '- name: vip_subnet\n  value: "24"', '- name: vip_subnet\n  value: "22"'),
        ("kube-vip", '- name: vip_cidr\n  value: "32"', '- name: vip_cidr\n  value: "32"'),
        ("kube-vip", "value: 192.168.100.11:64600::false", "value: 192.168.110.11:64600::false"),
        ("haproxy", "server a 192.168.100.10:6443 check", "server a 192.168.110.10:6443 check"),
        ("haproxy", "server a 192.168.110.10:6443 check", "server a 192.168.110.10:6443 check"),
    ],
)
def test_a_configuration_gets_the_new_addresses(tmp_path: Path, kind: str, before: str, after: str) -> None:
    assert output_of(tmp_path, f"repaired_config {kind} 22 FILE", f"{before}\n") == f"{after}\n"


def test_an_address_that_a_node_has_now_has_not_departed(tmp_path: Path) -> None:
    assert set(output_of(tmp_path, "departing_addresses").split()) == {
        "192.168.100.11",
        "192.168.90.11",
        "192.168.100.21",
        "192.168.100.5",
    }


REPAIR = "stage_former_servers FILE; install_staged_files_and_keep_originals"


def test_a_kubeconfig_is_repaired_once_and_restored(tmp_path: Path) -> None:
    before = "server: https://192.168.100.10:6443\n"
    output_of(tmp_path, f"{REPAIR}; {REPAIR}", before)
    assert (tmp_path / "file").read_text() == "server: https://192.168.110.10:6443\n"
    assert call(tmp_path, "stage_originals; install_staged_files", verb="undo").returncode == 0
    assert (tmp_path / "file").read_text() == before


def test_an_undo_does_not_overwrite_a_later_edit(tmp_path: Path) -> None:
    output_of(tmp_path, REPAIR, "server: https://192.168.90.11:6443\n")
    (tmp_path / "file").write_text("renewed\n")
    assert call(tmp_path, "stage_originals; install_staged_files", verb="undo").returncode == 4
    assert (tmp_path / "file").read_text() == "renewed\n"


def test_only_a_host_network_daemonset_counts_as_the_plugin(tmp_path: Path) -> None:
    pods = "DaemonSet true flannel flannel - -\nDaemonSet - cilium - - -\nReplicaSet true canal - - -\n"
    labels = "app=flannel k8s-app=flannel k8s-app=cilium k8s-app=canal"
    code = f"own_pods() {{ cat FILE; }}; find_daemonset_labels {labels}; echo $daemonset_labels"
    assert output_of(tmp_path, code, pods) == "k8s-app=flannel\n"


def test_a_server_is_not_stale_if_no_address_has_departed(tmp_path: Path) -> None:
    assert output_of(tmp_path, "mentions 'server: https://k8s-api:6443' || echo no") == "no\n"


def test_a_vip_that_was_a_workers_address_stays(tmp_path: Path) -> None:
    code = "api_address 192.168.100.5 192.168.100.21; repaired_config keepalived - FILE"
    assert output_of(tmp_path, code, "192.168.100.21/24\n") == "192.168.100.21/24\n"


@pytest.mark.parametrize(("answers", "checked"), [("true", ""), ("false", "checked\n")])
def test_the_clusters_own_api_may_hold_the_new_vip(tmp_path: Path, answers: str, checked: str) -> None:
    fakes = (
        f"api_answers_at() {{ {answers}; }}; kubeconfig_endpoints() {{ echo api 8443; }}; manages_vip() {{ true; }}; "
        "require_address_unused() { echo checked; }; completed_before=' '"
    )
    assert output_of(tmp_path, f"{fakes}; require_unused_vip 192.168.110.5") == checked


@pytest.mark.parametrize(
    ("rejected", "setting", "status", "output"),
    [
        ("nothing", "", 0, "ok: "),
        ("100.11", "", 0, "ok: "),
        ("110.11", "", 3, "[invalid-configuration]"),
        ("110.11", "confirmed=yes", 0, ""),
        ("server", "", 0, "[not-checked]"),
        ("110.11", "main_processes_of() { :; }", 0, "[not-checked]"),
        ("110.11", "haproxy_can_check() { false; }", 0, "[not-checked]"),
    ],
)
def test_only_a_fault_that_the_repair_adds_stops_it(
    tmp_path: Path, rejected: str, setting: str, status: int, output: str
) -> None:
    file, text = tmp_path / "haproxy.cfg", "server a 192.168.100.11:6443\n"
    file.write_text(text)
    # This shell plays the process.
    fakes = f"""
    config_files() {{ [[ $1 != haproxy ]] || echo {file}; }}
    main_processes_of() {{ echo $$; }}
    check_on_host() {{ ! grep -F {rejected} "$1"; }}
    """
    result = call(tmp_path, f"{DECLARATIONS}{fakes}{setting}\nrequire_valid_repaired_files -")
    assert result.returncode == status and output in result.stdout + result.stderr
    assert file.read_text() == text
