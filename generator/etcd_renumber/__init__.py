"""etcd-renumber renders reviewable runbooks that give a Kubernetes cluster new IP addresses."""

__version__ = "0.5.0.dev0"
