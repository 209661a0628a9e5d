"""A cache directory that cannot be used gives an error, and no traceback."""

from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.binaries.go_build import ensure_built


def test_an_inaccessible_cache_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # Unlike a missing permission, a name that is too long also stops root.
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / ("x" * 300)))
    with pytest.raises(Refused) as refused:
        ensure_built("etcd-3.7")
    assert [problem.code for problem in refused.value.problems] == ["build-failed"]
