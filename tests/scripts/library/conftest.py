"""Provides the certificates for the tests that use a TLS server."""

from __future__ import annotations

import pytest

from tests.support.pki import cross_sign, make_ca, make_leaf
from tests.support.tls_server import Pki


@pytest.fixture(scope="module")
def pki(tmp_path_factory: pytest.TempPathFactory) -> Pki:
    folder = tmp_path_factory.mktemp("pki")
    root, intermediate = make_ca(folder / "root", "root"), make_ca(folder / "intermediate")
    cross_sign(intermediate, root)
    leaf = make_leaf(folder / "leaf.crt", intermediate)
    chain = folder / "chain.crt"
    chain.write_text(leaf.read_text() + intermediate.read_text())
    return Pki(root, intermediate, leaf, chain, leaf.with_suffix(".key"), make_ca(folder / "other", "other"))
