# The PostgreSQL that `tripodctl protect` takes over. Like Patroni's, it has default settings.
apiVersion: v1
kind: Namespace
metadata: {name: {{.Namespace}}}
---
apiVersion: v1
kind: Secret
metadata: {name: postgres, namespace: {{.Namespace}}}
stringData: {POSTGRES_USER: {{.User}}, POSTGRES_PASSWORD: {{.Password}}}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: {{.Namespace}}}
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: {{.Namespace}}}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      containers:
      - name: postgres
        image: tripod.dev/postgres:15
        envFrom: [{secretRef: {name: postgres}}]
        # Without a request, the pod would get the lowest CPU weight, while Patroni's PostgreSQL has a raised priority.
        resources: {requests: {cpu: 500m}}
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
