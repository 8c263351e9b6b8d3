{{- $seen := dict}}
{{- $count := len (first (values .Values.hosts))}}
{{- range $cluster, $hosts := .Values.hosts}}
{{- if ne (len $hosts) $count}}
{{- fail "every cluster in hosts needs the same number of hosts. Install the chart once for each number, and release them in one order"}}
{{- end}}
{{- range $hosts}}
{{- if hasKey $seen (lower .)}}{{fail (printf "hosts lists %s twice, so two pods would install on it" .)}}{{end}}
{{- $_ := set $seen (lower .) true}}
{{- end}}
{{- end}}
{{- if and .Values.pods.percent (not .Values.pods.service)}}{{fail "pods.percent needs pods.service"}}{{end}}
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: {{.Release.Name | quote}}, namespace: {{.Release.Namespace | quote}}}
spec:
  resources:
  - {apiVersion: v1, kind: Secret, name: {{.Values.ssh.secret | quote}}}
  - {apiVersion: v1, kind: ConfigMap, name: "{{.Release.Name}}-installer"}
  - {apiVersion: v1, kind: Service, name: {{.Release.Name | quote}}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, name: {{.Release.Name | quote}}}
  - {apiVersion: apps/v1, kind: StatefulSet, name: {{.Release.Name | quote}}}
  {{- range .Values.imagePullSecrets}}
  - {apiVersion: v1, kind: Secret, name: {{.name | quote}}}
  {{- end}}
  clusters:
    names: {{keys .Values.hosts | sortAlpha | toJson}}
  replicas: {strategy: Duplicate}
  whenLost: Keep
  overrides:
  {{- range $cluster, $hosts := .Values.hosts}}
  - clusters: {names: [{{$cluster | quote}}]}
    patches:
    - kind: StatefulSet
      jsonPatch: [{op: add, path: /spec/template/metadata/annotations/tripod.dev~1represented-hosts, value: {{join "," $hosts | quote}}}]
  {{- end}}
  release: {{toJson .Values.release}}
