{{- $labels := dict "app.kubernetes.io/instance" .Release.Name | toJson }}
apiVersion: v1
kind: ConfigMap
metadata: {name: storefront, labels: {{ $labels }}}
data: {greeting: {{ .Values.greeting }}}
---
{{- if .Values.banner }}
apiVersion: v1
kind: ConfigMap
metadata: {name: banner, labels: {{ $labels }}}
data: {text: sale}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata: {name: storefront, labels: {{ $labels }}}
stringData: {password: open-sesame}
---
apiVersion: v1
kind: Service
metadata: {name: storefront, labels: {{ $labels }}}
spec:
  selector: {{ $labels }}
  ports: [{port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: storefront, labels: {{ $labels }}}
spec:
  rules:
  - host: shop.{{ .Values.domain }}
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: storefront, port: {number: 80}}}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: storefront, labels: {{ $labels }}}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: tripod.dev/pause:dev
        imagePullPolicy: Never
        envFrom: [{configMapRef: {name: storefront}}, {secretRef: {name: storefront}}]
