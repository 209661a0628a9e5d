"""When `recover` renews expired certificates. tests/integration/certificates has the renewal itself."""

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.cli import recover_certificates, recover_nodes, recover_questions
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import kubeconfig
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.renewal import Renewal
from tests.support.fake_recovery import FakeEnvironment, fake_environment, workers_cut_off
from tests.support.moved_cluster import MovedCluster, recovered

EXPIRED = "expired | /etc/kubernetes/kubelet.conf | Jan  2 03:04:05 2020 GMT"
OPTION = "--renew-certificates"


@pytest.fixture
def expired() -> dict[str, tuple[str, ...]]:
    return {"master1": (EXPIRED,), "worker1": (EXPIRED,)}


@pytest.fixture
def environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, expired: dict[str, tuple[str, ...]]
) -> FakeEnvironment:
    def renew(_survey: RecoverySurvey, host: SurveyedHost, _id: str) -> Renewal:
        del expired[host.name]
        return Renewal("/backup", {"b2xk": "bmV3"}, [])

    environment = fake_environment(tmp_path, monkeypatch)
    states = (MovedCluster(), workers_cut_off("worker1"), recovered())
    environment.states = [replace(state, extra_facts=expired) for state in states]
    monkeypatch.setattr(recover_certificates, "renew_certificates", renew)
    monkeypatch.setattr(recover_questions, "has_terminal", lambda: True)
    monkeypatch.setattr(recover_nodes, "RENEWAL_PAUSE_SECONDS", (0,))
    monkeypatch.setattr(kubeconfig, "own_kubeconfig", lambda: tmp_path / "config")
    return environment


def test_one_answer_covers_later_workers_and_the_users_kubeconfig(
    environment: FakeEnvironment, expired: dict[str, object], tmp_path: Path
) -> None:
    users = "- client-certificate-data: {}\n- client-certificate-data: b2xkZXI=\n"
    (tmp_path / "config").write_text(users.format("b2xk"))
    assert (environment.recover(answers="y\ny\ny\n"), expired) == (0, {})
    assert [path.read_text() for path in sorted(tmp_path.glob("config*"))] == [
        users.format("bmV3"),
        users.format("b2xk"),
    ]


def test_certificates_can_be_the_only_fault(environment: FakeEnvironment, expired: dict[str, object]) -> None:
    del environment.states[:2]
    assert (environment.recover("--yes", OPTION), expired, environment.folders) == (0, {}, [])


@pytest.mark.parametrize("options", [(), ("--yes",), (OPTION, "--render-only")])
def test_nothing_is_renewed_without_consent(environment: FakeEnvironment, options: tuple[str, ...]) -> None:
    assert environment.recover(*options, answers="n\n") == {"kubelet-certificate-expired"}


def test_an_expired_ca_is_not_renewed(environment: FakeEnvironment, expired: dict[str, object]) -> None:
    expired["master1"] = (EXPIRED, EXPIRED.replace("kubelet.conf", "pki/ca.crt"))
    assert environment.recover("--yes", OPTION) == {"ca-expired"}


def test_a_failed_renewal_ends_with_the_manual_commands(
    environment: FakeEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_arguments: object) -> None:
        raise Refused(Problem("the disk is full", code="renewal-failed"))

    monkeypatch.setattr(recover_certificates, "renew_certificates", refuse)
    assert environment.recover("--yes", OPTION) == {"kubelet-certificate-expired"}
    assert "[renewal-failed]" in environment.output
