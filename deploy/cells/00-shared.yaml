# The objects that all cells share. Apply this directory to the hub, with your own clusters, addresses and images.
apiVersion: v1
kind: Namespace
metadata: {name: bank}
---
# These passwords are examples. In production, create this Secret from your secret store.
apiVersion: v1
kind: Secret
metadata: {name: ledger-credentials, namespace: bank}
type: Opaque
stringData:
  database: ledger
  client-user: ledger
  client-password: ledger-demo-only
  monitor-password: monitor-demo-only
  replication-password: replication-demo-only
---
# This Service selects the API pods of all cells. It receives the requests that have no key.
apiVersion: v1
kind: Service
metadata: {name: ledger-api, namespace: bank}
spec:
  selector: {app: ledger-api}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: ledger-shared, namespace: bank}
spec:
  resources:
  - {apiVersion: v1, kind: Secret, name: ledger-credentials}
  - {apiVersion: v1, kind: Service, name: ledger-api}
  clusters:
    names: [north-1, north-2, south-1]
  whenLost: Keep
