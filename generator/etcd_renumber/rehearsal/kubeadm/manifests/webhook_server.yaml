# The admission webhook's pods, in the pod network of two different nodes.
apiVersion: v1
kind: Namespace
metadata:
  name: policy
---
apiVersion: v1
kind: Secret
metadata: {name: webhook, namespace: policy}
type: kubernetes.io/tls
data: {tls.crt: "$certificate", tls.key: "$key"}
---
apiVersion: v1
kind: Service
metadata: {name: webhook, namespace: policy}
spec:
  selector: {app: webhook}
  ports:
    - {port: 443, targetPort: 8443}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: webhook, namespace: policy}
spec:
  replicas: 2
  selector:
    matchLabels: {app: webhook}
  template:
    metadata:
      labels: {app: webhook}
    spec:
      affinity:
        # On workers, the API servers reach the pods only through flannel.
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference:
                matchExpressions:
                  - {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: webhook}
      containers:
        - name: webhook
          image: $image
          args: [--webhook]
          resources:
            requests: {cpu: 50m}
          readinessProbe:
            httpGet: {port: 8443, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: tls, mountPath: /tls}
      volumes:
        - name: tls
          secret: {secretName: webhook}
