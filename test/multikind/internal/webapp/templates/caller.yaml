# An Application in all clusters whose pods make the calls in Arguments.
{apiVersion: v1, kind: Namespace, metadata: {name: calls}}
---
apiVersion: v1
kind: Service
metadata: {name: {{.Name}}, namespace: calls, labels: {app: {{.Name}}}}
spec: {selector: {app: {{.Name}}}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{.Name}}, namespace: calls, labels: {app: {{.Name}}}}
spec:
  replicas: 1
  selector: {matchLabels: {app: {{.Name}}}}
  template:
    metadata: {labels: {app: {{.Name}}}}
    spec:
      containers:
      - name: client
        image: tripod.dev/postgresql:15
        command: [/lab/otelclient{{range .Arguments}}, "{{.}}"{{end}}]
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: "http://prometheus.monitoring:4317"}
        - {name: OTEL_RESOURCE_ATTRIBUTES, value: "service.name={{.Name}},k8s.namespace.name=calls,k8s.deployment.name={{.Name}}"}
        volumeMounts: [{name: lab, mountPath: /lab}]
      volumes: [{name: lab, hostPath: {path: /run/tripod/bin}}]
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: {{.Name}}, namespace: calls}
spec:
  clusters: {names: [north-1, north-2, south-1]}
  resources: [{apiVersion: v1, kind: Service, name: {{.Name}}}, {apiVersion: apps/v1, kind: Deployment, name: {{.Name}}}]
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: {{.Name}}, namespace: calls}
spec: {placements: [{{.Name}}]}
