"""Reads the files that start etcd and the control plane, and rewrites the addresses in them.

Read:
    static_pod        a pod's containers, its main program and its process
    pod_schema        whether kubelet can read a file as a pod
    systemd_service   an etcd that runs as a systemd service
    etcd              a member's settings, from its flags and variables
    secrets           passwords and tokens, and how they are masked

Change:
    kept_values       values that contain an address, but must not change
    rewrite           replaces the addresses, and keeps all other bytes
    verify            checks that nothing else has changed
    host_files        rewrites and verifies all files of one member; start here
    apiserver         does the same for --etcd-servers on a host without a member

yaml_nodes, systemd_syntax and named_values are the parsers that these modules use.
"""
