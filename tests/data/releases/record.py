"""Records what a release writes, as test data for later releases. See README.md in this folder.

This script runs in a checkout of that release, and imports the release's own code and test modules.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from tests.external import external
from tests.paper import Paper
from tests.rig import ca_pem
from tests.scenario import Host, Scenario, hosts, manifests, rendered, scenario
from tests.ssh import OUT, jump, people
from tests.unit_shapes import SHAPES, facts

from etcd_renumber import __version__

THREE = hosts(3)


def main(top: Path) -> None:
    """Write one folder for each case below `top`, with mapping.yaml, facts/ and the change folder out/test/."""
    record_plans(top)
    made = scenario(top / "finished", hosts(1), ca_pem(), "3.5")
    command("rehearse", made.folder, "--writers", "1")
    with tempfile.TemporaryDirectory() as keys:
        sign(made.folder, Path(keys), top / "allowed_signers")
        run_over_ssh(made, Path(keys) / "hosts")
    command("report", made.folder)
    checksum = command("bundle", made.folder).split()[0]
    made.folder.with_suffix(".tar.gz").unlink()
    (top / "bundle.sha256").write_text(f"{checksum}\n")
    if __version__ != "0.2.0":
        command("export", "ansible", made.folder, "-o", top / "fleet")


def record_plans(top: Path) -> None:
    """Render each method and the main topologies. The evidence of the three methods is simulated."""
    for method in ("rolling", "bridge", "restore"):
        made = scenario(top / method, THREE, method=method)
        # In release 0.2.0, the host "-" stands for the one that the operator chooses.
        order = tuple(replace(step, host="master1") if step.host == "-" else step for step in made.change.order)
        Paper(replace(made, change=replace(made.change, order=order)))
    workers = [{"name": "worker1"}, {"name": "worker2", "calls": "master2"}]
    stays = [*THREE[:2], Host("master3", THREE[2].old, THREE[2].old)]
    scenario(top / "options", stays, workers=workers, objects="kubeadm", certificates="narrow", hosts_file=True)
    scenario(top / "ipv6", hosts(3, "fd00:100::{}", "fd00:110::{}"), addresses="replace")
    external(top / "external")
    rendered(top / "service", THREE, {host.name: facts(SHAPES["Kubespray"], host, THREE) for host in THREE})
    if __version__ == "0.2.0":
        # Release 0.3.0 refused these inputs.
        files = {host.name: manifests(host, THREE, ("--wal-dir=/var/lib/etcd/wal",)) for host in THREE}
        files["master1"] |= {"README.md": "# Static pods\n\nAsk before you edit them.\n", "empty.yaml": ""}
        rendered(top / "unusual", THREE, files, method="restore")


def sign(folder: Path, keys: Path, allowed_signers: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ann", "-f", keys / "ann"], check=True)
    command("sign", folder, "--key", keys / "ann")
    allowed_signers.write_text(f"ann {(keys / 'ann.pub').read_text()}")


def run_over_ssh(made: Scenario, keys: Path) -> None:
    """Make the change on real etcd with run.sh, and keep its evidence."""
    with jump(made, "3.5", keys) as lab:
        running = lab.start("apply", "--yes", "--wait", "180")
        with people(lab.rig, running):
            ran = running.wait(600)
        assert ran.exit == 0, ran.text
        shutil.copytree(lab.host.path(f"{OUT}/evidence"), made.folder / "evidence")


def command(*words: object) -> str:
    program = [sys.executable, "-m", "etcd_renumber", *map(str, words)]
    return subprocess.run(program, stdout=subprocess.PIPE, text=True, check=True).stdout


if __name__ == "__main__":
    main(Path(sys.argv[1]))
