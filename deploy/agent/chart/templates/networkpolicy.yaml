{{- define "tripod-agent.peers"}}{{with .networks}}{namespaceSelector: {}}{{range .}}, {ipBlock: {cidr: {{toJson .}}}}{{end}}{{end}}{{end}}
{{- with .Values.networkPolicy}}{{if .enabled -}}
# Allows the agent's connections in a namespace that denies all others. Its egress
# ports are open, because databases, kubelets and registries choose their own.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: tripod-agent}
  policyTypes: [Ingress, Egress]
  ingress:
  - from: [{{template "tripod-agent.peers" .}}]
    ports:
    - {port: 7443}  # guards and other clusters' agents
    - {port: 7444}  # the API server's calls to the webhook
    - {port: 7053}  # DNS
    - {port: 7053, protocol: UDP}
    - {port: 7080}  # metrics
  egress:
  - to: [{{template "tripod-agent.peers" .}}]
---
# The hub admits connections to the nodes' inspection probers when it creates them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: tripod-prober-egress, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  podSelector:
    matchLabels: {tripod.dev/prober: tripod-prober}
  policyTypes: [Egress]
  egress:
  - to: [{{template "tripod-agent.peers" .}}]
{{end}}{{end -}}
