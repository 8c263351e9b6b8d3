# A database client inside a cluster, which knows only the Service that follows the primary.
apiVersion: v1
kind: Pod
metadata: {name: writer, namespace: pay, labels: {app: writer}}
spec:
  containers:
  - name: api
    image: tripod.dev/ledger-api:dev
    env:
    - {name: DATABASE_URL, value: "postgresql://ledger@ledger-primary:5432/ledger?sslmode=require"}
    - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: ledger-db-credentials, key: client-password}}}
---
apiVersion: v1
kind: Service
metadata: {name: writer, namespace: pay}
spec:
  type: NodePort
  selector: {app: writer}
  ports: [{port: 8080, nodePort: {{.WriterPort}}}]
