"""Which etcd a rehearsal uses, and its refusal of an etcd that lacks flags of the manifests."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.binaries.etcd_choice import choose_etcd
from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.simulated_rehearsal import rehearse_on_fakes
from harness.scenario import hosts, manifests, render_scenario


def codes_of(refused: pytest.ExceptionInfo[Refused]) -> list[str]:
    return [p.code for p in refused.value.problems]


def test_the_requested_etcd_is_used_and_the_default_is_the_clusters_version(etcd35: Path) -> None:
    choice = choose_etcd(str(etcd35), ["registry/etcd:3.4.13-0"])
    assert (choice.minor, choice.folder) == ("3.5", etcd35.resolve())
    assert "3.5.7" in choose_etcd("3.5.7", []).reason, "only the minor can be selected; the report names both"
    for minor in ("3.6", "3.7"):
        assert choose_etcd(None, [f"registry.k8s.io/etcd:{minor}.1-0@sha256:{'3a' * 32}"]).minor == minor
    assert "registry/etcd:3.5.9-0" in choose_etcd(None, ["registry/etcd:3.5.9-0"]).reason


def test_an_etcd_that_lacks_flags_of_the_manifests_is_refused(tmp_path: Path, etcd35: Path) -> None:
    new_flags = ("--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s")
    members = hosts(3)
    facts = {m.name: manifests(m, members, new_flags, "3.6") for m in members}
    folder = render_scenario(tmp_path, members, facts).folder
    with pytest.raises(Refused) as refused:
        rehearse_on_fakes(folder, Options(etcd=str(etcd35)), lambda progress: None)
    assert codes_of(refused) == ["flag-unsupported-in-rehearsal"] * 2
    assert [p.fact.split()[0] for p in refused.value.problems] == [flag.partition("=")[0] for flag in new_flags]
    assert all("master1" in p.fact and "3.6" in p.fact for p in refused.value.problems)
