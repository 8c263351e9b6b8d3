# A kustomization that adapts deploy/traefik to a lab cluster, which has neither a registry nor a load balancer.
resources: [manifests.yaml]
replicas: [{name: traefik, count: 1}]
secretGenerator:
- name: tripod-peer-tls
  namespace: edge
  type: kubernetes.io/tls
  files: [tls.crt, tls.key, ca.crt]
  options: {disableNameSuffixHash: true}
patches:
# Mounting the binary saves importing 260 MB into each node. The image provides only the dynamic loader.
- patch: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: traefik, namespace: edge}
    spec:
      template:
        spec:
          containers:
          - name: traefik
            image: tripod.dev/postgresql:15
            volumeMounts: [{name: binary, mountPath: /usr/bin/traefik, readOnly: true}]
          volumes: [{name: binary, hostPath: {path: /run/tripod/bin/traefik, type: File}}]
- patch: |
    apiVersion: v1
    kind: Service
    metadata: {name: public, namespace: edge}
    spec:
      type: NodePort
      ports: [{port: 80, nodePort: WEB_PORT}, {port: 443, nodePort: 30083}, {port: 9443, nodePort: PEER_PORT}]
- patch: |
    apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata:
      name: public
      namespace: edge
      annotations: {tripod.dev/peer-addresses: "NODE_ADDRESS:PEER_PORT"}
