"""etcd-renumber renders reviewable runbooks that give a Kubernetes cluster new IP addresses."""

__version__ = "0.4.0"
