{{- $labels := dict "app.kubernetes.io/name" "tripod-hosts" "app.kubernetes.io/instance" .Release.Name | toJson}}
{{- $metadata := dict "name" .Release.Name "namespace" .Release.Namespace | toJson}}
apiVersion: v1
kind: Service
metadata: {{$metadata}}
spec:
  type: {{.Values.service.type}}
  selector: {{$labels}}
  ports: [{name: http, port: {{.Values.service.port}}, targetPort: http}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{$metadata}}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {{$labels}}}
---
# Each pod represents the host with its ordinal. Stopping a pod does not stop the host's unit.
apiVersion: apps/v1
kind: StatefulSet
metadata: {{$metadata}}
spec:
  replicas: {{len (first (values .Values.hosts))}}
  serviceName: {{.Release.Name | quote}}
  podManagementPolicy: Parallel
  selector: {matchLabels: {{$labels}}}
  template:
    metadata:
      labels: {{$labels}}
      # The Placement's overrides fill in the hosts of each cluster.
      annotations: {tripod.dev/represented-hosts: ""}
    spec:
      automountServiceAccountToken: false
      imagePullSecrets: {{toJson .Values.imagePullSecrets}}
      securityContext: {runAsNonRoot: true, runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {{$labels}}}}
      containers:
      - name: installer
        image: {{.Values.image | quote}}
        command: [python3, /chart/installer.py]
        env: &env
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: HOSTS, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['tripod.dev/represented-hosts']"}}}
        # The installer answers when the host runs the image's artifact, and exits if that changes.
        readinessProbe: {httpGet: {port: 8082}, periodSeconds: 1, timeoutSeconds: 10}
        resources: {{toJson .Values.resources.installer}}
        securityContext: &restricted {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: chart, mountPath: /chart}
        - {name: key, mountPath: /key}
        - {name: work, mountPath: /tmp}
      - name: proxy
        image: {{.Values.image | quote}}
        # Kubernetes turns $$ into $.
        command: [sh, -c, 'HOST=$$(echo "$HOSTS," | cut -d, -f $$((${POD##*-} + 1))) exec haproxy -W -db -f /chart/haproxy.cfg']
        env: *env
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: 8081}, periodSeconds: 1, timeoutSeconds: 3, failureThreshold: 2}
        # An evicted pod serves until the gateways have dropped it. A release drains the pod instead, and does not wait for this.
        lifecycle: {preStop: {sleep: {seconds: 10}}}
        resources: {{toJson .Values.resources.proxy}}
        securityContext: *restricted
        volumeMounts: [{name: chart, mountPath: /chart}]
      volumes:
      - {name: chart, configMap: {name: "{{.Release.Name}}-installer"}}
      - {name: key, secret: {secretName: {{.Values.ssh.secret | quote}}, defaultMode: 288}}
      - {name: work, emptyDir: {}}
