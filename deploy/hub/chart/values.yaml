# Each Helm release runs one hub member.

# The member's hub.yaml (`tripod-hub --help`), without dataDir and hubTokenFile.
# Without members, the hub has one member at RELEASE.NAMESPACE.svc.
config:
  name: hub-a
  # bootstrap: true  # on exactly one member
  # members:
  # - {name: hub-a, region: north, center: north-1, address: hub-a.example.test}
  # - {name: hub-b, region: north, center: north-2, address: hub-b.example.test}
  # - {name: hub-c, region: south, center: south-1, address: hub-c.example.test}
  # dns: {listen: ":5353", zones: [pay.example.test]}  # the Service exposes it on port 53

# Your Secret with the key hub-token, the same in every cluster. Each of its keys is a
# file in /etc/tripod/secret, for authenticationConfigFile and the like.
secret: tripod-hub

# The member's address must lead to this Service. Use LoadBalancer
# if other clusters must reach the member.
service: {type: ClusterIP, annotations: {}}
# If true, the member's address is a node's address. Choose the node with nodeSelector.
hostNetwork: false

# The volume claim remains after an uninstall. An empty className selects the cluster's default.
storage: {size: 32Gi, className: ""}

# The image is REGISTRY/hub:VERSION, unless image has a complete name.
registry: tripod.dev
image: ""
imagePullSecrets: []
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
podLabels: {}  # for example, {sidecar.istio.io/inject: "false"}
podAnnotations: {}
priorityClassName: ""
resources:
  requests: {cpu: 500m, memory: 1Gi}
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroup: 65532  # omitted on OpenShift, which assigns its own
  fsGroupChangePolicy: OnRootMismatch

# A NetworkPolicy that allows the member's connections, for a namespace that denies all others.
networkPolicy:
  enabled: false
  # If set, the only CIDRs that the member may exchange traffic with, besides the cluster's pods.
  # Include the other members, every cluster, the hub's users and its identity provider.
  networks: []
