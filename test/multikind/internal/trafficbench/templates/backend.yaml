# The peers reach the same pods as Tripod's gateways, through this node port.
apiVersion: v1
kind: Service
metadata: {name: peer-backend, namespace: pay}
spec:
  type: NodePort
  selector: {app: ledger-api}
  ports: [{port: 8080, nodePort: {{.BackendPort}}}]
