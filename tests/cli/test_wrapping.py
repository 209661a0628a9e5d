"""On a terminal, a problem's prose is wrapped, and what the user may paste is not."""

import pytest

from etcd_renumber.cli.terminal import wrap_message


@pytest.mark.parametrize("pasted", ["etcd-renumber rehearse out/prod", "--api-address 192.0.2.1", "`stays: true`"])
def test_a_command_is_not_split_at_any_column(pasted: str) -> None:
    for count in range(40):
        line = f"  hint: {'a ' * count}{pasted}. Then {'wait ' * 30}"
        wrapped = wrap_message(line)
        assert pasted in wrapped and wrapped.split() == line.split()
        assert max(map(len, wrapped.splitlines())) <= 80
