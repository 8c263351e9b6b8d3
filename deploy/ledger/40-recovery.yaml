# What moves together, where, and under which protection.
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata:
  name: ledger-db
  namespace: pay
spec:
  resources:
  - {apiVersion: v1, kind: Secret, name: ledger-db-credentials}
  - {apiVersion: v1, kind: Service, name: ledger-db}
  - {apiVersion: apps/v1, kind: StatefulSet, name: ledger-db}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, name: ledger-db}
  - {apiVersion: v1, kind: Secret, name: ledger-pooler}
  - {apiVersion: v1, kind: Service, name: ledger-pooler}
  - {apiVersion: apps/v1, kind: Deployment, name: ledger-pooler}
  clusters:
    names: [{{range $i, $c := .Clusters}}{{if $i}}, {{end}}{{$c.Name}}{{end}}]
  replicas: {strategy: Duplicate}
  whenLost: Keep
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata:
  name: ledger
  namespace: pay
spec:
  resources:
  - {apiVersion: v1, kind: Service, name: ledger-api}
  - {apiVersion: apps/v1, kind: Deployment, name: ledger-api}
  clusters:
{{- if .Gateways}}
    names: [{{range $i, $c := .Clusters}}{{if $i}}, {{end}}{{$c.Name}}{{end}}]
{{- else}}
    regions: [{{(index .Clusters 0).Region}}]
{{- end}}
  replicas: {strategy: Divide, survive: {{.Survive}}}
  whenLost: Keep
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata:
  name: ledger-db
  namespace: pay
spec:
  driver: postgresql
  protection: ZeroLoss
{{- if .RequiresStandby}}
  minimumReplicas: 2
{{- end}}
  members:
{{- range .Clusters}}
  - cluster: {{.Name}}
    link: {{$.Link .}}
    address: {{.Address}}:{{$.Port}}
    parameters: {statefulSet: ledger-db, credentialsSecret: ledger-db-credentials}
{{- end}}
---
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata:
  name: ledger
  namespace: pay
spec:
  host: {{.Host}}
  mode: ActiveOnly
  ttlSeconds: 1
  endpoints:
{{- range .Clusters}}
  - {cluster: {{.Name}}, address: {{.Address}}, port: {{$.Port}}}
{{- end}}
  drivers: [DNS]
{{- if .Gateways}}
---
# With the gateways of deploy/traefik, every center accepts API requests and forwards them to the active cluster.
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata:
  name: ledger-api
  namespace: pay
  labels: {app: ledger-api-route}
spec:
  host: {{.APIHost}}
  mode: ActiveOnly
  drivers: [DNS, Gateway]
  http:
    gateway: {namespace: edge, name: public}
    backend: {name: ledger-api, port: 80}
  endpoints:
{{- range .Clusters}}
  - {cluster: {{.Name}}, address: {{.Address}}, port: {{$.GatewayPort}}}
{{- end}}
{{- end}}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata:
  name: ledger
  namespace: pay
  labels: {tier: core}
spec:
  placements: [ledger, ledger-db]
  datasets: [ledger-db]
  services: [ledger{{if .Gateways}}, ledger-api{{end}}]
  objectives: {rtoSeconds: 8, rpoSeconds: 0}
  failover: {withinRegion: Automatic, acrossRegions: Approval{{with .HoldSeconds}}, holdSeconds: {{.}}{{end}}}
