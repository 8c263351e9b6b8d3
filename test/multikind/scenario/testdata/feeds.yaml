# Miniflux and its PostgreSQL, as a team runs them before Tripod. The image holds only the Miniflux binary.
apiVersion: v1
kind: Namespace
metadata: {name: feeds}
---
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: feeds}
stringData: {POSTGRES_USER: feeds, POSTGRES_PASSWORD: first-password}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: feeds}
spec:
  selector: {app: db}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: feeds}
spec:
  serviceName: db
  replicas: 1
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: postgres
        image: tripod.dev/postgres:15
        args: [-c, shared_buffers=32MB]
        envFrom: [{secretRef: {name: db}}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 5}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: miniflux, namespace: feeds}
spec:
  replicas: 1
  selector: {matchLabels: {app: miniflux}}
  template:
    metadata: {labels: {app: miniflux}}
    spec:
      containers:
      - name: miniflux
        image: example.test/miniflux:2
        env:
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: POSTGRES_PASSWORD}}}
        - {name: DATABASE_URL, value: "postgres://feeds:$(PASSWORD)@db/feeds?sslmode=disable"}
        - {name: LISTEN_ADDR, value: ":8080"}
        - {name: RUN_MIGRATIONS, value: "1"}
        - {name: CREATE_ADMIN, value: "1"}
        - {name: ADMIN_USERNAME, value: admin}
        - {name: ADMIN_PASSWORD, value: demo-only}
        readinessProbe: {httpGet: {path: /healthcheck, port: 8080}, periodSeconds: 5, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: miniflux, namespace: feeds}
spec:
  type: NodePort
  selector: {app: miniflux}
  ports: [{name: http, port: 80, targetPort: 8080, nodePort: 31280}]
