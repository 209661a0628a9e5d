# A new Deployment with one pod on every node, and a new Service in front of it.
apiVersion: v1
kind: Service
metadata: {name: $name, namespace: lab}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {app: $name}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $name, namespace: lab}
spec:
  replicas: $replicas
  selector:
    matchLabels: {app: $name}
  template:
    metadata:
      labels: {app: $name}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: $name}
      containers:
        - name: server
          image: $image
