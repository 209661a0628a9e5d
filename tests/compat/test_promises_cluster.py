"""`collect --to` and `recover` keep the behaviour of release 0.4.0, and `recover` continues that release's recoveries.

A fake ssh answers with the facts that 0.4.0 collected from a lab cluster. The recorded run.sh really runs.
"""

from __future__ import annotations

import json
import re
import shutil
from base64 import b64encode
from pathlib import Path
from typing import Any

import pytest
import typer.main
import yaml

from etcd_renumber.cli.main import app
from etcd_renumber.model.checksums import fingerprint
from tests.support.release_archives import change_folder, run_command, unpack

HOST_PARTS = {"master1": 10, "worker1": 51, "worker2": 52}
OLD_SUBNET, NEW_SUBNET = "192.168.100", "192.168.110"
COLLECT = (
    "collect",
    "prod",
    f"--host=admin@{OLD_SUBNET}.10",
    f"--to={NEW_SUBNET}.0/24",
    f"--gateway={NEW_SUBNET}.1",
    "--change=CHG-1042",
)
RECOVER = ("recover", *(f"--host=admin@{NEW_SUBNET}.{part}" for part in HOST_PARTS.values()))


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The directory of fake_ssh.sh, without any host. It is also the working directory and the home directory."""
    shutil.copy(Path(__file__).parent / "fake_ssh.sh", tmp_path)
    (tmp_path / "status").write_text("0")
    monkeypatch.setenv("ETCD_RENUMBER_SSH", f"bash {tmp_path}/fake_ssh.sh {tmp_path}")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SUDO_USER", raising=False)
    # If this machine is a Kubernetes node, `recover` must not include it.
    monkeypatch.setattr("etcd_renumber.cli.recover.KUBELET_CONF", str(tmp_path / "kubelet.conf"))
    monkeypatch.chdir(tmp_path)
    return tmp_path


def serve_facts(facts: Path, directory: Path, subnet: str = NEW_SUBNET) -> None:
    """Make each node's facts available under its ssh target."""
    for name, part in HOST_PARTS.items():
        shutil.copytree(facts / name, directory / f"admin@{subnet}.{part}")
        # The hosts run the present collect.sh, whose search finds no reference in this cluster.
        with (directory / f"admin@{subnet}.{part}/host.txt").open("a") as file:
            file.write("searched\tfiles\nsearched\tobjects\n")


def read_mapping(folder: Path) -> dict[str, Any]:
    return dict(yaml.safe_load((folder / "mapping.yaml").read_text(encoding="utf-8")))


def test_collect_writes_the_mapping_that_the_release_wrote(site: Path) -> None:
    released = unpack("0.4.0", "moved", site)
    serve_facts(released / "facts", site / "facts", OLD_SUBNET)
    run_command(0, *COLLECT)
    # `all` does everything that `kubeadm` does.
    expected = read_mapping(released) | {"objects": "all"}
    assert expected.items() <= read_mapping(site / "prod").items()
    assert (site / "prod/facts/worker1/host.txt").is_file()


@pytest.mark.parametrize(("unreachable", "has_mapping"), [("worker2", True), ("master1", False)])
def test_collect_exits_with_1_if_a_node_is_not_reached(unreachable: str, has_mapping: bool, site: Path) -> None:
    serve_facts(unpack("0.4.0", "moved/facts", site), site / "facts", OLD_SUBNET)
    shutil.rmtree(site / f"facts/admin@{OLD_SUBNET}.{HOST_PARTS[unreachable]}")
    run_command(1, *COLLECT)
    assert (site / "prod/mapping.yaml").exists() == has_mapping


def test_collect_exits_with_2_and_writes_nothing_if_the_subnet_is_too_small(site: Path) -> None:
    serve_facts(unpack("0.4.0", "moved/facts", site), site / "facts", OLD_SUBNET)
    run_command(2, *(word.replace("/24", "/28") for word in COLLECT))
    assert not (site / "prod").exists()


def test_the_options_of_recover_can_be_repeated() -> None:
    group: Any = typer.main.get_command(app)
    repeatable = {name for option in group.commands["recover"].params if option.multiple for name in option.opts}
    assert {"--host", "--address", "--without"} <= repeatable


