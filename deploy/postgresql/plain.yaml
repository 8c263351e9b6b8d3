# A PostgreSQL as it is before Tripod, for docs/protect-a-database.md. The lab's image is laid out
# like the official postgres:15, which works here too.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Secret
metadata: {name: postgres, namespace: shop}
stringData: {POSTGRES_USER: shop, POSTGRES_PASSWORD: shop-demo-only}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: shop}
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: shop}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      containers:
      - name: postgres
        image: tripod.dev/postgres:15
        args: [-c, max_connections=150, -c, shared_preload_libraries=pg_stat_statements]
        envFrom: [{secretRef: {name: postgres}}]
        readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, initialDelaySeconds: 60, timeoutSeconds: 5}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
