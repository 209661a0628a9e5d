"""The tests. CONTRIBUTING.md describes the directories."""

import pytest

# pytest shows the values of a failed assertion only in the modules that it rewrites.
pytest.register_assert_rewrite("harness", "tests.support")
