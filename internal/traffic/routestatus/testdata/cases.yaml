# The Go package and the console's model must both give these results: the state with the number of problems, and then each flow.
DNS divides by weight among the endpoints that serve:
  spec:
    mode: AllHealthy
    endpoints:
    - {cluster: a, weight: 2}
    - {cluster: b, weight: 1}
    - {cluster: c, weight: 0}
    - {cluster: d, weight: 1, state: Drained}
    - {cluster: e, weight: 1, address: "::1", port: 80}
    - {cluster: f, weight: 1}
  status: {epoch: 1, active: [a, b, c, d, e], silent: ["[::1]:80"], conditions: &switched [{type: Switched, status: "True"}]}
  want: [Proven 0, DNS default a=66.7 b=33.3 c:ZeroWeight d:Drained e:ProbeFailed f:OutOfService]
the active cluster serves with weight 0 and a failed probe:
  spec: {mode: ActiveOnly, endpoints: [{cluster: a, address: 127.0.0.1, port: 80}, {cluster: b, weight: 1}]}
  status: {epoch: 1, active: [a], silent: ["127.0.0.1:80"], conditions: *switched}
  want: [Proven 1, DNS default a=100 b:Standby]
a DNS change is pending until the driver has applied it:
  metadata: {generation: 2}
  spec: {endpoints: [{cluster: a}]}
  status: {epoch: 1, observedGeneration: 2, active: [a], conditions: *switched}
  want: [Pending 1, DNS default a=100]
a host that is taken fails:
  spec: {endpoints: [{cluster: a}]}
  status: {conditions: [{type: Switched, status: "False", reason: HostTaken}]}
  want: [Failed 2, DNS default a:Standby]
a lost cluster is outdated and does not delay the proof:
  spec:
    mode: AllHealthy
    drivers: [Gateway]
    endpoints: &four [{cluster: a, weight: 1}, {cluster: b, weight: 1}, {cluster: c, weight: 1}, {cluster: d, weight: 1}]
  status:
    epoch: 1
    active: [a, b, c]
    conditions: *switched
    sites: [{cluster: d, lost: true}]
    clusters:
    - cluster: a
      epoch: 1
      state: Proven
      backendReady: true
      targets:
      - {match: default, reason: Weighted, destinations: &toA [{cluster: a, weight: 1}]}
      - {match: cookie beta=1, reason: Rule, destinations: *toA}
    - {cluster: b, epoch: 1, state: Proven}
    - {cluster: c, epoch: 1, state: Proven, backendReady: true, addresses: [x]}
    - {cluster: d, epoch: 1, state: Failed, targets: [{match: default, destinations: *toA}]}
  want: [Proven 0, a default a=100 b:NoReadyBackend c:Unreachable d:Lost, a cookie beta=1 a=100, d default outdated a=100]
reads depend on lag and distance, and the proof of an old epoch does not count:
  spec: {drivers: [Service], endpoints: *four}
  status:
    epoch: 2
    active: [b]
    conditions: *switched
    sites: [{cluster: a, readable: true}, {cluster: b, readable: true}, {cluster: d, readable: true}]
    clusters:
    - {cluster: a, epoch: 2, state: Proven, backendReady: true, targets: [{match: read, reason: WithinLag, destinations: *toA}]}
    - {cluster: b, epoch: 2, state: Proven, backendReady: true, addresses: [x]}
    - {cluster: d, epoch: 1, state: Proven, backendReady: true}
  want: [Pending 2, a read a=100 b:Farther c:Lagging d:NoAddress]
a suspended route is not proven:
  spec: {drivers: [Service], endpoints: [{cluster: a}]}
  status: {epoch: 1, suspended: true, conditions: *switched, clusters: [{cluster: a, epoch: 1, suspended: true, state: Proven, targets: [{match: default, reason: Suspended}]}]}
  want: [Suspended 1, a default]
a route without any surviving cluster is not proven:
  spec: {drivers: [Service], endpoints: [{cluster: a}]}
  status: {epoch: 1, conditions: *switched, sites: [{cluster: a, lost: true}]}
  want: [Failed 1]
