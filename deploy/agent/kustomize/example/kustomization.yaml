## Copy this directory beside base. Set the cluster's name, the hub's addresses and your registry, and uncomment the
## options that your cluster needs. An upgrade replaces base and does not change your copy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
secretGenerator:
- name: tripod-agent-join
  namespace: tripod-system
  files: [token]  # tripodctl join-token frankfurt-1 --region R --center C > token
- name: tripod-agent-settings  # any flag of tripod-agent, as a variable
  namespace: tripod-system
  literals:
  - TRIPOD_CLUSTER=frankfurt-1
  - TRIPOD_HUB=192.0.2.1,192.0.2.2,192.0.2.3
  # - TRIPOD_HUB_PROXY=http://proxy.example.test:3128
images:
- {name: tripod.dev/agent, newName: registry.example.test/tripod/agent}
patches:
# - target: {kind: Namespace}
#   patch: |
#     - {op: add, path: /metadata/labels/pod-security.kubernetes.io~1enforce, value: restricted}
# - target: {kind: Deployment}
#   patch: |
#     - {op: add, path: /spec/template/spec/imagePullSecrets, value: [{name: registry}]}
#     - {op: add, path: /spec/template/spec/nodeSelector/kubernetes.io~1arch, value: arm64}
#     - {op: add, path: /spec/template/spec/tolerations/-, value: {key: dedicated, operator: Exists}}
#     - {op: add, path: /spec/template/spec/containers/0/resources/limits/memory, value: 2Gi}
## Removes the permissions of the feature clusterroles. Backups go with it, because a restore can write anything.
# - target: {name: tripod-agent-(clusterroles|backups|inline-volumes|new-volumes.*)}
#   patch: '{$patch: delete, kind: any, metadata: {name: any}}'
## The agent needs clusterroles to set up its webhook.
# - target: {kind: MutatingWebhookConfiguration}
#   patch: '{$patch: delete, kind: any, metadata: {name: any}}'
# - target: {name: tripod-agent-webhook}
#   patch: '{$patch: delete, kind: any, metadata: {name: any}}'
