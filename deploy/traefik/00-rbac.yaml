apiVersion: v1
kind: Namespace
metadata: {name: edge}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik, namespace: edge}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: edge-traefik}
rules:
- {apiGroups: [""], resources: [configmaps, namespaces, secrets, services], verbs: [get, list, watch]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, list, watch]}
- {apiGroups: [gateway.networking.k8s.io, traefik.io], resources: ["*"], verbs: [get, list, watch]}
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies/status, gatewayclasses/status, gateways/status, grpcroutes/status, httproutes/status, tlsroutes/status]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: edge-traefik}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edge-traefik}
subjects:
- {kind: ServiceAccount, name: traefik, namespace: edge}
