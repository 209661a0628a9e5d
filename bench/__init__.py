"""Benchmarks, which are not tests. `make bench` prints the tables of docs/reference/benchmarks.md."""