@pytest.mark.parametrize(("options", "status"), [(["--render-only"], 0), ([], 1)])
def test_recover_writes_its_folder_and_runs_nothing_without_consent(
    options: list[str], status: int, site: Path
) -> None:
    released = change_folder("0.4.0", "interrupted", site).parents[1]
    serve_facts(released / "facts", site / "facts")
    run_command(status, *RECOVER, *options)
    (written,) = site.glob("recovery-*")
    assert re.fullmatch(r"recovery-\d{8}-\d{6}", written.name)
    assert (read_mapping(released) | {"change": written.name}).items() <= read_mapping(written).items()
    assert all((written / name).is_file() for name in ("facts/worker1/host.txt", "known_hosts", "out/master1/run.sh"))
    assert not (site / "phases").exists()


def test_recover_exits_with_2_if_it_cannot_repair(site: Path) -> None:
    assert "ssh-failed" in run_command(2, *RECOVER, "--yes").codes
    assert list(site.glob("recovery-*")) == []


def test_a_finished_recovery_is_not_run_again(site: Path) -> None:
    directory = unpack("0.4.0", "recovered", site)
    serve_facts(directory / "facts", site / "facts")
    run_command(0, *RECOVER, "--yes", "-o", directory)
    assert len(list(directory.glob("recovery-*"))) == 1 and not (site / "phases").exists()


def write_kubeconfig(site: Path) -> Path:
    """Write ~/.kube/config with the old address. The facts lack Kubernetes' CA, so that of etcd takes its place."""
    (ca,) = site.glob("facts/*/pki/etcd/ca.crt")
    for path in site.glob("*/admin@*/host.txt"):
        path.write_text(re.sub(r"(?m)^cluster-ca\t.*", f"cluster-ca\t{fingerprint(ca.read_text())}", path.read_text()))
    cluster = {
        "server": f"https://{OLD_SUBNET}.10:6443",
        "certificate-authority-data": b64encode(ca.read_bytes()).decode(),
    }
    kubeconfig = site / ".kube/config"
    kubeconfig.parent.mkdir()
    kubeconfig.write_text(yaml.safe_dump({"clusters": [{"name": "prod", "cluster": cluster}]}))
    return kubeconfig


def test_an_unfinished_recovery_is_continued_with_its_own_folder(site: Path) -> None:
    folder = change_folder("0.4.0", "interrupted", site)
    directory = folder.parents[2]
    serve_facts(directory / "facts", site / "facts")
    serve_facts(unpack("0.4.0", "recovered/facts", site), site / "repaired")
    kubeconfig = write_kubeconfig(site)
    checksums = (folder / "SHA256SUMS").read_text()

    run_command(1, *RECOVER, "-o", directory)
    assert not (site / "phases").exists()

    (site / "status").write_text("5")
    assert "recovery-failed" in run_command(1, *RECOVER, "--yes", "-o", directory).codes

    (site / "status").write_text("0")
    run_command(0, *RECOVER, "--yes", "-o", directory)
    order = json.loads((folder / "change.json").read_text(encoding="utf-8"))["order"]
    assert set((site / "phases").read_text().splitlines()) == {f"{step['host']} {step['phase']}" for step in order}
    assert list(directory.glob("recovery-*/out/*")) == [folder]
    assert (folder / "SHA256SUMS").read_text() == checksums
    assert NEW_SUBNET in kubeconfig.read_text()
    assert OLD_SUBNET in kubeconfig.with_name(f"config.before-{folder.parents[1].name}").read_text()


def test_a_failed_recovery_exits_with_1_and_offers_one_way_to_continue(
    site: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    serve_facts(change_folder("0.4.0", "interrupted", site).parents[1] / "facts", site / "facts")
    (site / "status").write_text("5")
    (site / "preflight.out").write_text("runbook.sh: no disk [no-space]\n")
    assert "recovery-failed" in run_command(1, *RECOVER, "--yes").codes
    output_of_run_sh = "".join(capfd.readouterr())
    assert output_of_run_sh.count("[no-space]") == 1 and not re.search("run.sh (apply|undo)", output_of_run_sh)
