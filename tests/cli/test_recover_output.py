"""`recover` prints names as they are, not as Markdown."""

from pathlib import Path

from etcd_renumber.cli.recover_messages import format_impact
from harness.scenario import Host, make_scenario


def test_a_name_with_an_underscore_is_not_escaped(tmp_path: Path) -> None:
    change = make_scenario(tmp_path, [Host("cp_1", "192.168.100.10", "192.168.110.10")]).change
    assert "cp_1" in format_impact(change)
