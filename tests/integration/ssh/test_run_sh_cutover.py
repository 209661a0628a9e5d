"""run.sh in a cut-over: the shutdown, nodes that are on their way, and the order of a rollback. The runbooks are fakes."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.fake_cluster_move import NODES, fake_cluster_move, logging_transport
from tests.support.fake_runbooks import FakeRunbooks, error_code
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def swap_addresses(cluster: FakeRunbooks, before: str, after: str) -> None:
    for name in NODES:
        cluster.lab[name].remove_address(f"{getattr(cluster.addresses(name), before)}/24")
        cluster.lab[name].add_address(f"{getattr(cluster.addresses(name), after)}/24")


def test_no_node_is_shut_down_before_all_have_the_configuration_for_their_next_boot(tmp_path: Path) -> None:
    with fake_cluster_move(tmp_path, addresses="replace") as cluster:
        assert error_code(cluster.apply_only("master1", "replace", expect=3)) == "phase-not-completed"
        assert error_code(cluster.run("apply", "--yes", "--wait", "1", expect=3)) == "address-not-changed"
        assert [cluster.calls(name)[-1] for name in NODES] == ["apply next-boot"] * len(NODES)

        swap_addresses(cluster, "old", "new")
        env = logging_transport(tmp_path)
        (tmp_path / "blocked").write_text(f"{cluster.addresses('worker3').new}\n")
        running = cluster.start("apply", "--yes", "--to", str(cluster.step("master1", "repair")), env=env)
        log = tmp_path / "transport.log"
        wait_for(lambda: log.exists() and log.read_text().count("describe_host worker3") > 2, "a second attempt")
        (tmp_path / "blocked").write_text("")
        assert running.wait(60).exit == 0

        # The nodes are in two batches, and --to leaves next-boot out.
        last = str(cluster.step("master1", "replace"))
        assert error_code(cluster.run("undo", "--yes", "--wait", "1", "--to", last, expect=3)) == "address-not-changed"
        assert [cluster.calls(name)[-1] for name in NODES] == ["undo next-boot"] * len(NODES)

        swap_addresses(cluster, "new", "old")
        cluster.run("undo", "--yes")
        assert cluster.calls("master1")[-4:] == ["undo next-boot", "undo check-ready", "undo prepare", "undo preflight"]
