{{- with .Values.joinToken}}
# Good for one joining, within its time. The agent's own key is made in the
# cluster, in the Secret tripod-agent-identity.
apiVersion: v1
kind: Secret
metadata: {name: tripod-agent-join, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
data:
  token: {{b64enc .}}
---
{{- end}}
{{- with .Values.proxy}}
# The proxy's URL may hold a password.
apiVersion: v1
kind: Secret
metadata: {name: tripod-agent-proxy, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
data:
  url: {{b64enc .}}
---
{{- end}}
{{- if and .Values.priorityQuota .Values.priorityClassName}}
# GKE admits pods of the system's priority classes only where a quota names the class.
apiVersion: v1
kind: ResourceQuota
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  hard: {pods: 1k}
  scopeSelector:
    matchExpressions:
    - {scopeName: PriorityClass, operator: In, values: [{{toJson .Values.priorityClassName}}]}
---
{{- end}}
# Guards ask any replica.
apiVersion: v1
kind: Service
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  selector: {app.kubernetes.io/name: tripod-agent}
  ports:
  - {name: guards, port: 7443, targetPort: guards}
---
# Guards hold a stream to every replica, also to one that has no session with the
# hub now: a proof that it holds is still good.
apiVersion: v1
kind: Service
metadata: {name: tripod-agent-replicas, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tripod-agent}
  ports:
  - {name: guards, port: 7443, targetPort: guards}
---
{{- with $port := int .Values.peerPort}}
{{- $onNodes := and (ge $port 30000) (le $port 32767)}}
# The agents of other clusters ask for pledges here; any replica answers, also one
# that has no session with the hub: that is when they ask.
apiVersion: v1
kind: Service
metadata: {name: tripod-agent-peers, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  type: {{if $onNodes}}NodePort{{else}}LoadBalancer{{end}}
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tripod-agent}
  ports:
  - {name: peers, port: {{if $onNodes}}7443{{else}}{{$port}}{{end}}, targetPort: guards{{if $onNodes}}, nodePort: {{$port}}{{end}}}
---
{{- end}}
{{- if and .Values.autoNodePort (not (int .Values.peerPort))}}
# The agents of other clusters ask for pledges here while the hub is down. The agent
# reports the port and its nodes' addresses to the hub. Both sides use mutual TLS.
apiVersion: v1
kind: Service
metadata: {name: tripod-agent-nodeport, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  type: NodePort
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tripod-agent}
  ports:
  - {name: peers, port: 7443, targetPort: guards}
---
{{- end}}
# CoreDNS forwards the hub's zones here while the hub is down, when no replica is ready.
apiVersion: v1
kind: Service
metadata: {name: tripod-agent-dns, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tripod-agent}
  ports:
  - {name: dns, port: 53, targetPort: 7053, protocol: UDP}
  - {name: dns-tcp, port: 53, targetPort: 7053, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tripod-agent}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tripod-agent
  namespace: tripod-system
  labels: {app.kubernetes.io/name: tripod-agent}
spec:
  replicas: {{.Values.replicas}}
  strategy:
    rollingUpdate: {maxUnavailable: 1, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: tripod-agent}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tripod-agent{{range $name, $value := .Values.podLabels}}, {{toJson $name}}: {{toJson $value}}{{end}}}
{{- if or .Values.proxy .Values.podAnnotations}}
      annotations:
{{- with .Values.proxy}}
        tripod.dev/proxy-digest: {{toJson (sha256sum .)}}
{{- end}}
{{- range $name, $value := .Values.podAnnotations}}
        {{toJson $name}}: {{toJson $value}}
{{- end}}
{{- end}}
    spec:
      serviceAccountName: tripod-agent
{{- with .Values.priorityClassName}}
      priorityClassName: {{toJson .}}
{{- end}}
{{- with .Values.imagePullSecrets}}
      imagePullSecrets: {{toJson .}}
{{- end}}
      nodeSelector: {{toJson .Values.nodeSelector}}
      terminationGracePeriodSeconds: 10
      affinity:
{{- with .Values.architectures}}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: kubernetes.io/arch, operator: In, values: {{toJson .}}}
{{- end}}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: tripod-agent}
      tolerations:
      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
      # A replica on a lost node is replaced soon.
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
{{- range .Values.tolerations}}
      - {{toJson .}}
{{- end}}
      securityContext: {{toJson .Values.podSecurityContext}}
      containers:
      - name: agent
        image: {{toJson (or .Values.image (print .Values.registry "/agent:" .Chart.AppVersion))}}
        imagePullPolicy: IfNotPresent
        args:
        - {{toJson (print "--cluster=" .Values.cluster)}}
        - {{toJson (print "--hub=" (join "," .Values.hub))}}
{{- with .Values.hubAPI}}
        - {{toJson (print "--hub-api=" (join "," .))}}
{{- end}}
        - --join-token-file=/etc/tripod/join/token
        - {{toJson (print "--log-level=" .Values.logLevel)}}
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- if .Values.proxy}}
        - name: TRIPOD_HUB_PROXY
          valueFrom: {secretKeyRef: {name: tripod-agent-proxy, key: url}}
{{- end}}
        ports:
        - {name: guards, containerPort: 7443}
        - {name: health, containerPort: 7080}
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 10
          timeoutSeconds: 8
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 2
        resources: {{toJson .Values.resources}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: join, mountPath: /etc/tripod/join, readOnly: true}
      volumes:
      - name: join
        secret: {secretName: tripod-agent-join, optional: true}
