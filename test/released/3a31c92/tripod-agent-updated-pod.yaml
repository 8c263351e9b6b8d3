metadata:
  annotations:
    tripod.dev/replaced-containers: '{"api":{"id":"containerd://old","image":"ledger:v1"}}'
spec:
  containers:
  - image: ledger:v2
    name: api
    resources: {}
status: {}
