apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: probe, namespace: lab}
spec:
  podSelector:
    matchLabels: {app: probe}
  # A connection to a NodePort arrives from a node's address, or from that of its tunnel.
  ingress:
    - from:
        - ipBlock: {cidr: "$subnet"}
        - ipBlock: {cidr: "$pods"}
  egress:
    - to:
        - ipBlock: {cidr: "$server/32"}
        - ipBlock: {cidr: "$api/32"}
        - namespaceSelector: {}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: on-node, namespace: lab}
spec:
  selector:
    matchLabels: {app: on-node}
  template:
    metadata:
      labels: {app: on-node}
    spec:
      nodeName: $node
      hostNetwork: true
      containers:
        - name: server
          image: $image
          resources:
            requests: {cpu: 100m}
---
apiVersion: v1
kind: Service
metadata: {name: on-node, namespace: lab}
spec:
  selector: {app: on-node}
  ports:
    - {port: 80, targetPort: 8080}
