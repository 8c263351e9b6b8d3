# The application: nothing in it knows of clusters.
apiVersion: v1
kind: Service
metadata:
  name: ledger-api
  namespace: pay
  labels: {app: ledger-api}
spec:
  selector: {app: ledger-api}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ledger-api
  namespace: pay
  labels: {app: ledger-api}
spec:
  replicas: 2
  selector:
    matchLabels: {app: ledger-api}
  template:
    metadata:
      labels: {app: ledger-api}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: api
        image: tripod.dev/ledger-api:dev
        imagePullPolicy: IfNotPresent
        env:
        - name: DATABASE_URL
          valueFrom: {secretKeyRef: {name: ledger-db-credentials, key: url}}
        - name: NODE_NAME
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 2
        livenessProbe:
          httpGet: {path: /healthz, port: http}
        securityContext:
          runAsNonRoot: true
          runAsUser: 65532
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 50m, memory: 32Mi}
