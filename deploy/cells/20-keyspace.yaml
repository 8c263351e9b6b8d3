# The ledger's accounts are divided among three cells. Each cell has a database replica and an API pod in every center.
apiVersion: tripod.dev/v1alpha1
kind: KeySpace
metadata: {name: accounts, namespace: bank}
spec:
  keyType: Numeric
  slots: 1000
  database: ledger
  tables:
  - {name: accounts, key: id}
  - {name: entries, key: account}
  - {name: inbox, key: account}
  - {name: outbox, key: account}
  localTables:
  - {name: rates}
  routing: {service: ledger-api, pathPrefix: /accounts/}
  cells:
  - {name: ledger-a, home: north-1}
  - {name: ledger-b, home: north-2}
  - {name: ledger-c, home: south-1}
  # This optional cell holds the exchange rates, which every center reads from its own replica.
  # - {name: ledger-global, home: north-1, role: Global}
  template:
    counters: {databasePort: 30501, apiPort: 30551}
    objects:
    - apiVersion: v1
      kind: Service
      metadata: {name: "${cell}-db"}
      spec:
        type: NodePort
        selector: {app: ledger-db, cell: "${cell}"}
        ports:
        - {name: postgresql, port: 5432, targetPort: 5432, nodePort: "${{databasePort}}"}

    # docs/databases.md explains this StatefulSet.
    - apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: "${cell}-db"}
      spec:
        replicas: 1
        serviceName: ${cell}-db
        updateStrategy: {type: OnDelete}
        selector:
          matchLabels: {app: ledger-db, cell: "${cell}"}
        template:
          metadata:
            labels: {app: ledger-db, cell: "${cell}"}
          spec:
            automountServiceAccountToken: false
            initContainers:
            - name: guard
              image: tripod.dev/guard:dev
              command: [/tripod-guard, install, /tripod/tripod-guard]
              securityContext: {allowPrivilegeEscalation: false}
              volumeMounts:
              - {name: tripod, mountPath: /tripod}
            containers:
            - name: database
              image: tripod.dev/postgresql:15
              command: [/tripod/tripod-guard, run, --volume=/var/lib/tripod-db, --secrets=/etc/tripod-db, --credentials=/etc/tripod-guard]
              env:
              - name: POD_IP
                valueFrom: {fieldRef: {fieldPath: status.podIP}}
              ports:
              - {name: postgresql, containerPort: 5432}
              securityContext:
                runAsUser: 0
                runAsGroup: 0
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
                  add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              volumeMounts:
              - {name: tripod, mountPath: /tripod, readOnly: true}
              - {name: volume, mountPath: /var/lib/tripod-db}
              - {name: credentials, mountPath: /etc/tripod-db, readOnly: true}
              - {name: guard, mountPath: /etc/tripod-guard, readOnly: true}
            volumes:
            - name: tripod
              emptyDir: {}
            # Use a volumeClaimTemplate in a cluster that has several nodes.
            - name: volume
              hostPath: {path: "/var/lib/bank/${cell}", type: DirectoryOrCreate}
            - name: credentials
              secret: {secretName: ledger-credentials, defaultMode: 0400}
            - name: guard
              secret: {secretName: "tripod-guard-${cell}-db", defaultMode: 0400}

    # Only clients that bypass the gateways need the node port.
    - apiVersion: v1
      kind: Service
      metadata: {name: "${cell}-api"}
      spec:
        type: NodePort
        selector: {app: ledger-api, cell: "${cell}"}
        ports:
        - {name: http, port: 80, targetPort: 8080, nodePort: "${{apiPort}}"}

    # The source code of this service is in test/multikind/internal/cellapi.
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: "${cell}-api"}
      spec:
        replicas: 1
        selector:
          matchLabels: {app: ledger-api, cell: "${cell}"}
        template:
          metadata:
            labels: {app: ledger-api, cell: "${cell}"}
          spec:
            automountServiceAccountToken: false
            containers:
            - name: api
              image: tripod.dev/ledger-api:dev
              env:
              - {name: CELL, value: "${cell}"}
              - {name: DATABASE_URL, value: "postgresql://ledger@${cell}-db/ledger?sslmode=require&connect_timeout=2&pool_max_conns=4"}
              - {name: GLOBAL_DATABASE_URL, value: "postgresql://ledger@ledger-global-ro/ledger?sslmode=require&connect_timeout=2"}
              - {name: CELL_ADDRESS, value: "public.edge"}
              - {name: API_HOST, value: api.bank.example.test}
              - name: PGPASSWORD
                valueFrom: {secretKeyRef: {name: ledger-credentials, key: client-password}}
              - name: NODE_NAME
                valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
              ports:
              - {name: http, containerPort: 8080}
              startupProbe:
                httpGet: {path: /healthz, port: http}
                periodSeconds: 1
                failureThreshold: 60
              securityContext:
                runAsNonRoot: true
                runAsUser: 65532
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                seccompProfile: {type: RuntimeDefault}
              resources:
                requests: {cpu: 50m, memory: 32Mi}

    - apiVersion: tripod.dev/v1alpha1
      kind: Placement
      metadata: {name: "${cell}"}
      spec:
        resources:
        - {apiVersion: v1, kind: Service, name: "${cell}-db"}
        - {apiVersion: apps/v1, kind: StatefulSet, name: "${cell}-db"}
        - {apiVersion: v1, kind: Service, name: "${cell}-api"}
        - {apiVersion: apps/v1, kind: Deployment, name: "${cell}-api"}
        clusters:
          names: [north-1, north-2, south-1]
        replicas: {strategy: Duplicate}
        whenLost: Keep

    # The hub makes the cell's home the primary, and the nearest other center its synchronous standby.
    - apiVersion: tripod.dev/v1alpha1
      kind: Dataset
      metadata: {name: "${cell}-db"}
      spec:
        driver: postgresql
        protection: ZeroLoss
        minimumReplicas: 2
        members:
        - {cluster: north-1, address: "192.0.2.11:${databasePort}", parameters: {credentialsSecret: ledger-credentials}}
        - {cluster: north-2, address: "192.0.2.12:${databasePort}", parameters: {credentialsSecret: ledger-credentials}}
        - {cluster: south-1, address: "192.0.2.13:${databasePort}", parameters: {credentialsSecret: ledger-credentials}}

    - apiVersion: tripod.dev/v1alpha1
      kind: GlobalService
      metadata: {name: "${cell}-db"}
      spec:
        host: ${cell}-db.bank.example.test
        mode: ActiveOnly
        drivers: [DNS, Service]
        clusterServices:
        - {name: "${cell}-rw", port: 5432}
        - {name: "${cell}-ro", port: 5432, role: Read}
        endpoints:
        - {cluster: north-1, address: 192.0.2.11, port: "${{databasePort}}"}
        - {cluster: north-2, address: 192.0.2.12, port: "${{databasePort}}"}
        - {cluster: south-1, address: 192.0.2.13, port: "${{databasePort}}"}

    - apiVersion: tripod.dev/v1alpha1
      kind: GlobalService
      metadata: {name: "${cell}-api"}
      spec:
        host: ${cell}.bank.example.test
        mode: ActiveOnly
        drivers: [DNS, Gateway]
        http:
          gateway: {namespace: edge, name: public}
          backend: {name: "${cell}-api", port: 80}
        endpoints:
        - {cluster: north-1, address: 192.0.2.11, port: 30082}
        - {cluster: north-2, address: 192.0.2.12, port: 30082}
        - {cluster: south-1, address: 192.0.2.13, port: 30082}

    # Because acrossRegions is not set, the hub makes it Automatic for ledger-c, whose synchronous standby is in the other region.
    - apiVersion: tripod.dev/v1alpha1
      kind: Application
      metadata: {name: "${cell}"}
      spec:
        placements: ["${cell}"]
        datasets: ["${cell}-db"]
        services: ["${cell}-db", "${cell}-api"]
        objectives: {rtoSeconds: 15, rpoSeconds: 0}
        failover: {withinRegion: Automatic}
