# Without a default certificate, Traefik generates an RSA key at every change. Any certificate prevents that.
tls:
  stores:
    default:
      defaultCertificate: {certFile: /tmp/standalone.crt, keyFile: /tmp/standalone.key}
http:
  routers:
    api: {rule: "PathPrefix(`/`)", service: api}
    proof: {rule: "Path(`/proof-of-weight`)", service: noop@internal, middlewares: [weight]}
  middlewares:
    weight: {headers: {customResponseHeaders: {Weight: "{{.Weight}}"}}}
  services:
    api:
      weighted:
        healthCheck: {}
        services:
{{- range $i, $c := .Centers}}
        - {name: {{.Name}}, weight: {{if $i}}1{{else}}{{$.Weight}}{{end}}}
{{- end}}
{{- range .Centers}}
    {{.Name}}:
      loadBalancer:
        servers: [{url: "http://{{.Address}}:{{$.BackendPort}}"}]
        # Traefik removes a server after one failure, so that one takes 3 s, as three of Tripod's do.
        healthCheck: {path: /healthz, interval: 1s, timeout: 3s}
{{- end}}
