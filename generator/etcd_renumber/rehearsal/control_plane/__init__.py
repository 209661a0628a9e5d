"""The rehearsal on a cluster with a real kubeadm, kubelet and API server. Start reading in kubeadm_rehearsal.py."""
