# Objects that contain a node's address or an address in the nodes' subnet.
apiVersion: v1
kind: Namespace
metadata:
  name: apps
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: apps}
spec:
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
        - name: server
          image: $image
          resources:
            requests: {cpu: 50m}
---
apiVersion: v1
kind: Service
metadata:
  name: web-pinned
  namespace: apps
  annotations: {metallb.io/loadBalancerIPs: "$pinned"}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: web-unpinned, namespace: apps}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: web-external, namespace: apps}
spec:
  externalIPs: ["$external"]
  selector: {app: web}
  ports:
    - {port: 80, targetPort: 8080}
---
# The server behind this Service is a systemd service on a worker.
apiVersion: v1
kind: Service
metadata: {name: database, namespace: apps}
spec:
  ports:
    - {port: $database_port}
---
apiVersion: v1
kind: Endpoints
metadata: {name: database, namespace: apps}
subsets:
  - addresses:
      - {ip: "$server"}
    ports:
      - {port: $database_port}
---
# flannel does not enforce this policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: shop, namespace: apps}
spec:
  podSelector:
    matchLabels: {app: shop}
  ingress:
    - from:
        - ipBlock: {cidr: "$subnet"}
  egress:
    - to:
        - ipBlock: {cidr: "$server/32"}
        - namespaceSelector: {}
---
# No pod mounts this volume, so the kernel does not need NFS.
apiVersion: v1
kind: PersistentVolume
metadata: {name: uploads}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  nfs: {server: "$server", path: /srv/uploads}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: uploads, namespace: apps}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: uploads
  resources:
    requests: {storage: 1Gi}
