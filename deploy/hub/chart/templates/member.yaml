{{- $config := merge (dict "dataDir" "/var/lib/tripod/data" "hubTokenFile" "/etc/tripod/secret/hub-token") .Values.config}}
{{- if not $config.members}}
{{- $alone := dict "name" $config.name "region" "local" "center" "local" "address" (printf "%s.%s.svc" .Release.Name .Release.Namespace)}}
{{- $config = merge (dict "bootstrap" true "members" (list $alone)) $config}}
{{- end}}
{{- $address := ""}}
{{- range $config.members}}{{if eq .name $config.name}}{{$address = .address}}{{end}}{{end}}
{{- if not $address}}{{fail (printf "config.name is %q: config.members must list that member with an address" $config.name)}}{{end}}
{{- if not .Values.hostNetwork}}{{$config = merge $config (dict "listen" "0.0.0.0")}}{{end}}
{{- $security := .Values.podSecurityContext}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1"}}{{$security = omit $security "fsGroup"}}{{end}}
{{- $labels := toJson (dict "app.kubernetes.io/name" "tripod-hub" "app.kubernetes.io/instance" .Release.Name)}}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{.Release.Name}}, namespace: {{.Release.Namespace}}, labels: {{$labels}}}
data:
  hub.yaml: |{{toYaml $config | nindent 4}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{.Release.Name}}
  namespace: {{.Release.Namespace}}
  labels: {{$labels}}
  annotations: {{toJson .Values.service.annotations}}
spec:
  type: {{.Values.service.type}}
  # No member is ready before the members have reached each other.
  publishNotReadyAddresses: true
  selector: {{$labels}}
  ports:
  - {name: api, port: 6443}
  - {name: agents, port: 6444}
  - {name: raft, port: 6445}
  - {name: etcd, port: 2379}
{{- with dig "dns" "listen" "" $config | splitList ":" | last}}
  - {name: dns, port: 53, targetPort: {{.}}, protocol: UDP}
  - {name: dns-tcp, port: 53, targetPort: {{.}}, protocol: TCP}
{{- end}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{.Release.Name}}, namespace: {{.Release.Namespace}}, labels: {{$labels}}}
spec:
  replicas: 1
  serviceName: {{.Release.Name}}
  # A corrected configuration replaces a pod that never became ready.
  podManagementPolicy: Parallel
  selector: {matchLabels: {{$labels}}}
  template:
    metadata:
      labels: {{toJson (merge (fromJson $labels) (default dict .Values.podLabels))}}
      annotations: {{toJson (merge (dict "tripod.dev/config-digest" (toYaml $config | sha256sum)) (default dict .Values.podAnnotations))}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
{{- if .Values.hostNetwork}}
      hostNetwork: true
{{- end}}
      imagePullSecrets: {{toJson .Values.imagePullSecrets}}
      nodeSelector: {{toJson .Values.nodeSelector}}
      tolerations: {{toJson .Values.tolerations}}
      priorityClassName: {{quote .Values.priorityClassName}}
      securityContext: {{toJson $security}}
      containers:
      - name: hub
        image: {{or .Values.image (print .Values.registry "/hub:" .Chart.AppVersion) | quote}}
        args: [--config, /etc/tripod/config/hub.yaml]
        env:  # for the image's tripodctl
        - {name: KUBECONFIG, value: {{$config.dataDir}}/admin.kubeconfig}
        # No liveness probe: a member waits for the others for as long as they are away.
        readinessProbe:
          httpGet: {path: /readyz, port: 6443, scheme: HTTPS}
          periodSeconds: 2
          timeoutSeconds: 5
        resources: {{toJson .Values.resources}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/tripod}
        - {name: config, mountPath: /etc/tripod/config, readOnly: true}
        - {name: secret, mountPath: /etc/tripod/secret, readOnly: true}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - {name: config, configMap: {name: {{.Release.Name}}}}
      - {name: secret, secret: {secretName: {{quote .Values.secret}}}}
      - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{.Values.storage.size}}}}
{{- with .Values.storage.className}}
      storageClassName: {{quote .}}
{{- end}}
