"""Configuration files of Kubernetes installers that list the same two etcd members."""

from tests.support.import_samples import OLD

KUBEONE = """apiVersion: kubeone.k8c.io/v1beta2
kind: KubeOneCluster
versions: {kubernetes: 1.28.4}
controlPlane:
  hosts:
  - {publicAddress: 203.0.113.1, privateAddress: 10.2.0.1, hostname: cp1, sshUsername: root}
  - {publicAddress: 10.2.0.2, hostname: cp2}
staticWorkers:
  hosts:
  - {publicAddress: 10.2.0.21, hostname: w1}
"""
K0SCTL = """apiVersion: k0sctl.k0sproject.io/v1beta1
kind: Cluster
spec:
  hosts:
  - {role: controller, hostname: cp1, privateAddress: 10.2.0.1, ssh: {address: 203.0.113.1, user: root}}
  - {role: controller+worker, hostname: cp2, ssh: {address: 10.2.0.2}}
  - {role: worker, hostname: w1, ssh: {address: 10.2.0.21}}
"""
STATUS = """apiEndpoints:
  cp1: {advertiseAddress: 10.2.0.1, bindPort: 6443}
  cp2: {advertiseAddress: 10.2.0.2, bindPort: 6443}
apiVersion: kubeadm.k8s.io/v1beta2
kind: ClusterStatus
"""
KUBEASZ = """[etcd]
10.2.0.1
10.2.0.2
[kube_master]
10.2.0.1 k8s_nodename='cp1'
10.2.0.2 k8s_nodename='cp2'
[kube_node]
10.2.0.21 k8s_nodename='w1'
"""
RKE = "nodes:\n" + "".join(
    f"- {{address: {address}, hostname_override: {name}, user: rke, role: [{role}]}}\n"
    for name, address, role in [
        (*OLD[0][:2], "controlplane, etcd"),
        (*OLD[1][:2], "etcd"),
        ("w1", "10.2.0.21", "worker"),
    ]
)
ETCD = [(f"etcd-{old}", old, None) for _, old, _ in OLD]
