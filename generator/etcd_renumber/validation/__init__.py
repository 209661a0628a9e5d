"""Checks a mapping and its facts before anything is planned.

Start at `validator.validate_cluster`, which lists all checks. Each check is a function named `check_*` that yields
problems. To find the check behind a message, search for the problem's code.

The mapping:   addresses, subnets, kubelet_targets, apiservers
The manifests: etcd, etcd_urls, etcd_flags, pods, address_ranges, manifest_files
The hosts:     hosts, certificates
The method:    change_methods, recovery, whole_cluster/, and planning/reconnect.py

entries has the helpers that they share.
"""
