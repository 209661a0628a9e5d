# The lab's workload: one probe pod on every node, behind a Service with a NodePort.
apiVersion: v1
kind: Namespace
metadata:
  name: lab
---
apiVersion: v1
kind: Service
metadata: {name: probe, namespace: lab}
spec:
  type: NodePort
  ipFamilyPolicy: PreferDualStack
  selector: {app: probe}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: probe, namespace: lab}
spec:
  selector:
    matchLabels: {app: probe}
  template:
    metadata:
      labels: {app: probe}
    spec:
      containers:
        - name: probe
          image: $image
          args: [/probe-data]
          # Without a request, the pod gets almost no processor time while a node is busy.
          resources:
            requests: {cpu: 200m}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          volumeMounts:
            - {name: data, mountPath: /probe-data}
      volumes:
        - name: data
          hostPath: {path: $directory}
