# What users of a cluster expect to find: a default storage class and cluster DNS.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: standard
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/{{if .Plan.Workers}}no-provisioner{{else}}host-path{{end}}
volumeBindingMode: WaitForFirstConsumer
{{- range $worker := .Plan.Workers}}{{range .LocalVolumes}}
---
# The host-path provisioner does not bind a volume to a node, so workers have static volumes.
apiVersion: v1
kind: PersistentVolume
metadata: {name: {{.}}}
spec:
  storageClassName: standard
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Ti}
  hostPath: {path: /tmp/hostpath_pv/{{.}}, type: DirectoryOrCreate}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{$worker.Name}}]}]
{{- end}}{{end}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: coredns, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "system:coredns"}
rules:
- apiGroups: [""]
  resources: [services, pods, namespaces]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:coredns"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:coredns"}
subjects:
- {kind: ServiceAccount, name: coredns, namespace: kube-system}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    .:53 {
        errors
        health
        ready
        loadbalance
        kubernetes cluster.local in-addr.arpa ip6.arpa {
            pods insecure
            ttl 5
        }
    }
{{- if .HubDNS}}
    {{.Zone}}:53 {
        errors
        forward .{{range .HubDNS}} {{.}}{{end}} {
            policy sequential
            max_fails 1
            health_check 500ms
        }
    }
{{- end}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system, labels: {k8s-app: kube-dns}}
spec:
  replicas: 1
  selector: {matchLabels: {k8s-app: kube-dns}}
  template:
    metadata:
      labels: {k8s-app: kube-dns}
      annotations: {tripod.dev/corefile: "{{.HubDNS}}"}
    spec:
      serviceAccountName: coredns
      priorityClassName: system-cluster-critical
      dnsPolicy: Default
{{- if .Plan.Workers}}
      # The only replica must survive the loss of a worker.
      nodeSelector: {kubernetes.io/hostname: {{.Plan.Name}}}
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
{{- end}}
      containers:
      - name: coredns
        image: tripod.dev/coredns:dev
        args: [-conf, /etc/coredns/Corefile]
        ports:
        - {name: dns, containerPort: 53, protocol: UDP}
        - {name: dns-tcp, containerPort: 53, protocol: TCP}
        readinessProbe: {httpGet: {path: /ready, port: 8181}, periodSeconds: 2}
        volumeMounts: [{name: config, mountPath: /etc/coredns}]
      volumes:
      - {name: config, configMap: {name: coredns}}
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system, labels: {k8s-app: kube-dns}}
spec:
  clusterIP: {{.Plan.DNSAddress}}
  selector: {k8s-app: kube-dns}
  ports:
  - {name: dns, port: 53, protocol: UDP}
  - {name: dns-tcp, port: 53, protocol: TCP}
