original:
  apiVersion: apps/v1
  kind: StatefulSet
  metadata:
    name: postgres
    namespace: shop
  spec:
    selector:
      matchLabels:
        app: postgres
    serviceName: postgres
    template:
      metadata:
        labels:
          app: postgres
      spec:
        containers:
        - args:
          - -c
          - max_connections=150
          - -c
          - shared_preload_libraries=pg_stat_statements
          envFrom:
          - secretRef:
              name: postgres
          image: tripod.dev/postgres:15
          livenessProbe:
            exec:
              command:
              - pg_isready
              - -h
              - 127.0.0.1
            initialDelaySeconds: 60
            timeoutSeconds: 5
          name: postgres
          readinessProbe:
            exec:
              command:
              - pg_isready
              - -h
              - 127.0.0.1
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {}
          volumeMounts:
          - mountPath: /var/lib/postgresql/data
            name: data
    updateStrategy: {}
    volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 1Gi
        storageClassName: folders
      status: {}
  status:
    availableReplicas: 0
    replicas: 0
protected:
  metadata:
    annotations:
      tripod.dev/former-container: '{"name":"postgres","args":["-c","max_connections=150","-c","shared_preload_libraries=pg_stat_statements"],"resources":{},"livenessProbe":{"exec":{"command":["pg_isready","-h","127.0.0.1"]},"initialDelaySeconds":60,"timeoutSeconds":5},"readinessProbe":{"exec":{"command":["pg_isready","-h","127.0.0.1"]},"timeoutSeconds":5,"periodSeconds":2}}'
      tripod.dev/original-statefulset: '{"metadata":{"name":"postgres","namespace":"shop"},"spec":{"selector":{"matchLabels":{"app":"postgres"}},"template":{"metadata":{"labels":{"app":"postgres"}},"spec":{"containers":[{"name":"postgres","image":"tripod.dev/postgres:15","args":["-c","max_connections=150","-c","shared_preload_libraries=pg_stat_statements"],"envFrom":[{"secretRef":{"name":"postgres"}}],"resources":{},"volumeMounts":[{"name":"data","mountPath":"/var/lib/postgresql/data"}],"livenessProbe":{"exec":{"command":["pg_isready","-h","127.0.0.1"]},"initialDelaySeconds":60,"timeoutSeconds":5},"readinessProbe":{"exec":{"command":["pg_isready","-h","127.0.0.1"]},"timeoutSeconds":5,"periodSeconds":2}}]}},"volumeClaimTemplates":[{"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}},"storageClassName":"folders"},"status":{}}],"serviceName":"postgres","updateStrategy":{}},"status":{"replicas":0,"availableReplicas":0}}'
    name: postgres
    namespace: shop
  spec:
    selector:
      matchLabels:
        app: postgres
    serviceName: postgres
    template:
      metadata:
        labels:
          app: postgres
      spec:
        containers:
        - command:
          - /tripod/tripod-guard
          - run
          - --volume=/var/lib/postgresql/data
          - --adopt=/var/lib/postgresql/data
          - --user=999:999
          - --port=5432
          env:
          - name: PGHOST
            value: /var/lib/postgresql/data/run
          - name: POD_IP
            valueFrom:
              fieldRef:
                fieldPath: status.podIP
          envFrom:
          - secretRef:
              name: postgres
          image: tripod.dev/postgres:15
          name: postgres
          resources: {}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - CHOWN
              - DAC_OVERRIDE
              - FOWNER
              - KILL
              - SETGID
              - SETUID
              drop:
              - ALL
            runAsGroup: 0
            runAsNonRoot: false
            runAsUser: 0
          volumeMounts:
          - mountPath: /var/lib/postgresql/data
            name: data
          - mountPath: /tripod
            name: tripod-program
            readOnly: true
          - mountPath: /etc/tripod-db
            name: tripod-credentials
            readOnly: true
          - mountPath: /etc/tripod-guard
            name: tripod-guard
            readOnly: true
          - mountPath: /etc/tripod-db-tls
            name: tripod-tls
            readOnly: true
          - mountPath: /dev/shm
            name: tripod-shm
        initContainers:
        - command:
          - /tripod-guard
          - install
          - /tripod/tripod-guard
          image: guard
          imagePullPolicy: IfNotPresent
          name: tripod-guard
          resources: {}
          securityContext:
            allowPrivilegeEscalation: false
            runAsUser: 65532
          volumeMounts:
          - mountPath: /tripod
            name: tripod-program
        volumes:
        - emptyDir: {}
          name: tripod-program
        - name: tripod-credentials
          secret:
            defaultMode: 256
            secretName: postgres-tripod
        - name: tripod-guard
          secret:
            defaultMode: 256
            secretName: tripod-guard-postgres
        - name: tripod-tls
          secret:
            defaultMode: 256
            secretName: tls
        - emptyDir:
            medium: Memory
          name: tripod-shm
    updateStrategy:
      type: OnDelete
    volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 1Gi
        storageClassName: folders
      status: {}
  status:
    availableReplicas: 0
    replicas: 0
