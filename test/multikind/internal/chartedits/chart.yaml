{{- $meta := printf "namespace: %s, labels: {chart: %s}" .Namespace .Name}}
apiVersion: v1
kind: ConfigMap
metadata: {name: chart, {{$meta}}}
data: {version: "{{.Serial}}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings-{{.Config}}, {{$meta}}}
data: {CONFIG: "{{.Config}}"}
---
apiVersion: v1
kind: Secret
metadata: {name: password-{{.Secret}}, {{$meta}}}
stringData: {PASSWORD: "{{.Secret}}"}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: account-{{.Account}}, {{$meta}}}
---
apiVersion: v1
kind: Service
metadata: {name: {{.Name}}, {{$meta}}}
spec:
  type: NodePort
  selector: {app: {{.Name}}, component: server-{{.Component}}}
  ports:
  - {name: http, port: {{.ServicePort}}, targetPort: {{if .TargetsName}}{{.PortName}}{{else}}{{.Port}}{{end}}}
{{- if .Metrics}}
  - {name: metrics, port: 9100, targetPort: metrics}
{{- end}}
{{- if .Headless}}
---
apiVersion: v1
kind: Service
metadata: {name: peers-{{.Headless}}, {{$meta}}}
spec: {clusterIP: None, selector: {app: {{.Name}}}}
{{- end}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: server-{{.Deployment}}, {{$meta}}}
spec:
{{- if not .MinReplicas}}
  replicas: 2
{{- end}}
  selector:
    matchLabels: &labels {app: {{.Name}}, component: server-{{.Component}}, track: t{{.Track}}}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: account-{{.Account}}
      automountServiceAccountToken: false
      containers:
      - name: web
        image: tripod.dev/webapp:{{.Image}}
        imagePullPolicy: Never
        envFrom: [{configMapRef: {name: settings-{{.Config}}}}, {secretRef: {name: password-{{.Secret}}}}]
        env: [{name: PORT, value: "{{.Port}}"}, {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        ports:
        - {name: {{.PortName}}, containerPort: {{if .WrongPort}}7070{{else}}{{.Port}}{{end}}}
{{- if .Metrics}}
        - {name: metrics, containerPort: 9100}
{{- end}}
        readinessProbe: {httpGet: {path: /readyz, port: {{.Port}}}, periodSeconds: 1, timeoutSeconds: 5}
        resources: {requests: {cpu: 10m}}
{{- if .Volume}}
        volumeMounts: [{name: files, mountPath: /files}, {name: scratch, mountPath: /scratch}]
      volumes: [{name: files, configMap: {name: files-{{.Volume}}}}, {name: scratch, emptyDir: {}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: files-{{.Volume}}, {{$meta}}}
data: {file: "{{.Volume}}"}
{{- end}}
{{- if .MinReplicas}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: server-{{.Deployment}}, {{$meta}}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: server-{{.Deployment}}}
  minReplicas: {{.MinReplicas}}
  maxReplicas: 4
{{- end}}
{{- if .Budget}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: budget-{{.Budget}}, {{$meta}}}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: {{.Name}}}}}
{{- end}}
{{- if .Worker}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker-{{.Worker}}, {{$meta}}}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec: {automountServiceAccountToken: false, containers: [{name: worker, image: "tripod.dev/webapp:v1", imagePullPolicy: Never}]}
{{- end}}
{{- if .Cache}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache, {{$meta}}}
spec:
  replicas: 1
  serviceName: cache
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec: {automountServiceAccountToken: false, containers: [{name: cache, image: "tripod.dev/webapp:{{.Cache}}", imagePullPolicy: Never}]}
{{- end}}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: {{.Name}}, namespace: {{.Namespace}}}
spec:
  resources:
{{- range .Kinds}}
  - {apiVersion: {{.GroupVersion}}, kind: {{.Kind}}, labelSelector: {matchLabels: {chart: {{$.Name}}}}}
{{- end}}
  clusters: {names: [{{index .Clusters 0}}]}
  replicas: {strategy: Duplicate}
  whenLost: Keep
  release:
    trigger: Manual
    debounceSeconds: 1
    minHealthySeconds: 1
    pods: {drainSeconds: 1, maxSurgePercent: 100}
    workloads: [{kind: StatefulSet, name: cache, minAvailablePercent: 0}]
