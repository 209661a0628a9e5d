# A node's address in a place that the search for references does not read.
apiVersion: v1
kind: Secret
metadata: {name: $name, namespace: apps}
stringData: {address: "$address"}
