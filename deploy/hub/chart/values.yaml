# One release is one member of the hub.

# The member's hub.yaml (`tripod-hub --help`), without dataDir and hubTokenFile.
# Without members it is a hub of one member, at RELEASE.NAMESPACE.svc.
config:
  name: hub-a
  # bootstrap: true  # on exactly one member
  # members:
  # - {name: hub-a, region: north, center: north-1, address: hub-a.example.test}
  # - {name: hub-b, region: north, center: north-2, address: hub-b.example.test}
  # - {name: hub-c, region: south, center: south-1, address: hub-c.example.test}
  # dns: {listen: ":5353", zones: [pay.example.test]}  # the Service has it on port 53

# Your Secret with the key hub-token, the same in every cluster. Each of its keys is a
# file in /etc/tripod/secret, for authenticationConfigFile and the like.
secret: tripod-hub

# The member's address must lead to this Service. Give LoadBalancer
# when other clusters must reach the member.
service: {type: ClusterIP, annotations: {}}
# With true, the address is that of a node; choose the node with nodeSelector.
hostNetwork: false

# The claim outlives the release. An empty className is the cluster's default.
storage: {size: 32Gi, className: ""}

# The image is REGISTRY/hub:VERSION, or the whole name in image.
registry: tripod.dev
image: ""
imagePullSecrets: []
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
priorityClassName: ""
resources:
  requests: {cpu: 500m, memory: 1Gi}
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroup: 65532  # left out on OpenShift, which assigns its own
  fsGroupChangePolicy: OnRootMismatch
