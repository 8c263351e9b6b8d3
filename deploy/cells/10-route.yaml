# Clients call this host in any center. It requires the gateways of deploy/traefik.
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata: {name: ledger-api, namespace: bank}
spec:
  host: api.bank.example.test
  mode: Nearest
  drivers: [DNS, Gateway]
  http:
    gateway: {namespace: edge, name: public}
    backend: {name: ledger-api, port: 80}
  endpoints:
  - {cluster: north-1, address: 192.0.2.11, port: 30082}
  - {cluster: north-2, address: 192.0.2.12, port: 30082}
  - {cluster: south-1, address: 192.0.2.13, port: 30082}
