# The values of the Helm chart and of `tripodctl agent-manifest --values`.

# Only Helm needs these four values. tripodctl gets them from the hub.
cluster: ""    # the cluster's name in the hub
hub: []        # the address of every hub member, HOST or HOST:6444
hubAPI: []     # HOST:PORT of every member's Kubernetes API, if the port is not 6443
joinToken: ""  # from `tripodctl join-token`; or create the Secret tripod-agent-join with the key token

# The port where the agents of other clusters reach this agent: a node port if it is
# 30000 to 32767, otherwise a load balancer's port. --agent-address sets it.
peerPort: 0
# While peerPort is 0, expose the agent on a node port that Kubernetes chooses. Without
# either, databases with a replica in this cluster stop while the hub is down.
autoNodePort: true

# The image is REGISTRY/agent:VERSION. A complete name in image overrides it, also during upgrades.
registry: tripod.dev
image: ""
imagePullSecrets: []  # [{name: SECRET}], in tripod-system

replicas: 2
logLevel: info
# Features for which the agent gets no permissions: datasets, volumes, placement, roles, clusterroles, backups, standby, gateway, traffic, isolation, cloudnativepg.
without: []
# Allows hub members to forward users' requests without the tunnel, for spec.access.mode Direct.
direct: false
# http://[USER:PASSWORD@]HOST:PORT of a proxy for the connections to the hub.
proxy: ""

architectures: [amd64, arm64]
nodeSelector: {kubernetes.io/os: linux}
tolerations: []  # added to the agent's own
podLabels: {}  # for example, {sidecar.istio.io/inject: "false"}
podAnnotations: {}
resources:
  requests: {cpu: 200m, memory: 64Mi}
  limits: {memory: 1Gi}
priorityClassName: system-cluster-critical
priorityQuota: true  # a ResourceQuota for the priority class, which GKE requires

# The image runs as user 65532. No ID is set here, so that OpenShift can assign its own.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
# The level of Pod Security to enforce in tripod-system. The agent passes "restricted".
podSecurity: ""

# A NetworkPolicy that allows the agent's connections, for a namespace that denies all others.
networkPolicy:
  enabled: false
  # If set, the only CIDRs that the agent may exchange traffic with, besides the cluster's pods.
  # Include the hub members, the API server, and the nodes and load balancers of every cluster.
  networks: []
