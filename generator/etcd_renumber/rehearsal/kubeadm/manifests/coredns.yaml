# Adapts kubeadm's CoreDNS to the lab. Only a cluster with applications has an upstream name
# server. There is no cache, which would hide its loss. The lab runs one CoreDNS release with
# every Kubernetes version.
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    .:53 {
        errors
        health {
            lameduck 5s
        }
        ready
        kubernetes cluster.local in-addr.arpa ip6.arpa
        $upstream
        reload
    }
---
# kubeadm 1.20 does not grant this permission.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: coredns-endpointslices}
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: coredns-endpointslices}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: coredns-endpointslices}
subjects:
  - {kind: ServiceAccount, name: coredns, namespace: kube-system}
