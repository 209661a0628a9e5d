"""Settings that refer to the hosts' network, such as ranges and VIPs. The new addresses may be outside it."""

from __future__ import annotations

import shutil
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.reference_scope import Scope
from etcd_renumber.model.references import Reference
from etcd_renumber.planning.references import scope_of
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from harness.scenario import Host, hosts, make_scenario, render_scenario
from tests.support.edited_example import pod
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.external_etcd import external_etcd_scenario
from tests.support.problem_matcher import Expected

OLD = "192.168.100.0/24"
NEW = "192.168.110.10,192.168.110.11,192.168.110.12"
PROXY = "{name: HTTPS_PROXY, value: 'http://proxy.example:3128'}"


def problems_with_env(tmp: Path, *env: str, file: str = "kube-scheduler.yaml") -> list[Problem]:
    """Return the example's problems with these variables in a pod on every host."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for path in (tmp / "e/facts").glob(f"*/manifests/{file}"):
        path.write_text(path.read_text().replace("    image:", f"    env: [{', '.join(env)}]\n    image:", 1))
    return validate_cluster(load(tmp / "e/mapping.yaml"))


def variable(name: str, value: str) -> str:
    return f"{{name: {name}, value: '{value}'}}"


@pytest.mark.parametrize("name", ["no_proxy", "NO_PROXY"])
def test_a_proxy_that_would_receive_traffic_between_hosts_is_refused(name: str, tmp_path: Path) -> None:
    (problem,) = problems_with_env(tmp_path, PROXY, variable(name, f"localhost,{OLD},10.96.0.0/12,.svc"))
    location = "kube-scheduler.yaml of master1, master2, master3"
    assert problem == Expected(
        "no-proxy-misses-new-address", OLD, "192.168.100.10", "192.168.110.10", location, key=name, hint=NEW
    )


@pytest.mark.parametrize(
    "value",
    [f"{OLD},{NEW}", f"{OLD},192.168.110.0/24", "192.168.0.0/16", "0.0.0.0/0", "192.168.100.10,10.0.0.0/8", "a/24", ""],
)  # fmt: skip
def test_a_proxy_that_excludes_the_new_addresses_is_accepted(value: str, tmp_path: Path) -> None:
    assert problems_with_env(tmp_path, PROXY, variable("no_proxy", value)) == []


@pytest.mark.parametrize("setting", [variable("no_proxy", OLD), variable("TRUSTED_PROXIES", f"127.0.0.1 {OLD}")])
def test_a_range_without_a_proxy_or_in_another_variable_gets_a_warning(setting: str, tmp_path: Path) -> None:
    (problem,) = problems_with_env(tmp_path, setting)
    assert problem == Expected("range-misses-new-address", OLD, "192.168.100.10", severity="warning")


def test_a_range_in_a_flag_gets_a_warning_except_for_pods_and_services(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    api = tmp_path / "e/facts/master3/manifests/kube-apiserver.yaml"
    flags = f"    - --proxy-cidr-whitelist={OLD}\n    - --service-cluster-ip-range={OLD},"
    api.write_text(api.read_text().replace("    - --service-cluster-ip-range=", flags))
    (problem,) = validate_cluster(load(tmp_path / "e/mapping.yaml"))
    assert problem == Expected("range-misses-new-address", OLD, key="proxy-cidr-whitelist", severity="warning")


def test_proxies_of_external_apiservers_are_checked(tmp_path: Path) -> None:
    external_etcd_scenario(tmp_path)
    api = tmp_path / "facts/master1/manifests/kube-apiserver.yaml"
    env = f"    env: [{PROXY}, {variable('no_proxy', OLD)}]\n    image:"
    api.write_text(api.read_text().replace("    image:", env, 1))
    (problem,) = [p for p in validate_cluster(load(tmp_path / "mapping.yaml")) if p.severity == "error"]
    assert problem == Expected("no-proxy-misses-new-address", "kube-apiserver.yaml of master1", place=str(api))


def problems_with_vip(tmp: Path, address: str, mapping: tuple[str, str] = ("", "")) -> list[Problem]:
    """Return the example's problems with this kube-vip address on every host."""
    shutil.copytree(EXAMPLE, tmp / "e")
    (tmp / "e/mapping.yaml").write_text((tmp / "e/mapping.yaml").read_text().replace(*mapping))
    for host in (tmp / "e/facts").iterdir():
        text = pod(
            "kube-vip", "/kube-vip, manager", f"env: [{variable('vip_arp', 'true')}, {variable('address', address)}]"
        )
        (host / "manifests/kube-vip.yaml").write_text(text)
    return validate_cluster(load(tmp / "e/mapping.yaml"))


def test_a_vip_in_a_network_that_all_hosts_leave_is_reported(tmp_path: Path) -> None:
    location = "kube-vip.yaml of master1, master2, master3"
    assert problems_with_vip(tmp_path, "192.168.100.100") == [
        Expected("virtual-ip-in-old-network", "192.168.100.100", location, severity="warning")
    ]


@pytest.mark.parametrize(
    ("address", "mapping"),
    [
        ("192.168.110.100", ("", "")),
        ("10.1.2.3", ("", "")),
        ("127.0.0.1", ("", "")),
        ("192.168.100.100", ("new: 192.168.110.12", "stays: true")),
        ("192.168.100.100", ("new: 192.168.110.12", "new: 192.168.100.52")),
    ],
)
def test_a_vip_is_not_reported_if_a_host_stays_in_its_network(
    address: str, mapping: tuple[str, str], tmp_path: Path
) -> None:
    assert not {p.code for p in problems_with_vip(tmp_path, address, mapping)} & {
        "virtual-ip-in-old-network",
        "address-used-by-pod",
    }


def test_the_proxy_of_an_etcd_service_is_checked(tmp_path: Path) -> None:
    masters = hosts(3)
    facts = {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, masters) for h in masters}
    render_scenario(tmp_path, masters, facts)
    env = tmp_path / "facts/master2/etcd.env"
    env.write_text(env.read_text() + f"HTTPS_PROXY=http://proxy.example:3128\nNO_PROXY=localhost,{OLD}\n")
    (problem,) = [p for p in validate_cluster(load(tmp_path / "mapping.yaml")) if p.severity == "error"]
    assert problem == Expected("no-proxy-misses-new-address", "etcd.env of master2", place=str(env))


def is_reference(scope: Scope, address: object) -> bool:
    return scope.concerns(Reference("other-file", "file", "file", "/etc/a", "1", str(address)))


@pytest.mark.parametrize(("old", "new"), [("10.1.2.3", "192.168.0.3"), ("2001:db8:1::a", "2001:db8:2::a")])
def test_exactly_the_ranges_that_a_host_leaves_are_references(old: str, new: str, tmp_path: Path) -> None:
    scope = make_scenario(tmp_path, [Host("master1", old, new)]).change.reference_scope
    for length in range(ip_address(old).max_prefixlen):
        network = ip_network((old, length), strict=False)
        assert is_reference(scope, network) == (ip_address(new) not in network)


def test_the_pod_range_is_no_reference(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    assert is_reference(scope_of(load(tmp_path / "e"), ()), "192.168.96.0/21")
    file = tmp_path / "e/facts/master3/manifests/kube-controller-manager.yaml"
    file.write_text(file.read_text().replace("--cluster-cidr=", "--cluster-cidr=192.168.96.0/21,"))
    assert not is_reference(scope_of(load(tmp_path / "e"), ()), "192.168.96.0/21")
