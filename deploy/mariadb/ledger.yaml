apiVersion: v1
kind: Namespace
metadata:
  name: pay
---
# An example. In production the passwords come from where your secrets live.
apiVersion: v1
kind: Secret
metadata:
  name: ledger-db-credentials
  namespace: pay
  labels: {app: ledger-db}
type: Opaque
stringData:
  database: ledger
  client-user: ledger
  client-password: ledger-demo-only
  monitor-password: monitor-demo-only
  replication-password: replication-demo-only
---
# One copy of the database in every cluster that the placement selects. Which of
# them is the primary is not in the manifest: the guard asks for it.
apiVersion: v1
kind: Service
metadata:
  name: ledger-db
  namespace: pay
  labels: {app: ledger-db}
spec:
  type: NodePort
  selector: {app: ledger-db}
  ports:
  - {name: mariadb, port: 3306, targetPort: 3306, nodePort: {{.Port}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ledger-db
  namespace: pay
  labels: {app: ledger-db}
spec:
  replicas: 1
  serviceName: ledger-db
  # A new template must not restart all copies at once (docs/databases.md#planned-changes).
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: ledger-db}
  template:
    metadata:
      labels: {app: ledger-db}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      initContainers:
      - name: guard
        image: tripod.dev/guard:dev
        imagePullPolicy: IfNotPresent
        command: [/tripod-guard, install, /tripod/tripod-guard]
        securityContext: {allowPrivilegeEscalation: false}
        volumeMounts:
        - {name: tripod, mountPath: /tripod}
      containers:
      - name: database
        image: tripod.dev/mariadb:10.11
        imagePullPolicy: IfNotPresent
        command:
        - /tripod/tripod-guard
        - run
        - --driver=mariadb
        - --volume=/var/lib/tripod-db
        - --secrets=/etc/tripod-db
        - --credentials=/etc/tripod-guard
        env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        ports:
        - {name: mariadb, containerPort: 3306}
        # The guard is root to own the volume and to kill; the database is not.
        securityContext:
          runAsUser: 0
          runAsGroup: 0
          allowPrivilegeEscalation: false
          capabilities:
            drop: [ALL]
            add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        volumeMounts:
        - {name: tripod, mountPath: /tripod, readOnly: true}
        - {name: volume, mountPath: /var/lib/tripod-db}
        - {name: credentials, mountPath: /etc/tripod-db, readOnly: true}
        - {name: guard, mountPath: /etc/tripod-guard, readOnly: true}
      volumes:
      - name: tripod
        emptyDir: {}
      # A folder of the node; with a storage class, a volumeClaimTemplate instead.
      - name: volume
        hostPath: {path: /var/lib/ledger-mariadb, type: DirectoryOrCreate}
      - name: credentials
        secret: {secretName: ledger-db-credentials, defaultMode: 0400}
      # Made by the cluster's agent for this dataset alone; the pod waits for it.
      - name: guard
        secret: {secretName: tripod-guard-ledger-db, defaultMode: 0400}
---
# With the StatefulSet's name, the budget makes `kubectl drain` wait until Tripod has moved the
# primary or replaced the synchronous standby.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ledger-db
  namespace: pay
  labels: {app: ledger-db}
spec:
  minAvailable: 1
  # A database that does not run blocks no drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: ledger-db}
---
# What moves together, where, and under which protection.
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata:
  name: ledger-db
  namespace: pay
spec:
  resources:
  - {apiVersion: v1, kind: Secret, name: ledger-db-credentials}
  - {apiVersion: v1, kind: Service, name: ledger-db}
  - {apiVersion: apps/v1, kind: StatefulSet, name: ledger-db}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, name: ledger-db}
  clusters:
    names: [{{range $i, $c := .Clusters}}{{if $i}}, {{end}}{{$c.Name}}{{end}}]
  replicas: {strategy: Duplicate}
  whenLost: Keep
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata:
  name: ledger-db
  namespace: pay
spec:
  driver: mariadb
  protection: ZeroLoss
{{- if gt (len .Clusters) 2}}
  minimumReplicas: 2
{{- end}}
  members:
{{- range $i, $c := .Clusters}}
  - cluster: {{.Name}}
    link: {{if lt $i 2}}Synchronous{{else}}Asynchronous{{end}}
    address: {{.Address}}:{{$.Port}}
    parameters: {statefulSet: ledger-db, credentialsSecret: ledger-db-credentials}
{{- end}}
---
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata:
  name: ledger
  namespace: pay
spec:
  host: {{.Host}}
  mode: ActiveOnly
  ttlSeconds: 1
  endpoints:
{{- range .Clusters}}
  - {cluster: {{.Name}}, address: {{.Address}}, port: {{$.Port}}}
{{- end}}
  drivers: [DNS]
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata:
  name: ledger
  namespace: pay
  labels: {tier: core}
spec:
  placements: [ledger-db]
  datasets: [ledger-db]
  services: [ledger]
  objectives: {rtoSeconds: 8, rpoSeconds: 0}
  failover: {withinRegion: Automatic, acrossRegions: Approval}
