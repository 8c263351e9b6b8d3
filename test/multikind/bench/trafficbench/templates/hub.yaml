apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata: {name: weighted, namespace: pay}
spec:
  host: weighted.pay.example.test
  mode: AllHealthy
  drivers: [Gateway]
  http:
    gateway: {namespace: edge, name: public}
    backend: {name: ledger-api, port: 80}
  endpoints:
{{- range .Centers}}
  - {cluster: {{.Name}}, address: {{.Address}}, port: {{$.Ledger.GatewayPort}}}
{{- end}}
