apiVersion: v1
kind: ConfigMap
metadata: {name: "{{.Release.Name}}-installer", namespace: {{.Release.Namespace | quote}}}
data:
  {{- (.Files.Glob "files/*").AsConfig | nindent 2}}
  settings.json: {{dict "unit" .Values.unit "directory" .Values.directory "port" .Values.port "healthPath" .Values.healthPath
    "startTimeoutSeconds" .Values.startTimeoutSeconds "sshUser" .Values.ssh.user "sshPort" .Values.ssh.port | toJson | quote}}
  known_hosts: {{.Values.ssh.knownHosts | quote}}
  {{- range $name, $tasks := .Values.tasks}}
  {{- if $tasks}}
  {{$name}}.yaml: {{list (dict "hosts" "all" "gather_facts" false "tasks" $tasks) | toYaml | quote}}
  {{- end}}
  {{- end}}
  haproxy.cfg: |
    global
      maxconn 4000
    defaults
      mode http
      timeout connect 3s
      timeout client 10m
      timeout server 10m
    frontend requests
      bind "${POD_IP}:8080"
      option forwardfor if-none
      {{- if .Values.pods.percent}}
      use_backend pods if { rand(100) lt {{.Values.pods.percent}} }
      {{- end}}
      default_backend host
    frontend health
      bind "${POD_IP}:8081"
      http-request set-path {{.Values.healthPath}}
      default_backend host
    backend host
      server host "${HOST}:{{.Values.port}}"
    {{- if .Values.pods.percent}}
    # kube-proxy does not move an open connection away from a pod that is being drained.
    backend pods
      option http-server-close
      server pods {{.Values.pods.service}}:{{.Values.pods.port}}
    {{- end}}
