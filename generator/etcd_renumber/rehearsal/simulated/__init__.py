"""The simulated cluster: hosts in namespaces with a real etcd, and fakes of systemd, kubelet and the API server."""
