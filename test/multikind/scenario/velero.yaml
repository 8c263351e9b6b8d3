# Velero in one center of a lab. No image has its programs: pods mount them from the machine.
apiVersion: v1
kind: Namespace
metadata: {name: velero}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: velero, namespace: velero}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: velero}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: velero, namespace: velero}]
---
apiVersion: v1
kind: Secret
metadata: {name: store-keys, namespace: velero}
stringData:
  cloud: |
    [default]
    aws_access_key_id = {{.Access}}
    aws_secret_access_key = {{.Secret}}
{{- define "pod"}}
      serviceAccountName: velero
      terminationGracePeriodSeconds: 1
      volumes:
      - {name: velero, hostPath: {path: /run/tripod/bin/velero, type: File}}
      - {name: plugin, hostPath: {path: /run/tripod/bin/velero-plugin-for-aws, type: File}}
      - {name: scratch, emptyDir: {}}
      containers:
      - name: velero
        image: tripod.dev/pause:dev
        command: [/velero]
        volumeMounts:
        - {name: velero, mountPath: /velero, readOnly: true}
        - {name: plugin, mountPath: /plugins/velero-plugin-for-aws, readOnly: true}
        - {name: scratch, mountPath: /scratch}
        env:
        - {name: AWS_EC2_METADATA_DISABLED, value: "true"}
        - {name: HOME, value: /scratch}
        - {name: VELERO_NAMESPACE, value: velero}
        - {name: VELERO_SCRATCH_DIR, value: /scratch}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- end}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: velero, namespace: velero, labels: {component: velero}}
spec:
  selector: {matchLabels: {deploy: velero}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {deploy: velero, component: velero}}
    spec:{{template "pod"}}
        args: [server, --features=EnableCSI, --item-operation-sync-frequency=2s, --store-validation-frequency=20s, --backup-sync-period=10s, --garbage-collection-frequency=10s]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-agent, namespace: velero}
spec:
  selector: {matchLabels: {name: node-agent}}
  template:
    metadata: {labels: {name: node-agent, role: node-agent}}
    spec:{{template "pod"}}
        args: [node-agent, server, --features=EnableCSI]
{{- range .Stores}}
---
apiVersion: velero.io/v1
kind: BackupStorageLocation
metadata: {name: {{.Name}}, namespace: velero, labels: {tripod.dev/center: {{.Name}}}}
spec:
  provider: aws
  objectStorage: {bucket: {{$.Bucket}}}
  credential: {name: store-keys, key: cloud}
  config: {region: us-east-1, s3ForcePathStyle: "true", s3Url: "http://{{.Address}}:{{$.Port}}"}
{{- end}}
