"""Makes `make test-old-programs` a case of `make chaos`, so that its result is recorded."""

import subprocess

import pytest

from harness.paths import ROOT
from harness.versions import used_versions


@pytest.mark.slow
def test_the_tests_of_the_scripts_pass_with_old_programs() -> None:
    used_versions.extend(["bash 4.4", "OpenSSL 1.0.2"])
    subprocess.run(["make", "test-old-programs", "JOBS=1"], cwd=ROOT, check=True)
