{{- if ne .Release.Namespace "tripod-system" -}}
apiVersion: v1
kind: Namespace
metadata:
  name: tripod-system
  labels:
    app.kubernetes.io/name: tripod-agent
{{- with .Values.podSecurity}}
    pod-security.kubernetes.io/enforce: {{toJson .}}
{{- end}}
{{- end}}
