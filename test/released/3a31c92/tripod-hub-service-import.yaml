metadata:
  annotations:
    team: payments
    tripod.dev/exports: '[{"cluster":"south-1","created":1795255200,"spec":{"ports":[{"name":"http","protocol":"TCP","port":80}],"type":"ClusterSetIP","ipFamilies":["IPv4"]},"labels":{"app":"ledger"},"annotations":{"team":"payments"}}]'
  labels:
    app: ledger
    tripod.dev/multicluster-service: ledger
    tripod.dev/traffic-driver: MultiCluster
  name: ledger
  namespace: pay
spec:
  ipFamilies:
  - IPv4
  ports:
  - name: http
    port: 80
    protocol: TCP
  type: ClusterSetIP
status: {}
