apiVersion: v1
kind: ServiceAccount
metadata: {name: api, namespace: pay}
secrets: [{name: git-credentials}]
imagePullSecrets: [{name: registry}]
