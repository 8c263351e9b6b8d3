# A PostgreSQL as it is before Tripod, for docs/protect-a-database.md. The lab's image has no entry
# point, so the ConfigMap does what the official image's does.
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
kind: ConfigMap
metadata: {name: entrypoint, namespace: shop}
data:
  run.sh: |
    set -e
    chown postgres: "$PGDATA" && chmod 700 "$PGDATA"
    as="chroot --userspec=postgres:postgres /"
    if [ ! -s "$PGDATA/PG_VERSION" ]; then
      echo "$POSTGRES_PASSWORD" > /run/postgresql/password
      $as initdb --username="$POSTGRES_USER" --pwfile=/run/postgresql/password --auth-local=trust --auth-host=scram-sha-256
      echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
      echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
      echo "CREATE DATABASE $POSTGRES_USER" | $as postgres --single postgres
    fi
    exec $as postgres "$@"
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
        image: tripod.dev/postgresql:15
        command: [bash, /entrypoint/run.sh]
        args: [-c, max_connections=150, -c, shared_preload_libraries=pg_stat_statements]
        envFrom: [{secretRef: {name: postgres}}]
        env: [{name: PGDATA, value: /var/lib/postgresql/data}]
        securityContext: {runAsUser: 0}
        readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, initialDelaySeconds: 60, timeoutSeconds: 5}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
        - {name: entrypoint, mountPath: /entrypoint}
      volumes:
      - {name: entrypoint, configMap: {name: entrypoint}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: folders, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
