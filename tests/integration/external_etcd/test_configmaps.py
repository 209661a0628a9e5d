"""With external etcd, the first API server host updates kubeadm-config after `switch`, and can restore it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.external_etcd import external_etcd_scenario

KUBECTL, STORE = "/usr/local/sbin/kubectl", "/root/kubeadm-config.json"
RUNBOOK = ["bash", "/root/change/runbook.sh"]
# One ConfigMap in a file, with what an API does of its own: another resourceVersion at each change, and no change of an older one.
STAND_IN = """#!/usr/bin/env bash
set -o errexit -o nounset -o pipefail
version_in() { sed -nE 's/.*"resourceVersion": "([0-9]+)".*/\\1/p' "$1"; }
case " $* " in
  *' get '*' kubeadm-config '*) cat STORE ;;
  *' api-resources '*) echo configmaps ;;
  *' get configmaps -A '*) printf 'ConfigMap kube-system/kubeadm-config\\t%s\\n' "$(tr '\\n' ' ' <STORE)" ;;
  *' get '*) ;;
  *' replace '*)
    file=${*: -1} && file=${file#--filename=} now=$(version_in STORE)
    [[ $(version_in "$file") == "$now" ]] || { echo 'Error: the object has been modified' >&2 && exit 1; }
    sed "s/\\"resourceVersion\\": \\"$now\\"/\\"resourceVersion\\": \\"$((now + 1))\\"/" "$file" >STORE
    ;;
  *) exit 1 ;;
esac
""".replace("STORE", STORE)
TEXT = """apiVersion: kubeadm.k8s.io/v1beta4
etcd:
  external:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    endpoints:
    - https://192.168.100.10:2379
    - https://192.168.100.100:2379
imageRepository: 192.168.100.10:5000
"""
NEW = TEXT.replace("https://192.168.100.10:", "https://192.168.110.10:")


def text(rig: SimulatedChange) -> str:
    """Return the ClusterConfiguration from the API."""
    found: str = json.loads(rig["master1"].read_text(STORE))["data"]["ClusterConfiguration"]
    return found


def put(rig: SimulatedChange, value: str, version: int) -> None:
    meta = {"name": "kubeadm-config", "namespace": "kube-system", "resourceVersion": str(version)}
    made = {"apiVersion": "v1", "data": {"ClusterConfiguration": value}, "kind": "ConfigMap", "metadata": meta}
    rig["master1"].write_text(STORE, json.dumps(made, indent=4) + "\n", 0o600)


@contextmanager
def switched(tmp: Path, objects: str) -> Iterator[SimulatedChange]:
    """Provide one member and two API servers, on which every step before `cluster` is done."""
    with SimulatedChange(
        external_etcd_scenario(tmp, ca_pem(), count=1, objects=objects), "3.5", wide_certificates=True
    ) as rig:
        rig["master1"].write_text(KUBECTL, STAND_IN, 0o755)
        put(rig, TEXT, 7)
        rig.run_plan(until="master1 cluster")
        yield rig


@pytest.mark.slow
def test_only_endpoints_change_and_a_killed_phase_can_be_resumed_and_undone(tmp_path: Path) -> None:
    with switched(tmp_path, "kubeadm") as rig:
        said = rig["master1"].run_or_fail([*RUNBOOK, "plan", "cluster"])
        assert ">     - https://192.168.110.10:2379" in said and "imageRepository" not in said
        assert text(rig) == TEXT
        for after in range(20):
            ran = rig.start_killed("master1", "apply", "cluster", after=after).wait(120)
            if ran.exit == 0:
                break
            assert ran.exit == 137 and text(rig) in (TEXT, NEW), ran.text
            if after % 2:
                rig.undo("master1", "cluster")
                assert text(rig) == TEXT
        assert after > 1 and text(rig) == NEW
        assert printed_commands(rig.apply("master1", "cluster")) == []
        rig.verify("master1", "cluster")
        rig.undo("master1", "switch")
        assert "[later-phase-applied]" in rig.undo("master1", "widen", expect=3).err
        rig.undo("master1", "cluster")
        assert text(rig) == TEXT and printed_commands(rig.undo("master1", "cluster")) == []
        rig.run_plan(start="master1 switch")
        assert text(rig) == NEW


def test_a_later_edit_by_somebody_else_is_kept(tmp_path: Path) -> None:
    with switched(tmp_path, "kubeadm") as rig:
        assert "[wrong-host]" in rig.apply("master2", "cluster", expect=3).err
        rig.apply("master1", "cluster")
        put(rig, NEW + "clusterName: other\n", 99)
        rig.undo("master1", "cluster")
        assert text(rig) == TEXT + "clusterName: other\n"


@pytest.mark.parametrize("kubectl", [True, False], ids=["with kubectl", "without"])
def test_without_the_phase_the_configmap_is_listed_as_a_reference(kubectl: bool, tmp_path: Path) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem(), count=1), "3.5", wide_certificates=True) as rig:
        if kubectl:
            rig["master1"].write_text(KUBECTL, STAND_IN, 0o755)
            put(rig, TEXT, 7)
        # The rig waits only for API servers on members. One that is not ready is reported as NOT CHECKED too.
        rig["master1"].wait_for(lambda: rig.runbook("master1", "verify", "check-references").exit == 0, 120, "the API")
        said = rig.apply("master1", "preflight").text
        assert ("configmap kube-system/kubeadm-config: 192.168.100.10" in said.lower()) == kubectl
        assert ("NOT CHECKED" in said) != kubectl


def test_preflight_requires_admin_credentials_to_update_the_configmap(tmp_path: Path) -> None:
    with SimulatedChange(
        external_etcd_scenario(tmp_path, ca_pem(), count=1, objects="kubeadm"), "3.5", wide_certificates=True
    ) as rig:
        rig["master1"].write_text(KUBECTL, "#!/usr/bin/env bash\nexit 1\n", 0o755)
        assert "[kubectl-failed]" in rig.apply("master1", "preflight", expect=3).err
        rig.apply("master2", "preflight")
