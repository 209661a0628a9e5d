"""`recover` asks before it relaxes a webhook, and leaves a deferred ConfigMap to its last steps."""

from __future__ import annotations

import pytest

from etcd_renumber.cli import recover_questions, recover_session
from tests.support.fake_recovery import OLD, fake_environment
from tests.support.moved_cluster import MovedCluster, recovered


@pytest.mark.parametrize(
    ("options", "answers", "status"),
    [(["--yes"], "y\ny\n", 1), ([], "y\nn\n", 1), ([], "y\ny\n", 0), (["--yes", "--confirm=relax-webhooks"], "", 0)],
)
def test_a_webhook_is_relaxed_only_with_consent(tmp_path, monkeypatch, options, answers, status):
    environment = fake_environment(tmp_path, monkeypatch)
    environment.states = [MovedCluster()]

    def run_steps(recovery, survey, first, last, *arguments):
        step = recovery.phases.index("relax-webhooks") + 1
        if first <= step and str(step) not in arguments:
            environment.statuses, last = [3], step
        else:
            environment.states = [recovered()]
        return environment.apply(recovery, survey, first, last, *arguments)

    monkeypatch.setattr(recover_session, "_run_steps", run_steps)
    monkeypatch.setattr(recover_questions, "has_terminal", lambda: True)
    assert environment.recover(*options, answers=answers) == status, environment.output


def test_a_deferred_configmap_starts_no_second_recovery(tmp_path, monkeypatch):
    def keep_cluster_info(node, path, text):
        return f"cluster-info-server\thttps://{OLD}:6443\n{text}" if (node, path) == ("master1", "host.txt") else text

    environment = fake_environment(tmp_path, monkeypatch)
    environment.states = [MovedCluster(), recovered(edit=keep_cluster_info)]
    assert (environment.recover("--yes"), len(environment.folders)) == (0, 1)
    # Without a recovery that will update it, the same ConfigMap is a finding.
    assert environment.recover() != 0
