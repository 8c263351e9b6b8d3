apiVersion: v1
kind: Namespace
metadata: {name: pay}
---
apiVersion: v1
kind: Secret
metadata: {name: ledger-db-credentials, namespace: pay, labels: {app: ledger-db}}
stringData: {database: ledger, client-user: ledger, client-password: released, monitor-password: released, replication-password: released}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: pay, labels: {app: ledger}}
data: {greeting: "你好, grüß Gott"}
---
apiVersion: v1
kind: Service
metadata: {name: ledger-api, namespace: pay}
spec: {selector: {app: ledger-api}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger-api, namespace: pay, labels: {app: ledger-api}}
spec:
  replicas: 4
  selector: {matchLabels: {app: ledger-api}}
  template:
    metadata: {labels: {app: ledger-api}}
    spec: {containers: [{name: api, image: "tripod.dev/ledger-api:dev"}]}
---
apiVersion: tripod.dev/v1alpha1
kind: Cluster
metadata: {name: north-1, labels: {tier: gold}}
spec: {region: north, center: north-1, admission: Accepted, agentAddress: "198.18.0.11:7443", taints: [{key: maintenance, effect: NoPlacement}]}
---
apiVersion: tripod.dev/v1alpha1
kind: Cluster
metadata: {name: north-2}
spec: {region: north, center: north-2, admission: Accepted}
---
apiVersion: tripod.dev/v1alpha1
kind: Cluster
metadata: {name: south-1}
spec: {region: south, center: south-1, admission: Accepted}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: ledger, namespace: pay}
spec:
  resources:
  - {apiVersion: v1, kind: Service, name: ledger-api}
  - {apiVersion: apps/v1, kind: Deployment, name: ledger-api}
  - {apiVersion: v1, kind: ConfigMap, labelSelector: {matchLabels: {app: ledger}}}
  clusters: {regions: [north]}
  spread: [{over: Center, min: 1, max: 2}]
  replicas: {strategy: Divide, by: Weight, weights: {north-1: 3}, survive: 0}
  overrides:
  - clusters: {names: [north-2]}
    patches: [{kind: Deployment, name: ledger-api, jsonPatch: [{op: add, path: /metadata/labels/side, value: second}]}]
  whenLost: Move
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: ledger-db, namespace: pay}
spec:
  driver: postgresql
  protection: ZeroLoss
  members:
  - {cluster: north-1, link: Synchronous, address: "198.18.0.11:30432", parameters: {statefulSet: ledger-db, credentialsSecret: ledger-db-credentials}}
  - {cluster: north-2, link: Synchronous, address: "198.18.0.12:30432", parameters: {statefulSet: ledger-db, credentialsSecret: ledger-db-credentials}}
  - {cluster: south-1, link: Asynchronous, address: "198.18.0.13:30432", parameters: {statefulSet: ledger-db, credentialsSecret: ledger-db-credentials}}
---
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata: {name: ledger, namespace: pay}
spec:
  host: ledger.pay.example.test
  mode: ActiveOnly
  ttlSeconds: 1
  endpoints: [{cluster: north-1, address: 198.18.0.11, port: 30432}, {cluster: north-2, address: 198.18.0.12, port: 30432, weight: 5}, {cluster: south-1, address: 198.18.0.13, port: 30432}]
  drivers: [DNS]
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: ledger, namespace: pay, labels: {tier: core}}
spec:
  placements: [ledger]
  datasets: [ledger-db]
  services: [ledger]
  objectives: {rtoSeconds: 8, rpoSeconds: 0}
  failover: {withinRegion: Automatic, acrossRegions: Approval, holdSeconds: 600}
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: city
spec:
  applications: {}            # all; or labelSelector, or names
  use: Automatic              # Ordered: only when a person orders it
  waves:
  - name: data
    applications:
      names:
      - {namespace: pay, name: ledger}
  - name: channels
    applications:
      labelSelector: {matchLabels: {tier: channel}}
    parallelism: 10
  hooks:
  - name: announce
    at: BeforeRun
    message: {url: https://events.example.test/recovery}
    timeoutSeconds: 2
    onFailure: Continue       # nobody waits for a notice
  - name: stock-follows
    at: BeforeVerify
    wait:
      condition: datasets.exists(d, d.metadata.name == "ledger-db" && d.status.phase == "Steady")
    timeoutSeconds: 30
    onFailure: Pause
  safety: {maxLostFraction: 0.5, minActiveCenters: 2, minVantageCenters: 2}
  approvals: {required: 2, groups: [dr-approvers], expireSeconds: 900}
---
apiVersion: v1
kind: Namespace
metadata: {name: files}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: papers, namespace: files}
spec:
  driver: velero
  protection: Asynchronous
  members: [{cluster: north-1}, {cluster: south-1}]
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: papers, namespace: files}
spec:
  datasets: [papers]
