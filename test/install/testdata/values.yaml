registry: registry.example.test/tripod
imagePullSecrets: [{name: registry}]
nodeSelector: {kubernetes.io/arch: arm64}
tolerations:
- {key: dedicated, operator: Exists}
resources:
  limits: {memory: 2Gi}
proxy: http://proxy.example.test:3128
podSecurity: restricted
without: [clusterroles]
