# A replica that runs as root, with the archiver's sidecar.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: pay}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      imagePullSecrets: [{name: registry}, {name: missing}]
      initContainers:
      - {name: guard, image: "guard:1", command: [/tripod-guard, install, /tripod/tripod-guard], volumeMounts: [{name: tripod, mountPath: /tripod}]}
      containers:
      - name: postgres
        image: postgres:17
        command: [/tripod/tripod-guard, run, --port=5433, --programs=/opt/pg/bin]
        ports: [{name: sql, containerPort: 5433}]
        securityContext: {runAsUser: 0, capabilities: {add: [CHOWN, SETUID]}}
        resources: {limits: {cpu: 500m, memory: 256Mi}}
        volumeMounts:
        - {name: tripod, mountPath: /tripod}
        - {name: data, mountPath: /var/lib/tripod-db}
        - {name: credentials, mountPath: /etc/tripod-db}
        - {name: guard, mountPath: /etc/tripod-guard}
      - {name: archiver, image: "archiver:1", command: [/tripod/tripod-guard, archive, run, --port=5433]}
      volumes:
      - {name: tripod, emptyDir: {}}
      - {name: credentials, secret: {secretName: db-credentials}}
      - {name: guard, secret: {secretName: tripod-guard-db}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: disks, resources: {requests: {storage: 10Gi}}}
---
apiVersion: v1
kind: Secret
metadata: {name: db-credentials, namespace: pay}
data: {password: c2VjcmV0}
---
apiVersion: v1
kind: Secret
metadata: {name: registry, namespace: pay}
type: kubernetes.io/dockerconfigjson
data: {.dockerconfigjson: e30=}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db-clients, namespace: pay}
spec:
  podSelector: {matchLabels: {app: db}}
  policyTypes: [Ingress]
  ingress:
  - {from: [{podSelector: {matchLabels: {app: api}}}], ports: [{port: sql}]}
  - {from: [{podSelector: {matchLabels: {app: prometheus}}}], ports: [{port: 9187}]}
