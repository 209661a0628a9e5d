"""A host whose address has a port is read or refused, but never left out."""

import pytest

from etcd_renumber.importers.reader import read_table


@pytest.mark.parametrize("address", ["10.0.0.2:2379", "[fd00::2]:2379", "10.0.0.2:"])
def test_a_port_in_a_hosts_file_is_an_error(address: str) -> None:
    (problem,) = read_table(f"127.0.0.1 localhost\n10.0.0.1 cp1\n{address} cp2\n", "hosts").problems
    assert (problem.code, problem.place) == ("address-not-ip", "hosts:3")
    assert address in problem.fact and problem.hint


@pytest.mark.parametrize("first", ["10.0.0.1", "10.0.0.1:2379"])
def test_a_list_of_addresses_with_ports_is_a_table(first: str) -> None:
    table = read_table(f"{first} cp1\n10.0.0.2:2379 cp2\n")
    assert [(row.name, str(row.old)) for row in table.rows] == [("cp1", "10.0.0.1"), ("cp2", "10.0.0.2")]
    assert not table.problems


@pytest.mark.parametrize(
    "line", ["127.0.0.1:5000 registry", "[::1]:5000 registry", "[255.255.255.255]:67 broadcasthost"]
)
def test_a_standard_entry_with_a_port_is_skipped(line: str) -> None:
    table = read_table(f"{line}\n10.0.0.1 cp1\n")
    assert ([row.name for row in table.rows], table.problems) == (["cp1"], ())