---
apiVersion: tripod.dev/v1alpha1
kind: Isolation
metadata: {name: papers, namespace: files}
spec: {cluster: north-1, kind: Pod, name: papers-1, cause: slow responses}
---
apiVersion: tripod.dev/v1alpha1
kind: BackupPolicy
metadata: {name: papers, namespace: files}
spec:
  application: papers
  schedules: [{cron: "@hourly", keepHours: 48}, {cron: "0 2 * * *", keepHours: 720}]
  stores: [north-1, south-1]
  maxAgeSeconds: 7200
  timeoutSeconds: 600
  hooks:
  - {name: flush, pods: {app: papers}, container: papers, before: [/papers, pause], after: [/papers, resume], timeoutSeconds: 10}
  check: {clusters: [south-1, north-2], image: "registry.example.test/papers:7", command: [/papers, verify], secret: papers, runAsUser: 1000}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: tripod.dev/v1alpha1
kind: KeySpace
metadata: {name: carts, namespace: shop}
spec:
  database: carts
  tables: [{name: carts, key: customer}]
  pinnedKeys: [{key: "42", initialCell: carts-a}]
  cells: [{name: carts-a, initialSlots: 0-999}]
  routing: {service: carts, header: Customer}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: orders-db, namespace: shop}
spec:
  driver: mariadb
  protection: ZeroLoss
  members:
  - {cluster: north-1, link: Synchronous, address: "198.18.0.11:30306", parameters: {statefulSet: orders-db, credentialsSecret: orders-db-credentials, max_connections: "200"}}
  - {cluster: north-2, link: Synchronous, address: "198.18.0.12:30306", parameters: {statefulSet: orders-db, credentialsSecret: orders-db-credentials, max_connections: "200"}}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: files, namespace: shop}
spec:
  driver: csi-addons
  protection: Asynchronous
  members:
  - {cluster: north-1, link: Asynchronous, parameters: {claims: data, replicationClass: btrfs}}
  - {cluster: south-1, link: Asynchronous, parameters: {claims: data, replicationClass: btrfs}}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: images, namespace: shop}
spec:
  driver: hook
  protection: Asynchronous
  members:
  - {cluster: north-1, link: Asynchronous, parameters: {hook: array, claims: images}}
  - {cluster: south-1, link: Asynchronous, parameters: {hook: array, claims: images}}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: storefront, namespace: shop}
spec:
  datasets: [files]
  standby:
    selector: {matchLabels: {app.kubernetes.io/instance: storefront}}
    clusters:
    - {name: north-1, registries: {apps: registry.north.example}, hosts: {web: north-1.example.test}}
    - {name: south-1, registries: {apps: registry.south.example}, hosts: {web: south-1.example.test}}
    include: [{apiVersion: monitoring.coreos.com/v1, resource: servicemonitors}]
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata: {name: payments}
spec:
  applications: {names: [{namespace: pay, name: ledger}]}
  hooks:
  - {name: capacity, at: BeforeRun, scale: {in: Target, name: ledger-api}, drills: Also}
  - {name: traffic, at: AfterRoute, weights: {service: ledger, active: 0, target: 100}}
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata: {name: whole-city}
spec:
  applications: {labelSelector: {matchLabels: {tier: channel}}}
  hooks:
  - {name: books, at: BeforePlan, ask: {text: "Are the day's books closed?"}}
  - {name: payments, at: BeforePlan, plan: {name: payments}, drills: Also}
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryRun
metadata: {name: city-switchover}
spec:
  plan: whole-city
  action: Switchover
  from: {center: north-1}
  to: {center: north-2}
