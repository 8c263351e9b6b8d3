apiVersion: v1
kind: Service
metadata: {name: peers}
spec:
  clusterIP: None
  selector: {app: peers}
  ports: [{name: gossip, port: 7946}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: builder}
secrets: [{name: git-credentials}]
