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

KUBECTL, CONFIGMAP_FILE = "/usr/local/sbin/kubectl", "/root/kubeadm-config.json"
RUNBOOK = ["bash", "/root/change/runbook.sh"]
# Keeps one ConfigMap in a file. Like the API server, it increments resourceVersion at each update, and rejects an
# update that is based on an older version.
FAKE_KUBECTL = """#!/usr/bin/env bash
set -o errexit -o nounset -o pipefail
version_in() { sed -nE 's/.*"resourceVersion": "([0-9]+)".*/\\1/p' "$1"; }
case " $* " in
  *' get '*' kubeadm-config '*) cat STORE ;;
  *' api-resources '*) echo configmaps v1 true ConfigMap ;;
  *' --raw=/api/v1/configmaps?'*) printf '%s\\n' '{' '"items": [' "$(<STORE)" ']' '}' ;;
  *' get '*) ;;
  *' replace '*)
    file=${*: -1} && file=${file#--filename=} now=$(version_in STORE)
    [[ $(version_in "$file") == "$now" ]] || { echo 'Error: the object has been modified' >&2 && exit 1; }
    sed "s/\\"resourceVersion\\": \\"$now\\"/\\"resourceVersion\\": \\"$((now + 1))\\"/" "$file" >STORE
    ;;
  *) exit 1 ;;
esac
""".replace("STORE", CONFIGMAP_FILE)
OLD_CONFIG = """apiVersion: kubeadm.k8s.io/v1beta4
etcd:
  external:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    endpoints:
    - https://192.168.100.10:2379
    - https://192.168.100.100:2379
imageRepository: 192.168.100.10:5000
"""
NEW_CONFIG = OLD_CONFIG.replace("https://192.168.100.10:", "https://192.168.110.10:")


def read_cluster_config(simulation: SimulatedChange) -> str:
    """Return the ClusterConfiguration from the API."""
    config: str = json.loads(simulation["master1"].read_text(CONFIGMAP_FILE))["data"]["ClusterConfiguration"]
    return config


def write_cluster_config(simulation: SimulatedChange, config: str, resource_version: int) -> None:
    metadata = {"name": "kubeadm-config", "namespace": "kube-system", "resourceVersion": str(resource_version)}
    configmap = {
        "apiVersion": "v1",
        "data": {"ClusterConfiguration": config},
        "kind": "ConfigMap",
        "metadata": metadata,
    }
    simulation["master1"].write_text(CONFIGMAP_FILE, json.dumps(configmap, indent=4) + "\n", 0o600)


@contextmanager
def simulate_until_cluster_phase(directory: Path, objects: str) -> Iterator[SimulatedChange]:
    """Provide one member and two API servers, on which every step before `cluster` is done."""
    scenario = external_etcd_scenario(directory, ca_pem(), count=1, objects=objects)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation["master1"].write_text(KUBECTL, FAKE_KUBECTL, 0o755)
        write_cluster_config(simulation, OLD_CONFIG, 7)
        simulation.run_plan(until="master1 cluster")
        yield simulation


@pytest.mark.slow
def test_only_endpoints_change_and_a_killed_phase_can_be_resumed_and_undone(tmp_path: Path) -> None:
    with simulate_until_cluster_phase(tmp_path, "kubeadm") as simulation:
        output = simulation["master1"].run_or_fail([*RUNBOOK, "plan", "cluster"])
        assert ">     - https://192.168.110.10:2379" in output and "imageRepository" not in output
        assert read_cluster_config(simulation) == OLD_CONFIG
        for kill_point in range(20):
            result = simulation.start_killed("master1", "apply", "cluster", after=kill_point).wait(120)
            if result.exit == 0:
                break
            assert result.exit == 137 and read_cluster_config(simulation) in (OLD_CONFIG, NEW_CONFIG), result.text
            if kill_point % 2:
                simulation.undo("master1", "cluster")
                assert read_cluster_config(simulation) == OLD_CONFIG
        assert kill_point > 1 and read_cluster_config(simulation) == NEW_CONFIG
        assert printed_commands(simulation.apply("master1", "cluster")) == []
        simulation.verify("master1", "cluster")
        simulation.undo("master1", "switch")
        assert "[later-phase-applied]" in simulation.undo("master1", "widen", expect=3).err
        simulation.undo("master1", "cluster")
        assert read_cluster_config(simulation) == OLD_CONFIG
        assert printed_commands(simulation.undo("master1", "cluster")) == []
        simulation.run_plan(start="master1 switch")
        assert read_cluster_config(simulation) == NEW_CONFIG


def test_a_later_edit_by_somebody_else_is_kept(tmp_path: Path) -> None:
    with simulate_until_cluster_phase(tmp_path, "kubeadm") as simulation:
        assert "[wrong-host]" in simulation.apply("master2", "cluster", expect=3).err
        simulation.apply("master1", "cluster")
        write_cluster_config(simulation, NEW_CONFIG + "clusterName: other\n", 99)
        simulation.undo("master1", "cluster")
        assert read_cluster_config(simulation) == OLD_CONFIG + "clusterName: other\n"


@pytest.mark.parametrize("has_kubectl", [True, False], ids=["with kubectl", "without kubectl"])
def test_without_the_phase_the_configmap_is_listed_as_a_reference(has_kubectl: bool, tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), count=1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        if has_kubectl:
            simulation["master1"].write_text(KUBECTL, FAKE_KUBECTL, 0o755)
            write_cluster_config(simulation, OLD_CONFIG, 7)
        # The simulation waits only for API servers on members. An API server that is not ready also causes NOT CHECKED.
        simulation["master1"].wait_for(
            lambda: simulation.runbook("master1", "verify", "check-references").exit == 0, 120, "the API is ready"
        )
        output = simulation.apply("master1", "preflight").text
        assert ("configmap kube-system/kubeadm-config: 192.168.100.10" in output.lower()) == has_kubectl
        assert ("NOT CHECKED" in output) != has_kubectl


def test_preflight_requires_admin_credentials_to_update_the_configmap(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), count=1, objects="kubeadm")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation["master1"].write_text(KUBECTL, "#!/usr/bin/env bash\nexit 1\n", 0o755)
        assert "[kubectl-failed]" in simulation.apply("master1", "preflight", expect=3).err
        simulation.apply("master2", "preflight")
