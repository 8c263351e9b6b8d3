# A pooler beside each copy: many clients share few sessions, a transaction at a time. It
# knows nothing of the other copies: clients find the primary's by the global service's name.
apiVersion: v1
kind: Secret
metadata:
  name: ledger-pooler
  namespace: pay
  labels: {app: ledger-pooler}
type: Opaque
stringData:
  pgbouncer.ini: |
    [databases]
    ledger = host=ledger-db.pay.svc.cluster.local port=5432
    [pgbouncer]
    pool_mode = transaction
    ; A database that was away is asked again soon.
    server_login_retry = 1
    server_tls_sslmode = require
    listen_addr = *
    listen_port = 6432
    auth_type = scram-sha-256
    auth_file = /etc/ledger-pooler/userlist.txt
    client_tls_sslmode = require
    client_tls_cert_file = /tmp/tls.crt
    client_tls_ca_file = /tmp/tls.crt
    client_tls_key_file = /tmp/tls.key
  userlist.txt: |
    "ledger" "ledger-demo-only"
---
apiVersion: v1
kind: Service
metadata:
  name: ledger-pooler
  namespace: pay
  labels: {app: ledger-pooler}
spec:
  type: NodePort
  selector: {app: ledger-pooler}
  ports:
  - {name: postgresql, port: 5432, targetPort: 6432, nodePort: {{.PoolerPort}}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ledger-pooler
  namespace: pay
  labels: {app: ledger-pooler}
spec:
  replicas: 1
  selector:
    matchLabels: {app: ledger-pooler}
  template:
    metadata:
      labels: {app: ledger-pooler}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: pooler
        image: tripod.dev/postgresql:15
        imagePullPolicy: IfNotPresent
        # As the database's, the certificate is the pooler's own.
        command:
        - sh
        - -ec
        - |
          openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
            -subj /CN=ledger-pooler -keyout /tmp/tls.key -out /tmp/tls.crt
          exec pgbouncer /etc/ledger-pooler/pgbouncer.ini
        ports:
        - {name: postgresql, containerPort: 6432}
        readinessProbe:
          tcpSocket: {port: postgresql}
          periodSeconds: 2
        securityContext:
          runAsNonRoot: true
          runAsUser: 999
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 20m, memory: 16Mi}
        volumeMounts:
        - {name: settings, mountPath: /etc/ledger-pooler, readOnly: true}
      volumes:
      - name: settings
        secret: {secretName: ledger-pooler}
