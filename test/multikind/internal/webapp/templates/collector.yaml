# An OpenTelemetry Collector, and a Prometheus that scrapes it. The image provides only the C library.
{apiVersion: v1, kind: Namespace, metadata: {name: monitoring}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: telemetry, namespace: monitoring}
data:
  collector.yaml: {{printf "%q" .}}
  prometheus.yaml: 'scrape_configs: [{job_name: collector, scrape_interval: 15s, static_configs: [{targets: ["localhost:8889"]}]}]'
---
apiVersion: v1
kind: Service
metadata: {name: prometheus, namespace: monitoring}
spec:
  selector: {app: telemetry}
  ports: [{name: http, port: 9090}, {name: otlp, port: 4317}]
---
apiVersion: v1
kind: Pod
metadata: {name: telemetry, namespace: monitoring, labels: {app: telemetry}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: collector
    image: tripod.dev/postgresql:15
    command: [/lab/otelcol, --config=/config/collector.yaml]
    readinessProbe: {tcpSocket: {port: 4317}, periodSeconds: 1}
    volumeMounts: [{name: lab, mountPath: /lab}, {name: config, mountPath: /config}]
  - name: prometheus
    image: tripod.dev/postgresql:15
    command: [/lab/prometheus, --config.file=/config/prometheus.yaml, --storage.tsdb.path=/data]
    volumeMounts: [{name: lab, mountPath: /lab}, {name: config, mountPath: /config}, {name: data, mountPath: /data}]
  volumes: [{name: lab, hostPath: {path: /run/tripod/bin}}, {name: config, configMap: {name: telemetry}}, {name: data, emptyDir: {}}]
