{{- if (.Values.networkPolicy).enabled}}
{{- $labels := toJson (dict "app.kubernetes.io/name" "tripod-hub" "app.kubernetes.io/instance" .Release.Name)}}
{{- $peers := list}}
{{- range .Values.networkPolicy.networks}}{{$peers = append $peers (dict "ipBlock" (dict "cidr" .))}}{{end}}
{{- if $peers}}{{$peers = prepend $peers (dict "namespaceSelector" dict)}}{{end}}
# Allows the member's connections in a namespace that denies all others. Its egress
# ports are open, because applications, webhooks and identity providers choose their own.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{.Release.Name}}, namespace: {{.Release.Namespace}}, labels: {{$labels}}}
spec:
  podSelector: {matchLabels: {{$labels}}}
  policyTypes: [Ingress, Egress]
  ingress:
  - from: {{toJson $peers}}
    ports:
    - {port: 6443}
    - {port: 6444}
    - {port: 6445}
    - {port: 2379}
{{- with dig "dns" "listen" "" .Values.config | splitList ":" | last}}
    - {port: {{.}}}
    - {port: {{.}}, protocol: UDP}
{{- end}}
  egress:
  - to: {{toJson $peers}}
{{- end}}