---
apiVersion: tripod.dev/v1alpha1
kind: Approval
metadata: {name: city-switchover-abort}
spec: {run: city-switchover, step: abort, decision: Reject, comment: The maintenance window was cancelled.}
---
apiVersion: tripod.dev/v1alpha1
kind: Tombstone
metadata: {name: retired-settings, namespace: tripod-system}
spec:
  object: {apiVersion: v1, kind: ConfigMap, namespace: pay, name: retired-settings}
  clusters: [north-1]
  reason: The template was deleted.
---
apiVersion: tripod.dev/v1alpha1
kind: ImagePolicy
metadata: {name: production}
spec:
  namespaces: [none]
  registries: [{host: registry.example.test}]
---
apiVersion: tripod.dev/v1alpha1
kind: InspectionPolicy
metadata: {name: default}
spec:
  allow: [{networks: [192.0.2.0/24], ports: [443], namespaces: [pay]}]
---
apiVersion: tripod.dev/v1alpha1
kind: TerminalPolicy
metadata: {name: bank}
spec:
  clusters: ["south-*"]
  rules:
  - name: look
    groups: ["oidc:dba"]
    namespaces: [pay]
    runAs: {user: terminal}
    programs: [{command: [df], moreArguments: Allowed}, {command: [cat, "/var/log/*"]}]
  - name: shell
    groups: ["oidc:dba"]
    ways: [Exec, Debug]
    maxDuration: 30m
    approval: {groups: ["oidc:security"]}
---
apiVersion: tripod.dev/v1alpha1
kind: TerminalSession
metadata: {name: ended-session}
spec: {user: "oidc:dba-1", cluster: south-1, namespace: pay, pod: ledger-db-0, way: Exec, command: [df], policy: bank, rule: look, maxDuration: 1h0m0s}
status: {phase: Ended, member: hub-a, startedAt: "2026-11-21T10:00:00Z", endedAt: "2026-11-21T10:00:02Z", reason: the program has ended}
---
apiVersion: tripod.dev/v1alpha1
kind: FleetQuota
metadata: {name: compute, namespace: default}
spec:
  hard: {pods: 1000, requests.cpu: "500"}
---
apiVersion: tripod.dev/v1alpha1
kind: FreezeWindow
metadata: {name: month-end}
spec:
  reason: The books are being closed.
  namespaces: [pay]
  recurring: {schedule: "0 20 28 * *", durationMinutes: 600, timeZone: Asia/Shanghai}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prices, namespace: shop}
data: {tea: "3"}
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: prices, namespace: shop}
spec:
  resources: [{apiVersion: v1, kind: ConfigMap, name: prices}]
  clusters: {regions: [west]} # No cluster matches, because this hub has no agents.
  release: {trigger: Manual, debounceSeconds: 1, pods: {drainSeconds: 5}}
---
apiVersion: tripod.dev/v1alpha1
kind: ReleaseOrder
metadata: {name: friday, namespace: shop}
spec:
  applications:
  - {name: prices, revision: 1, migrations: [{name: schema, job: {image: "registry.example.test/prices:1"}}]}
  stages:
  - {name: canary, canary: {trafficPercent: 10}, soakSeconds: 60}
  - {name: centers, oneAtATime: Center, groupPercents: [50, 100], approval: {required: 2}}
  checks:
  - {name: errors, prometheus: {service: prometheus, query: 'sum(errors{pod=~"$(pods)"})'}, limits: {max: "0.05"}}
---
apiVersion: tripod.dev/v1alpha1
kind: CronJobHistory
# No cluster has this CronJob, so only the finalizer keeps the hub from removing its history.
metadata: {name: settle, namespace: shop, finalizers: [example.test/keep]}
spec: {cronJob: settle}
---
apiVersion: tripod.dev/v1alpha1
kind: ApplicationHistory
metadata: {name: removed, namespace: shop}
spec:
  objectives: {rtoSeconds: 30}
  outages: [{startedAt: "2026-05-01T00:00:00.000000Z", endedAt: "2026-05-01T00:02:31.000000Z", source: Probe}]
