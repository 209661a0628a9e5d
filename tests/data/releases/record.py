"""Records what this release writes, as test data for later releases. See README.md in this folder."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness import lab_move, lab_recovery
from harness.scenario import Host, Scenario, hosts, make_scenario, render_scenario
from harness.simulated_change import ca_pem
from tests.support.cluster_facts import write_cluster
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.external_etcd import external_etcd_scenario
from tests.support.fake_evidence import FakeEvidence
from tests.support.ssh import OUT, changing_addresses, jump_host

MEMBERS = hosts(3)


def main(directory: Path) -> None:
    """Write one folder for each case below `directory`."""
    record_plans(directory)
    record_members_only_change(directory)
    record_move(directory / "moved")
    record_recovery(directory)


def record_members_only_change(directory: Path) -> None:
    """Rehearse, sign, run, bundle and export the change of one member."""
    scenario = make_scenario(directory / "finished", hosts(1), ca_pem(), "3.5")
    run_tool("rehearse", scenario.folder, "--writers", "1")
    with tempfile.TemporaryDirectory() as keys:
        sign(scenario.folder, Path(keys), directory / "allowed_signers")
        run_over_ssh(scenario, Path(keys) / "hosts")
    run_tool("report", scenario.folder)
    checksum = run_tool("bundle", scenario.folder).split()[0]
    scenario.folder.with_suffix(".tar.gz").unlink()
    (directory / "bundle.sha256").write_text(f"{checksum}\n")
    run_tool("export", "ansible", scenario.folder, "-o", directory / "fleet")


def record_plans(directory: Path) -> None:
    """Render each method and the main topologies. The evidence of the three methods is simulated."""
    for method in ("rolling", "bridge", "restore"):
        FakeEvidence(make_scenario(directory / method, MEMBERS, method=method))
    make_scenario(
        directory / "options",
        [*MEMBERS[:2], Host("master3", MEMBERS[2].old, MEMBERS[2].old)],
        workers=[{"name": "worker1"}, {"name": "worker2", "calls": "master2"}],
        objects="kubeadm",
        certificates="narrow",
        hosts_file=True,
    )
    make_scenario(directory / "ipv6", hosts(3, "fd00:100::{}", "fd00:110::{}"), addresses="replace")
    external_etcd_scenario(directory / "external")
    facts = {host.name: service_facts(SERVICE_LAYOUTS["Kubespray"], host, MEMBERS) for host in MEMBERS}
    render_scenario(directory / "service", MEMBERS, facts)
    mapping = write_cluster(directory / "whole-cluster", cluster="test")
    run_tool("render", mapping, "-o", mapping.parent / "out")


def record_move(directory: Path) -> None:
    """Move a whole lab cluster. One manifest has a made-up password, so that the change folder has masked/."""
    with running_cluster(lab_move.SINGLE, print) as cluster, tempfile.TemporaryDirectory() as scratch:
        manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
        cluster["master1"].run_or_fail(["sed", "-i", "$a # proxy_password: made-up", manifest])
        move = lab_move.collect(cluster, Path(scratch))
        move.run_sh("apply")
        move.report()
        shutil.copytree(Path(scratch) / "prod", directory)
        shutil.copytree(Path(scratch) / "out", directory / "out")


def record_recovery(directory: Path) -> None:
    """Recover a lab cluster. Keep a copy of the recovery and of the nodes' facts halfway, and another at the end."""
    with running_cluster(lab_move.SINGLE, print) as cluster, tempfile.TemporaryDirectory() as scratch:
        nodes = lab_recovery.running_nodes(cluster)
        lab_recovery.boot_in_new_subnet(cluster)
        lab_recovery.recover(cluster, Path(scratch), nodes, "--render-only")
        (folder,) = lab_recovery.change_folders(Path(scratch))
        recovery = folder.parents[1]

        move = lab_move.Move(cluster, folder)
        move.run_sh("apply", "--known-hosts", recovery / "known_hosts", "--to", move.steps_of("repair")[-1].line)
        shutil.copytree(recovery, directory / "interrupted" / recovery.name)
        record_facts(cluster, directory / "interrupted")

        lab_recovery.recover(cluster, Path(scratch), nodes)
        move.report()
        shutil.copytree(recovery, directory / "recovered" / recovery.name)
        record_facts(cluster, directory / "recovered")


def record_facts(cluster: LabCluster, directory: Path) -> None:
    """Write the present facts of every node to facts/ in `directory`."""
    script = run_tool("collect", "--script")
    for node in lab_recovery.running_nodes(cluster):
        machine = cluster[node.name]
        machine.write_text("/root/collect.sh", script)
        machine.run_or_fail(["bash", "-c", "bash /root/collect.sh >/root/facts.tar"], timeout=180)
        facts = directory / "facts" / node.name
        facts.mkdir(parents=True)
        subprocess.run(["tar", "-C", facts, "-xf", machine.path("/root/facts.tar")], check=True)


def sign(folder: Path, keys: Path, allowed_signers: Path) -> None:
    """Sign the folder with a new key, and write its public key to `allowed_signers`."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ann", "-f", keys / "ann"], check=True)
    run_tool("sign", folder, "--key", keys / "ann")
    allowed_signers.write_text(f"ann {(keys / 'ann.pub').read_text()}")


def run_over_ssh(scenario: Scenario, keys: Path) -> None:
    """Make the change on real etcd with run.sh, and keep its evidence."""
    with jump_host(scenario, "3.5", keys) as jump:
        running = jump.start("apply", "--yes", "--wait", "180")
        with changing_addresses(jump.simulation, running):
            result = running.wait(600)
        assert result.exit == 0, result.text
        shutil.copytree(jump.host.path(f"{OUT}/evidence"), scenario.folder / "evidence")


def run_tool(*arguments: object) -> str:
    """Run etcd-renumber, and return its standard output."""
    command = [sys.executable, "-m", "etcd_renumber", *map(str, arguments)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


if __name__ == "__main__":
    main(Path(sys.argv[1]))
