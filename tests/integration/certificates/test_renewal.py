"""Expired certificates are renewed on a control plane node with a real etcd, and on a worker without a CA key."""

from __future__ import annotations

import base64
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.inputs.collect import collect_at_new_address
from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.renewal import renew_certificates
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.simulated import pki
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from harness.etcd import etcd_folder
from harness.scenario import hosts, make_scenario
from tests.support.expired_certificates import certificates_of, expire_certificates, expired_files
from tests.support.fake_runbooks import FakeRunbooks

pytestmark = pytest.mark.slow

ADDRESSES = {"master1": "192.168.100.10", "worker1": "192.168.100.20"}
CURRENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"
DATED = "/var/lib/kubelet/pki/kubelet-client-2030.pem"
ADMIN_CONF = "/etc/kubernetes/admin.conf"


def write_kubelet_certificate(host: LabHost) -> None:
    ca = pki.authority("kubernetes")
    pair = pki.issue_certificate(ca, f"/O=system:nodes/CN=system:node:{host.name}", pki.CLIENT)
    host.write_text(DATED, pair.crt + pair.key, 0o600)
    host.run_or_fail(["ln", "-sf", DATED, CURRENT])
    host.write_text("/etc/kubernetes/kubelet.conf", f"    client-certificate: {CURRENT}\n    client-key: {CURRENT}\n")


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedCluster]:
    scenario = make_scenario(tmp_path, hosts(1), version="3.5")
    specs = [HostSpec(name, scenario.facts.get(name, {}), (f"{address}/24",)) for name, address in ADDRESSES.items()]
    with SimulatedCluster(specs, etcd_folder("3.5")) as lab:
        for name, value in FakeRunbooks(lab, scenario).env.items():
            monkeypatch.setenv(name, value)
        lab["worker1"].start_kubelet()
        lab["worker1"].run_or_fail(["sh", "-c", "rm -rf /etc/kubernetes/pki /etc/kubernetes/*.conf"])
        lab["master1"].run_or_fail(["sh", "-c", "rm -f /etc/kubernetes/*.conf"])
        admin = pki.issue_certificate(pki.authority("kubernetes"), f"{pki.MASTERS}/CN=admin", pki.CLIENT, kind="RSA")
        crt, key = (base64.b64encode(text.encode()).decode() for text in (admin.crt, admin.key))
        lab["master1"].write_text(
            ADMIN_CONF, f"    client-certificate-data: {crt}\n    client-key-data: {key}\n", 0o600
        )
        # The certificates must expire after their CA was created.
        time.sleep(2)
        for host in lab.hosts.values():
            write_kubelet_certificate(host)
            expire_certificates(host, lab["master1"])
        yield lab


def survey_hosts() -> RecoverySurvey:
    return RecoverySurvey(tuple(SurveyedHost(target, collect_at_new_address(target)) for target in ADDRESSES.values()))


def identities(host: LabHost) -> dict[str, object]:
    return {file: (c.subject, c.public_key(), set(c.extensions)) for file, c in certificates_of(host).items()}


def contents(host: LabHost) -> dict[str, tuple[str, int]]:
    return {file: (host.read_text(file), host.path(file).stat().st_mode) for file in certificates_of(host)}


def test_only_the_dates_change_and_the_backup_restores_them(lab: SimulatedCluster) -> None:
    survey = survey_hosts()
    for surveyed, host in zip(survey.hosts, lab.hosts.values(), strict=True):
        before, old_identities, kubelet = contents(host), identities(host), host.processes("kubelet")
        renewal = renew_certificates(survey, surveyed, host.name)

        assert (expired_files(host), identities(host), renewal.warnings) == (set(), old_identities, [])
        assert host.path(CURRENT).is_symlink() and host.path(DATED).stat().st_mode == before[DATED][1]
        assert host.read_text(DATED).endswith(before[DATED][0].partition("END CERTIFICATE")[2]), "the key is lost"
        assert host.processes("kubelet") != kubelet
        if surveyed.is_member:
            assert host.healthy(), "etcd does not accept the new certificates"
            assert renewal.replacements[before[ADMIN_CONF][0].split()[1]] in host.read_text(ADMIN_CONF)

        host.run_or_fail(["sh", "-c", f"cd {renewal.backup} && find . -type f -exec cp -a {{}} /{{}} ';'"])
        assert contents(host) == before


@pytest.mark.parametrize("fault", ["no CA key", "another CA", "admin.conf on a worker"])
def test_nothing_is_installed_if_a_certificate_cannot_be_renewed(lab: SimulatedCluster, fault: str) -> None:
    master, worker = lab["master1"], lab["worker1"]
    if fault == "no CA key":
        master.path("/etc/kubernetes/pki/ca.key").unlink()
    elif fault == "another CA":
        ca = pki.authority("kubernetes", ca_set="other")
        master.write_text("/etc/kubernetes/pki/ca.crt", ca.crt)
        master.write_text("/etc/kubernetes/pki/ca.key", ca.key)
    else:
        worker.write_text(ADMIN_CONF, master.read_text(ADMIN_CONF))
    before, survey = contents(worker), survey_hosts()
    with pytest.raises(Refused) as refused:
        renew_certificates(survey, survey.hosts[1], "test")
    assert [problem.code for problem in refused.value.problems] == ["certificate-not-renewable"]
    assert contents(worker) == before


def test_a_renewal_that_is_killed_halfway_is_finished_by_the_next(lab: SimulatedCluster) -> None:
    master = lab["master1"]
    # The parent of mv is a subshell of the script.
    kill = '#!/bin/sh\n/bin/mv "$@"\ncase $2 in */peer.crt) kill -KILL $(ps -o ppid= -p $PPID) $PPID ;; esac\n'
    master.write_text("/usr/local/bin/mv", kill, 0o755)
    survey = survey_hosts()
    with pytest.raises(Refused):
        renew_certificates(survey, survey.hosts[0], "first")
    assert set() < expired_files(master) < set(certificates_of(master))
    survey = survey_hosts()
    assert survey.hosts[0].about.state.expired
    renew_certificates(survey, survey.hosts[0], "second")
    assert expired_files(master) == set() and master.healthy()
