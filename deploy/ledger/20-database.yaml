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
  - {name: postgresql, port: 5432, targetPort: 5432, nodePort: {{.Port}}}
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
  # Tripod replaces the pods, one cluster after the other (docs/databases.md).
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
        image: tripod.dev/postgresql:15
        imagePullPolicy: IfNotPresent
        command:
        - /tripod/tripod-guard
        - run
        - --volume=/var/lib/tripod-db
        - --secrets=/etc/tripod-db
        - --credentials=/etc/tripod-guard
        env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        ports:
        - {name: postgresql, containerPort: 5432}
        # The guard is root to own the volume and to kill; the database is not.
        securityContext:
          runAsUser: 0
          runAsGroup: 0
          allowPrivilegeEscalation: false
          capabilities:
            drop: [ALL]
            add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]
        resources:
          requests: {cpu: 100m, memory: 192Mi}
        volumeMounts:
        - {name: tripod, mountPath: /tripod, readOnly: true}
        - {name: volume, mountPath: /var/lib/tripod-db}
        - {name: credentials, mountPath: /etc/tripod-db, readOnly: true}
        - {name: guard, mountPath: /etc/tripod-guard, readOnly: true}
        - {name: shm, mountPath: /dev/shm}
      volumes:
      # Parallel queries share memory there; a container's own has 64 MiB.
      - name: shm
        emptyDir: {medium: Memory}
      - name: tripod
        emptyDir: {}
      # A folder of the node; with a storage class, a volumeClaimTemplate instead.
      - name: volume
        hostPath: {path: {{.HostPathRoot}}, type: DirectoryOrCreate}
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
