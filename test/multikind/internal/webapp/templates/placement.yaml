apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata:
  name: {{.Name}}
  namespace: {{.Namespace}}
{{- with .Cell}}
  labels: {tripod.dev/cell: {{.}}}
{{- end}}
spec:
  resources:
  - {apiVersion: v1, kind: ConfigMap, name: {{.Name}}}
  - {apiVersion: v1, kind: Service, name: {{.Name}}}
  - {apiVersion: apps/v1, kind: {{.Kind}}, name: {{.Name}}}
  clusters:
    names: [{{range .Clusters}}{{.}}, {{end}}]
  replicas: {strategy: {{if .Divide}}Divide, survive: 0{{else}}Duplicate{{end}}}
  whenLost: Keep
  release:
    trigger: {{or .Trigger "Manual"}}
    debounceSeconds: 1
    minHealthySeconds: 1
{{- if ne .PodPolicy "none"}}
    pods: {{or .PodPolicy "{drainSeconds: 1, maxSurgePercent: 100}"}}
{{- end}}
