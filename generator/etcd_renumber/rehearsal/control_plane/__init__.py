"""The rehearsal on a cluster with the real kubeadm, kubelet and API. It begins in kubeadm_rehearsal.py."""
