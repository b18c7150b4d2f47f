# For clients: https://kvorum:8080
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  selector: {app.kubernetes.io/name: kvorum}
  ports:
    - {name: api, port: 8080, targetPort: api}
---
# Gives each node a name that stays when its address changes.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-nodes
spec:
  clusterIP: None
  # A node is ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kvorum}
  ports:
    - {name: api, port: 8080, targetPort: api}
    - {name: peer, port: 7080, targetPort: peer}
