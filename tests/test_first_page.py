"""What `plan` says of bridge, where nothing is to be misread."""

from __future__ import annotations

import pytest

from etcd_renumber.methods import METHODS
from tests.conftest import ROOT


@pytest.mark.parametrize(("size", "majority"), [(1, 1), (2, 2), (3, 2), (5, 3)])
def test_plan_says_how_long_a_bridge_is_down(size: int, majority: int) -> None:
    said = METHODS["bridge"].meaning(size)
    assert said.startswith(f"etcd is down until `reconnect` is done on {majority} of {size} hosts. ")


@pytest.mark.parametrize(
    ("page", "words"),
    [
        ("guides/reconnect", "x509: certificate is valid for"),
        ("guides/reconnect", "bind: cannot assign requested address"),
        ("guides/reconnect", "has already been bootstrapped"),
        ("guides/reconnect", "publish error"),
        ("guides/reconnect", "connection refused"),
        ("guides/reconnect", "rejected connection"),
        ("guides/reconnect", "bad certificate"),
        ("guides/reconnect", "The connection to the server"),
        ("reference/rolling", "serverTLSBootstrap"),
        ("reference/rolling", "50 s from Kubernetes 1.32"),
    ],
)
def test_what_people_search_for_is_on_a_page(page: str, words: str) -> None:
    assert words in (ROOT / "docs" / f"{page}.md").read_text(encoding="utf-8")
