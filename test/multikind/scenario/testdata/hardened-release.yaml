apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      imagePullSecrets: [{name: registry}]
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: web
        image: REGISTRY/web:1
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        resources: {limits: {cpu: 10m, memory: 32Mi}}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: web}
spec:
  resources: [{apiVersion: apps/v1, kind: Deployment, name: web}, {apiVersion: v1, kind: Secret, name: registry}]
  release: {trigger: Automatic, debounceSeconds: 1, minHealthySeconds: 1}
