# A Deployment that is ready only while it can connect to DATABASE_ADDRESS.
apiVersion: apps/v1
kind: Deployment
metadata: {name: $name, namespace: apps}
spec:
  selector:
    matchLabels: {app: $name}
  template:
    metadata:
      labels: {app: $name}
    spec:
      containers:
        - name: client
          image: $image
          args: [--client]
          env:
            - $variable
          resources:
            requests: {cpu: 20m}
          readinessProbe:
            httpGet: {port: 8080}
            periodSeconds: 2
            timeoutSeconds: 5
