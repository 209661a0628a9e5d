"""Validation of each class of etcd flag, and the completeness of the table of flags."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.validation.etcd_flags import TABLE, look_up_flag
from tests.support.edited_example import ETCD, FLAG, problems_after
from tests.support.problem_matcher import Expected


@pytest.mark.parametrize(
    "flag",
    [
        "force-new-cluster=true",
        "config-file=/x",
        "discovery=https://x",
        "auto-tls=true",
        "peer-auto-tls=true",
        "peer-client-cert-file=/x",
    ],
)
def test_an_unsupported_flag_is_refused_with_the_reason(flag: str, tmp_path: Path) -> None:
    problems = problems_after(tmp_path, (ETCD, FLAG, f"{FLAG}    - --{flag}\n"))
    name = flag.partition("=")[0]
    assert Expected("etcd-flag-unsupported", flag, TABLE[name].why, key=name) in problems


def test_a_flag_in_the_environment_counts_as_a_flag(tmp_path: Path) -> None:
    env = "    env:\n    - {name: ETCD_FORCE_NEW_CLUSTER, value: 'true'}\n    image:"
    assert Expected("etcd-flag-unsupported", key="force-new-cluster") in problems_after(
        tmp_path, (ETCD, "    image:", env)
    )


KUBEADM_1_33 = (
    "    - --experimental-initial-corrupt-check=true\n    - --experimental-watch-progress-notify-interval=5s\n"
)
KUBEADM_1_34 = "    - --feature-gates=InitialCorruptCheck=true\n    - --watch-progress-notify-interval=5s\n"


@pytest.mark.parametrize(
    ("image", "flags", "hints"),
    [
        ("3.5.21-0", KUBEADM_1_33, {}),
        ("3.6.10-0", KUBEADM_1_33, {}),
        ("3.6.10-0", KUBEADM_1_34, {}),
        ("mirrored", KUBEADM_1_34, {}),
        (
            "3.7.1-0@sha256:3b5",
            KUBEADM_1_33,
            {
                "experimental-initial-corrupt-check": "--feature-gates=InitialCorruptCheck=true",
                "experimental-watch-progress-notify-interval": "--watch-progress-notify-interval",
            },
        ),
        (
            "3.5.21-0",
            KUBEADM_1_34,
            {"feature-gates": "remove", "watch-progress-notify-interval": "remove"},
        ),
        ("3.6.10-0", "    - --proxy=off\n    - --not-ours=1\n", {"proxy": "remove"}),
    ],
)
def test_a_flag_that_the_images_etcd_version_rejects_is_reported(
    image: str, flags: str, hints: dict[str, str], tmp_path: Path
) -> None:
    problems = problems_after(tmp_path, (ETCD, FLAG, FLAG + flags), (ETCD, "etcd:3.4.13-0", f"etcd:{image}"))
    errors = {p.key: p for p in problems if p.severity == "error"}
    assert set(errors) == set(hints)
    for name, hint in hints.items():
        assert errors[name] == Expected("etcd-flag-wrong-version", f"--{name}", image[:3], hint=hint)


def test_the_table_of_flags_has_reasons_for_every_refusal() -> None:
    assert all(f.why for f in TABLE.values() if f.kind in ("refused", "noted"))
    assert len(TABLE) > 150
    kinds = {
        "listen-peer-urls": "rewritten",
        "wal-dir": "honoured",
        "snapshot-count": "harmless",
        "auto-tls": "refused",
    }
    for name, kind in kinds.items():
        flag = look_up_flag(name)
        assert flag is not None and flag.kind == kind
    assert look_up_flag("no-such-flag") is None
