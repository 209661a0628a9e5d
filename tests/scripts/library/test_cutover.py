"""The check of a node whose operator configures the next boot."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call


@pytest.mark.parametrize(
    ("configured", "confirmed", "status"),
    [("$NEW", "no", 0), ("$OLD $NEW", "yes", 3), ("dhcp", "no", 3), ("dhcp", "yes", 0)],
)
def test_only_an_unknown_address_can_be_confirmed(tmp_path: Path, configured: str, confirmed: str, status: int) -> None:
    code = f"""
        confirmed={confirmed}
        network_files_with() {{ if contains_word "$1" {configured}; then echo /etc/netplan/a.yaml; fi; }}
        require_address_at_next_boot "$OLD" "$NEW"
    """
    assert call(tmp_path, code).returncode == status
