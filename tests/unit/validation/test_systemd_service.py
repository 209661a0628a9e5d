"""Validation of an etcd that runs as a systemd service."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.control_plane.lab_plan import refuse_unsupported_cluster
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import Host, hosts, render_scenario
from tests.support.edited_example import pod
from tests.support.etcd_services import MASTERS, SERVICE_LAYOUTS, service_facts
from tests.support.problem_matcher import Expected


def problems_of(tmp: Path, installer: str, *changes: tuple[str, str, str], **mapping: object) -> list[Problem]:
    """Return the problems of three members with this layout, after a (file, old text, new text) edit on master1."""
    facts = {h.name: service_facts(SERVICE_LAYOUTS[installer], h, MASTERS) for h in MASTERS}
    render_scenario(tmp, MASTERS, facts)
    for file, old, new in changes:
        path = tmp / "facts" / "master1" / file
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))
    text = (tmp / "mapping.yaml").read_text()
    (tmp / "mapping.yaml").write_text(text + "".join(f"{k}: {v}\n" for k, v in mapping.items()))
    return validate_cluster(load(tmp / "mapping.yaml"))


RULES: dict[str, tuple[str, tuple[str, str, str], dict[str, object], Expected]] = {
    "restore": ("Debian", ("etcd.env", "", ""), {"method": "restore"},
                Expected("restore-needs-static-pod", key="method")),
    "replace": ("Debian", ("etcd.env", "", ""), {"addresses": "replace"},
                Expected("replace-needs-static-pod", key="addresses")),
    "objects": ("kubeasz", ("etcd.service", "", ""), {"objects": "kubeadm"},
                Expected("objects-need-static-pods", "master1")),
    "no pods": ("kubeasz", ("etcd.service", "", ""), {}, Expected("no-static-pods", "master1", severity="warning")),
    "http peers": ("Debian", ("etcd.env", "PEER_URLS=\"https", "PEER_URLS=\"http"), {},
     Expected("url-not-https", key="listen-peer-urls")),
    "http clients on the host's address": (
        "kubeasz",
        ("etcd.service", "http://127.0.0.1", "http://192.168.100.10"),
        {},
        Expected("url-not-https", "http://192.168.100.10"),
    ),
    "a flag and its variable": (
        "Kubespray",
        ("etcd.service", "bin/etcd\n", "bin/etcd --metrics=basic\n"),
        {},
        Expected("etcd-flag-and-variable", "--metrics", "ETCD_METRICS", severity="warning"),
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", RULES)
def test_the_rules_also_apply_to_systemd_services(name: str, tmp_path: Path) -> None:
    installer, change, mapping, expected = RULES[name]
    problems = problems_of(tmp_path, installer, change, **mapping)
    assert expected in problems


def test_a_cluster_of_only_systemd_services_must_declare_its_apiservers(tmp_path: Path) -> None:
    for number, (mapping, expected_count) in enumerate(
        (({}, 1), ({"method": "bridge"}, 1), ({"apiservers": []}, 0), ({"method": "bridge", "apiservers": []}, 0))
    ):
        problems = problems_of(tmp_path / str(number), "kubeasz", ("etcd.service", "", ""), **mapping)
        assert [p.severity for p in problems if p.code == "apiservers-not-declared"] == ["warning"] * expected_count
        assert not [p for p in problems if p.severity == "error"]


@pytest.mark.parametrize(("method", "hint"), [("rolling", "before the first member"), ("bridge", "once etcd")])
def test_an_apiserver_count_above_the_number_of_members_gets_a_warning(method: str, hint: str, tmp_path: Path) -> None:
    for count, expected_count in ((5, 1), (3, 0)):
        flag = (
            "manifests/kube-apiserver.yaml",
            "    - --etcd-servers=",
            f"    - --apiserver-count={count}\n    - --etcd-servers=",
        )
        problems = [
            p for p in problems_of(tmp_path / str(count), "Kubespray", flag, method=method) if p.severity != "note"
        ]
        expected = Expected("apiservers-outside-mapping", "--apiserver-count=5", " 3 ", hint=hint, severity="warning")
        assert [p for p in problems if p.code == expected.code] == [expected] * expected_count
        assert expected_count or not [p for p in problems if "apiserver" in p.fact]


def test_a_host_with_both_an_etcd_service_and_an_etcd_pod_is_refused(tmp_path: Path) -> None:
    facts = {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, MASTERS) for h in MASTERS}
    render_scenario(tmp_path, MASTERS, facts)
    (tmp_path / "facts" / "master1" / "manifests" / "etcd.yaml").write_text(pod("etcd", "etcd, --name=master1"))
    with pytest.raises(Refused) as refused:
        load(tmp_path / "mapping.yaml")
    assert Expected("etcd-pod-and-service", "etcd.yaml", "etcd.env") in refused.value.problems


def test_a_member_that_stays_and_refers_to_others_is_reported(tmp_path: Path) -> None:
    masters = [*hosts(2), Host("master3", "192.168.100.12", "192.168.100.12")]
    facts = {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, masters) for h in masters}
    facts["master3"]["etcd.env"] += "ETCDCTL_ENDPOINTS=https://192.168.100.10:2379\n"
    scenario = render_scenario(tmp_path, masters, facts)
    problems = [p for p in validate_cluster(load(tmp_path / "mapping.yaml")) if p.severity == "warning"]
    assert (
        Expected("staying-member-has-old-address", "master3", "192.168.100.10", key="etcd.env", severity="warning")
        in problems
    )
    assert not (scenario.host_folder("master3") / "manifests" / "etcd.env").exists()


def test_a_real_control_plane_cannot_run_a_unit(tmp_path: Path) -> None:
    for name in ("Kubespray", "kubeasz"):
        folder = tmp_path / name
        folder.mkdir()
        scenario = render_scenario(
            folder, MASTERS, {h.name: service_facts(SERVICE_LAYOUTS[name], h, MASTERS) for h in MASTERS}
        )
        with pytest.raises(Refused) as refused:
            refuse_unsupported_cluster(scenario.change)
        problems = [p for p in refused.value.problems if p.code == "control-plane-service-unsupported"]
        assert len(problems) == 3 and problems[0].hint == "rehearse without --control-plane"
