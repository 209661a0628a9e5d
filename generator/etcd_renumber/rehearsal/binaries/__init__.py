"""Which etcd a lab runs, and where it comes from."""
