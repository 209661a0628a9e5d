"""Determines how the addresses of a cluster have changed, for `etcd-renumber recover`."""
