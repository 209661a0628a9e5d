"""The applications of a cluster with `ClusterSpec.applications`. Each depends on the nodes' addresses or subnet."""
