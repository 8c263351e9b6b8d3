apiVersion: v1
kind: ConfigMap
metadata: {name: {{.Name}}, namespace: {{.Namespace}}}
data: {CONFIG: "{{.Config}}"}
---
apiVersion: {{if eq .Kind "Rollout"}}argoproj.io/v1alpha1{{else}}apps/v1{{end}}
kind: {{.Kind}}
metadata: {name: {{.Name}}, namespace: {{.Namespace}}}
spec:
  replicas: {{.Replicas}}
{{- if eq .Kind "StatefulSet"}}
  serviceName: {{.Name}}
{{- end}}
{{- with .Strategy}}
  strategy: {{.}}
{{- end}}
  selector:
    matchLabels: {app: {{.Name}}}
  template:
    metadata:
      labels: {app: {{.Name}}}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: web
        image: tripod.dev/webapp:{{.Version}}
        imagePullPolicy: Never
        envFrom: [{configMapRef: {name: {{.Name}}}}]
        env:
        - {name: BUILD, value: "{{.Build}}"}
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe:
          {{if .TCPProbe}}tcpSocket: {port: 8080}{{else}}httpGet: {path: /readyz, port: 8080}{{end}}
          periodSeconds: 1
          timeoutSeconds: 5
        resources:
          requests: {cpu: 10m}
{{- with .PreStopSeconds}}
        lifecycle: {preStop: {sleep: {seconds: {{.}}}}}
{{- end}}
