"""Reading the files of an etcd that runs as a systemd service, and refusing those that cannot be read."""

from __future__ import annotations

import pytest

from etcd_renumber.manifests.systemd_service import etcd_of_unit, process_of_unit, unit_of
from tests.support.etcd_services import MASTERS, SERVICE_LAYOUTS, service_facts
from tests.support.problem_matcher import Expected


def service_files(installer: str) -> dict[str, str]:
    """Return the files of master1's etcd service."""
    return {
        n: t
        for n, t in service_facts(SERVICE_LAYOUTS[installer], MASTERS[0], MASTERS).items()
        if n.endswith((".env", ".service"))
    }


@pytest.mark.parametrize("name", SERVICE_LAYOUTS)
def test_the_member_is_read_from_flags_or_variables(name: str) -> None:
    layout = SERVICE_LAYOUTS[name]
    etcd, problems = etcd_of_unit(service_files(name), "facts/master1")
    assert problems == [] and etcd and etcd.unit
    assert (etcd.name, etcd.peer_port, etcd.client_port) == ("master1", 2380, 2379)
    assert etcd.data_dir == {"Debian": "/var/lib/etcd/master1"}.get(name, "/var/lib/etcd")
    assert etcd.trusted_ca_file == layout.ca
    assert etcd.unit.name == "etcd.service"
    assert dict(etcd.unit.paths) == layout.paths
    assert next(iter(etcd.unit.paths)) == layout.address_file


def test_the_process_is_identified_by_its_arguments_and_sorted_variables() -> None:
    argv = process_of_unit(service_files("kubeasz")).argv
    assert argv[0] == "--name=master1" and argv[-1] == "--auto-compaction-retention=12"
    argv = process_of_unit(service_files("Debian")).argv
    assert argv[0] == "ETCD_ADVERTISE_CLIENT_URLS=https://192.168.100.10:2379" and list(argv) == sorted(argv)
    assert "ETCD_DATA_DIR=/var/lib/etcd/master1" in argv and "ETCD_NAME=master1" in argv
    assert not [word for word in process_of_unit(service_files("Kubespray")).argv if word.startswith("ETCDCTL")]


def test_a_lone_environment_file_is_read_as_the_kubespray_layout() -> None:
    unit, problems = unit_of({"etcd.env": service_files("Kubespray")["etcd.env"]}, "f")
    assert problems == [] and unit
    assert (unit.name, unit.program, dict(unit.paths)) == ("etcd.service", "", {"etcd.env": "/etc/etcd.env"})


def test_arguments_in_a_variable_are_split_into_words() -> None:
    files = service_files("Debian")
    files["etcd.env"] += "DAEMON_ARGS=--quota-backend-bytes=8589934592 --metrics=basic\n"
    unit, problems = unit_of(files, "f")
    assert problems == [] and unit and unit.arguments == ("--quota-backend-bytes=8589934592", "--metrics=basic")


CASES = {
    "a shell": (
        "kubeasz",
        "etcd.service",
        "=/opt/kube/bin/etcd",
        "=/bin/sh -c /opt/kube/bin/etcd",
        Expected("etcd-started-by-wrapper", "/bin/sh"),
    ),
    "a value with a backslash": (
        "Kubespray",
        "etcd.env",
        "=k8s_etcd",
        "=k8s\\_etcd",
        Expected("env-value-unparsable", key="ETCD_INITIAL_CLUSTER_TOKEN"),
    ),
    "an unclosed quote": (
        "Debian",
        "etcd.env",
        '"etcd-cluster"',
        '"etcd-cluster',
        Expected("env-value-unparsable", '"etcd-cluster'),
    ),
    "a name that systemd sets on the host": (
        "Debian",
        "etcd.env",
        "ETCD_NAME=",
        "ETCD_NO=",
        Expected("unit-host-specifier", "ETCD_NAME=%H"),
    ),
    "a flag that is missing": (
        "Kubespray",
        "etcd.env",
        "ETCD_DATA_DIR",
        "DATA_DIR",
        Expected("etcd-flag-missing", "ETCD_DATA_DIR", "--data-dir"),
    ),
    "a relative path": (
        "Kubespray",
        "etcd.env",
        "DIR=/var/lib",
        "DIR=lib",
        Expected("unit-relative-path", "ETCD_DATA_DIR", "lib/etcd"),
    ),
    "two environment files": (
        "Kubespray",
        "etcd.service",
        "EnvironmentFile=",
        "EnvironmentFile=/etc/default/etcd\nEnvironmentFile=",
        Expected("unit-several-env-files", " 2 "),
    ),
    "no environment file in the unit": (
        "Kubespray",
        "etcd.service",
        "EnvironmentFile=/etc/etcd.env\n",
        "",
        Expected("unit-env-file-unused"),
    ),
    "two commands": (
        "kubeasz",
        "etcd.service",
        "Restart=",
        "ExecStart=/usr/bin/etcd\nRestart=",
        Expected("unit-execstart-count", " 2 "),
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_unreadable_unit_files_are_refused_with_a_location(name: str) -> None:
    installer, file, old, new, expected = CASES[name]
    files = service_files(installer)
    assert old in files[file]
    files[file] = files[file].replace(old, new, 1)
    etcd, problems = etcd_of_unit(files, "facts/master1")
    assert etcd is None
    assert [p for p in problems if p == expected and p.place.startswith("facts/master1") and p.hint], problems
