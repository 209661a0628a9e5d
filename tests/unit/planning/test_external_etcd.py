"""External etcd: refused input, the API servers' manifests, the order of steps, and the rendered folder."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
import yaml

from etcd_renumber.artifacts.review import review
from etcd_renumber.cli.plan import format_steps
from etcd_renumber.inputs.mapping import load
from etcd_renumber.manifests.apiserver import rewrite_etcd_servers, servers_of, verify_etcd_servers
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import from_json
from etcd_renumber.validation.validator import validate_cluster
from tests.support.external_etcd import apiserver_hosts, external_etcd_scenario, members
from tests.support.problem_matcher import Expected

OLD_URLS = [f"https://192.168.100.{n}:2379" for n in (10, 11, 12)]
NEW_URLS = [f"https://192.168.110.{n}:2379" for n in (10, 11, 12)]
MEMBERS, API_SERVERS = ("etcd1", "etcd2", "etcd3"), ("master1", "master2")
ORDER = [
    *(f"{host} preflight" for host in (*MEMBERS, *API_SERVERS)),
    *(f"{host} {step}" for step in ("prepare", "add") for host in MEMBERS),
    *(f"{host} widen" for host in API_SERVERS),
    *(f"{host} {step}" for host in MEMBERS for step in ("move", "check-references", "remove", "release")),
    *(f"{host} switch" for host in API_SERVERS),
    "master1 check-references",
    *(f"{host} finish" for host in MEMBERS),
]


def test_apiservers_widen_before_the_first_member_moves_and_switch_after_the_last(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path)
    assert [f"{n.host} {n.phase or n.action}" for n in scenario.change.order] == ORDER
    assert f"{ORDER.index('master1 widen') + 1}  master1  bash runbook.sh apply widen" in format_steps(scenario.change)


def test_if_an_address_is_replaced_apiservers_widen_before_the_first_leave(tmp_path: Path) -> None:
    steps = [
        f"{n.host} {n.phase or n.action}" for n in external_etcd_scenario(tmp_path, addresses="replace").change.order
    ]
    assert steps.index("master2 widen") == steps.index("etcd1 leave") - 1
    assert steps.index("master1 switch") == steps.index("etcd3 release") + 1


def test_the_manifests_differ_only_in_the_etcd_addresses(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path)
    old = (tmp_path / "facts/master1/manifests/kube-apiserver.yaml").read_text()
    wide, new = (
        (scenario.folder / f"apiservers/master1/kube-apiserver.{stage}.yaml").read_text()
        for stage in ("widened", "switched")
    )
    assert (servers_of(old), servers_of(wide), servers_of(new)) == (OLD_URLS, OLD_URLS + NEW_URLS, NEW_URLS)
    assert old.replace(",".join(OLD_URLS), ",".join(NEW_URLS)) == new
    assert old.replace(",".join(OLD_URLS), ",".join(OLD_URLS + NEW_URLS)) == wide
    assert (
        "+    - --etcd-servers=" + ",".join(NEW_URLS)
        in (scenario.folder / "apiservers/master1/manifests.diff").read_text()
    )


def test_a_member_that_stays_and_one_that_has_moved_are_listed_once(tmp_path: Path) -> None:
    old = external_etcd_scenario(tmp_path).change.apiservers["master1"].old
    moves = {m.old: m.new for m in load(tmp_path / "mapping.yaml").mapping.members[1:]}
    once = rewrite_etcd_servers(old, moves)
    assert servers_of(once.switched) == [OLD_URLS[0], *NEW_URLS[1:]] and servers_of(once.widened) == [
        *OLD_URLS,
        *NEW_URLS[1:],
    ]
    again = rewrite_etcd_servers(once.switched, moves)
    assert again.widened == again.switched == again.old


def test_another_change_in_the_manifest_fails_verification(tmp_path: Path) -> None:
    manifest = external_etcd_scenario(tmp_path).change.apiservers["master1"]
    assert verify_etcd_servers(manifest.old, manifest.switched, "x") == []
    assert verify_etcd_servers(manifest.old, manifest.switched.replace("6443", "6444"), "x")
    assert verify_etcd_servers(manifest.old.replace("--etcd-servers=", "--etcd-servers= "), manifest.switched, "x")


def test_the_change_survives_a_json_round_trip(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path)
    assert from_json(scenario.change.json).digest == scenario.change.digest
    assert json.loads(scenario.change.json)["mapping"]["apiservers"][0] == {
        "name": "master1", "address": "192.168.100.30", "ssh": [],
    }  # fmt: skip
    assert [p for p in review(scenario.folder) if p.severity != "note"] == []


def test_review_detects_an_edited_address_in_an_api_server_manifest(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path)
    file = scenario.folder / "apiservers/master2/kube-apiserver.widened.yaml"
    file.write_text(file.read_text().replace(NEW_URLS[1], "https://192.168.110.99:2379"))
    assert {"unplanned-etcd-servers", "apiserver-checksum-mismatch"} <= {p.code for p in review(scenario.folder)}


def test_the_pages_and_run_sh_include_the_apiservers(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path)
    page, run_sh = ((scenario.folder / name).read_text() for name in ("RUNBOOK.md", "run.sh"))
    for text in ("`--etcd-servers`", "`bash runbook.sh undo widen`", "(apiservers/SHA256SUMS) |"):
        assert text in page
    assert re.findall(r"^  '(\S+) apiservers \S+ - - - - (.*)'$", run_sh, re.M) == [
        ("master1", "192.168.100.30"),
        ("master2", "192.168.100.31"),
    ]
    member = (scenario.host_folder("etcd1") / "runbook.sh").read_text()
    assert "\napi_client master1 192.168.100.30\napi_client master2 192.168.100.31\n" in member
    assert "\nfirst_api_server_phases check-references\n" in (scenario.folder / "apiservers/runbook.sh").read_text()


def test_an_apiserver_may_connect_from_additional_addresses(tmp_path: Path) -> None:
    apiservers = [{"name": "master1", "address": "192.168.100.30", "calls_from": ["192.168.110.30"]}]
    scenario = external_etcd_scenario(tmp_path, masters=1, apiservers=apiservers)
    assert from_json(scenario.change.json).digest == scenario.change.digest
    runbook = (scenario.host_folder("etcd1") / "runbook.sh").read_text()
    assert "\napi_client master1 192.168.100.30 192.168.110.30\n" in runbook


def test_an_empty_list_of_apiservers_is_accepted(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, masters=0)
    assert scenario.change.cluster.mapping.apiservers == () and not (scenario.folder / "apiservers").exists()
    assert "api_client" not in (scenario.host_folder("etcd1") / "runbook.sh").read_text()
    assert [p for p in review(scenario.folder) if p.severity != "note"] == []


# --- Refused input: the changed keys, and the expected problem ---

MASTER1 = {"name": "master1", "address": "192.168.100.30"}
INVALID_KEYS: dict[str, tuple[dict[str, object], Expected]] = {
    "another method": ({"method": "bridge"}, Expected("apiservers-unsupported-method", "bridge")),
    "the name of a member": ({"apiservers": [MASTER1 | {"name": "etcd1"}]}, Expected("apiserver-is-member", "etcd1")),
    "an API server listed twice": ({"apiservers": [MASTER1, dict(MASTER1)]},
        Expected("apiserver-listed-twice", "master1")),
    "the same address": (
        {"apiservers": [MASTER1, {"name": "master2", "address": "192.168.100.30"}]},
     Expected("apiserver-duplicate-address", "192.168.100.30")
    ),
    "the address of a member": (
        {"apiservers": [MASTER1 | {"address": "192.168.110.11"}]},
     Expected("apiserver-has-member-address", "master1", "192.168.110.11", "etcd2")
    ),
    "workers": ({"workers": [{"name": "worker1"}]}, Expected("key-unused-with-apiservers", key="workers")),
    "kubeadm's objects": ({"apiservers": [], "objects": "kubeadm"}, Expected("objects-without-kubernetes", "kubeadm")),
    "no apiservers key": ({"apiservers": None}, Expected("apiservers-not-declared")),
}  # fmt: skip


def problems_with(tmp: Path, **keys: object) -> list[Problem]:
    """Return the problems from loading and validating the mapping with these keys."""
    external_etcd_scenario(tmp)
    return problems_of(tmp, **keys)


def problems_of(tmp: Path, **keys: object) -> list[Problem]:
    """Return the problems of the input that is already in this folder, with these keys in the mapping."""
    path = tmp / "mapping.yaml"
    data = yaml.safe_load(path.read_text()) | keys
    path.write_text(yaml.safe_dump({k: v for k, v in data.items() if v is not None}))
    names = [a["name"] for a in data["apiservers"] or ()]
    for name, _ in apiserver_hosts():
        if name not in names and (tmp / "facts" / name).exists():
            (tmp / "facts" / name).rename(tmp / name)
    for name in set(names) & {m.name for m in members()}:
        (tmp / "facts" / name / "manifests/kube-apiserver.yaml").write_text(
            (tmp / "master1/manifests/kube-apiserver.yaml").read_text()
        )
    try:
        return validate_cluster(load(path))
    except Refused as refused:
        return list(refused.problems)


@pytest.mark.parametrize("case", INVALID_KEYS)
def test_an_inconsistent_mapping_is_refused(case: str, tmp_path: Path) -> None:
    keys, expected = INVALID_KEYS[case]
    assert expected in problems_with(tmp_path, **keys)


@pytest.mark.parametrize("method", ["rolling", "bridge", "restore"])
def test_no_phase_waits_for_an_api_server_on_an_etcd_host(method: str, tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, masters=0, method=method, certificates="narrow")
    page = (scenario.folder / "RUNBOOK.md").read_text()
    assert "`bash runbook.sh apply narrow`" in page
    for kubernetes_only in ("wait_for_kubernetes", "require_other_api_servers_ready", "stage_kubeconfigs"):
        assert kubernetes_only not in page


NOT_DECLARED = Expected("apiservers-not-declared", hint="--etcd-servers", severity="warning")


@pytest.mark.parametrize("method", ["bridge", "restore"])
def test_other_methods_also_need_apiservers_and_accept_an_empty_list(method: str, tmp_path: Path) -> None:
    assert problems_with(tmp_path / "a", method=method, apiservers=None).count(NOT_DECLARED) == 1
    problems = problems_with(tmp_path / "b", method=method, apiservers=[])
    assert [p for p in problems if "apiserver" in str(p) or p.severity == "error"] == []


def test_apiservers_must_be_declared_if_kubeadm_did_not_write_the_manifest(tmp_path: Path) -> None:
    external_etcd_scenario(tmp_path)
    for path in (tmp_path / "facts").glob("etcd*/manifests/etcd.yaml"):
        path.write_text(path.read_text().replace("kubeadm.kubernetes.io", "example.org"))
    for keys, count in (({"apiservers": None}, 1), ({"apiservers": []}, 0)):
        assert problems_of(tmp_path, **keys).count(NOT_DECLARED) == count


MANIFEST_EDITS = {
    "another etcd": (f"{OLD_URLS[0]},", "https://192.168.100.99:2379,",
        Expected("etcd-server-not-member", "https://192.168.100.99")),
    "no flag": ("--etcd-servers=", "--etcd-server=", Expected("etcd-servers-missing", "master1")),
    "a value of the downward API": (
        "    image:",
        "    - --x=$(IP)\n    env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]\n    image:",
        Expected("value-set-by-kubelet", "master1", "$( )"),
    ),
    "a name": (OLD_URLS[0], "https://etcd1.example:2379",
               Expected("etcd-server-host-name", "etcd1.example", severity="warning")),
    "no TLS": (OLD_URLS[0], "http://192.168.100.10:2379", Expected("etcd-server-not-https", "http://192.168.100.10")),
    "overrides": (
        "    - --etcd-servers=",
        "    - --etcd-servers-overrides=/events#https://192.168.100.10:2379\n    - --etcd-servers=",
        Expected("etcd-servers-overrides", "master1"),
    ),
    "an old address outside the flag": ("    - --etcd-servers=", "    # 192.168.100.11\n    - --etcd-servers=",
     Expected("old-address-outside-etcd-servers", "192.168.100.11", severity="note")),
    "another process": ("    - kube-apiserver\n", "    - sh\n", Expected("apiserver-not-started-directly", "master1")),
}  # fmt: skip


@pytest.mark.parametrize("case", MANIFEST_EDITS)
def test_a_manifest_that_connects_to_another_etcd_is_refused(case: str, tmp_path: Path) -> None:
    before, after, expected = MANIFEST_EDITS[case]
    external_etcd_scenario(tmp_path)
    path = tmp_path / "facts/master1/manifests/kube-apiserver.yaml"
    assert before in path.read_text()
    path.write_text(path.read_text().replace(before, after))
    assert expected in validate_cluster(load(tmp_path / "mapping.yaml"))


def test_a_missing_manifest_is_reported_with_its_expected_path(tmp_path: Path) -> None:
    external_etcd_scenario(tmp_path)
    (tmp_path / "facts/master2/manifests/kube-apiserver.yaml").unlink()
    with pytest.raises(Refused) as refused:
        load(tmp_path / "mapping.yaml")
    assert refused.value.problems == (
        Expected("apiserver-manifest-missing", place="master2/manifests/kube-apiserver.yaml"),
    )


def test_mixing_stacked_and_external_apiservers_is_not_supported(tmp_path: Path) -> None:
    external_etcd_scenario(tmp_path)
    text = (tmp_path / "facts/master1/manifests/kube-apiserver.yaml").read_text()
    (tmp_path / "facts/etcd2/manifests/kube-apiserver.yaml").write_text(text)
    assert Expected("apiservers-with-stacked-etcd", "etcd2") in validate_cluster(load(tmp_path / "mapping.yaml"))
