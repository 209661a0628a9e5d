"""The lab cluster: Kubernetes installed with kubeadm, on nodes that boot systemd in namespaces. See docs/lab.md."""
