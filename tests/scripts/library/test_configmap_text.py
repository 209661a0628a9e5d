"""How the phase `cluster` rewrites the text of a ConfigMap. The tests need no API server."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from etcd_renumber.manifests.kept_values import KEPT_FLAGS
from harness.scenario import hosts, make_scenario
from tests.support.lib_call import call

REWRITE = r"""
kubectl() { cat "$STATE/../object.json"; }
read_configmaps kube-public/cluster-info
pairs=$(printf '%s %s\n' 10.0.0.1 10.9.0.1 10.0.0.2 10.9.0.2 fd00:a::1 fd00:b::1)
renumbered_configmap "$pairs" <<<"${configmap_text[kube-public/cluster-info]}" | join_json_strings
"""
CASES = {
    "an address in a URL": ("a: https://10.0.0.1:6443/x\n", "a: https://10.9.0.1:6443/x\n"),
    "several in one line": ("a: 10.0.0.1,10.0.0.2 10.0.0.1", "a: 10.9.0.1,10.9.0.2 10.9.0.1"),
    "quotes of both kinds": ("a: \"10.0.0.1\"\nb: '10.0.0.2'\n", "a: \"10.9.0.1\"\nb: '10.9.0.2'\n"),
    "longer numbers": ("a: 10.0.0.10 110.0.0.1 10.0.0.1.5\n", ""),
    "host names": ("a: ip-10.0.0.1 10.0.0.1.nip.io 10.0.0.1-x\n", ""),
    "paths": ('dataDir: /data/10.0.0.1/etcd\n  hostPath: "/data/10.0.0.1"\n', ""),
    "special characters": (
        "a: 'é & <x> $(id) `id` \\\\n * ? 10.0.0.1'\r\n\n\n",
        "a: 'é & <x> $(id) `id` \\\\n * ? 10.9.0.1'\r\n\n\n",
    ),
    "an issuer and a registry": (
        "    service-account-issuer: https://10.0.0.1:6443\nimageRepository: 10.0.0.1:5000\na: 10.0.0.1\n",
        "    service-account-issuer: https://10.0.0.1:6443\nimageRepository: 10.0.0.1:5000\na: 10.9.0.1\n",
    ),
    "an issuer of v1beta4": (
        '  - name: service-account-issuer\n    value: "https://10.0.0.1"\n  - name: x\n    value: https://10.0.0.1\n',
        '  - name: service-account-issuer\n    value: "https://10.0.0.1"\n  - name: x\n    value: https://10.9.0.1\n',
    ),
    "IPv6": ("a: https://[fd00:a::1]:6443\nb: fd00:a::1\n", "a: https://[fd00:b::1]:6443\nb: fd00:b::1\n"),
    "longer IPv6 addresses": ("a: fd00:a::1:2 1:fd00:a::1 fd00:a::10 fd00:a::1%eth0\n", ""),
}


@pytest.mark.parametrize("case", CASES)
def test_only_whole_addresses_are_replaced(tmp_path: Path, case: str) -> None:
    text, expected = CASES[case]
    before = {"data": {"k": text}, "metadata": {"labels": {"mine": "10.0.0.1"}}}
    configmap_json = json.dumps(
        before, indent=4, ensure_ascii=False
    )  # as kubectl prints it: Go's encoder escapes these three
    configmap_json = configmap_json.replace("&", "\\u0026").replace("<", "\\u003c").replace(">", "\\u003e")
    (tmp_path / "object.json").write_text(configmap_json)
    result = call(tmp_path, REWRITE)
    assert (result.returncode, result.stderr) == (0, "")
    assert json.loads(result.stdout) == before | {"data": {"k": expected or text}}


def test_flags_that_are_kept_in_manifests_are_kept_in_configmaps(tmp_path: Path) -> None:
    flags = "".join(f"  {flag}: 10.0.0.1\n" for flag in KEPT_FLAGS)
    (tmp_path / "object.json").write_text(json.dumps({"data": {"k": flags}}, indent=4))
    assert json.loads(call(tmp_path, REWRITE).stdout) == {"data": {"k": flags}}


@pytest.mark.parametrize(
    ("keys", "steps"),
    [
        ({}, "move cluster remove release cluster finish"),
        ({"addresses": "replace"}, "leave replace move cluster release cluster finish"),
    ],
    ids=["both addresses", "one at a time"],
)
def test_cluster_runs_after_the_first_move_and_before_the_first_finish(
    tmp_path: Path, keys: dict[str, str], steps: str
) -> None:
    order = make_scenario(tmp_path, hosts(3), objects="kubeadm", **keys).change.order
    assert " ".join(line.phase or line.action for line in order if line.host == "master1" and not line.manual).endswith(
        steps
    )
    assert [line.host for line in order if line.phase == "cluster"] == ["master1"] * 2
