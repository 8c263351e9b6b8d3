# values.schema.json describes each value.
image: ""
hosts: {}
unit: ""
directory: ""
port: 8080
healthPath: /
startTimeoutSeconds: 180
ssh:
  user: deploy
  port: 22
  secret: ""
  knownHosts: ""
service:
  type: ClusterIP
  port: 80
pods:
  service: ""
  port: 80
  percent: 0
tasks:
  beforeRestart: []
  afterRestart: []
release:
  trigger: Manual
  pods: {}
resources:
  installer: {requests: {cpu: 50m, memory: 128Mi}}
  proxy: {requests: {cpu: 50m, memory: 64Mi}}
imagePullSecrets: []
