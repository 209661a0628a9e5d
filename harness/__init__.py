"""Runs changes on test clusters, for both `tests/` and `bench/`. It does not use pytest, and it is not installed."""
