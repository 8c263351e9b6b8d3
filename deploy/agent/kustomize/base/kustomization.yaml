# `make release` writes agent.yaml beside this file, from the Helm chart. An overlay
# gives the cluster's name, the hub and the token: see ../example.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [agent.yaml]
patches:
- patch: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: tripod-agent, namespace: tripod-system}
    spec:
      template:
        spec:
          containers:
          - name: agent
            args: [--join-token-file=/etc/tripod/join/token]
            envFrom: [{secretRef: {name: tripod-agent-settings}}]
