{{- if .RouteMode}}
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata: {name: {{.Name}}, namespace: {{.Namespace}}}
spec:
  host: {{.Host}}
  mode: {{.RouteMode}}
  drivers: [Gateway{{if .InDNS}}, DNS{{end}}]
  http:
    gateway: {namespace: edge, name: public}
    backend: {name: {{.Name}}, port: 80}
  endpoints:
{{- range .Clusters}}
  - {cluster: {{.}}, address: {{$.Env.Address .}}, port: {{gatewayPort}}}
{{- end}}
{{- end}}
