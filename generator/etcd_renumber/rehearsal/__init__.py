"""Rehearsals: a change folder runs on a test cluster on this machine, under a write load.

`simulated_rehearsal` uses a real etcd and fakes of Kubernetes. `control_plane` uses a cluster that kubeadm creates.

Each host is a set of Linux namespaces. No address, route, mount or process outlives the process that created them.
"""
