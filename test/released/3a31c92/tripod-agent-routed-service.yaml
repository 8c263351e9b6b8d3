metadata:
  annotations:
    tripod.dev/original-selector: '{"app":"ledger"}'
  name: ledger
  namespace: pay
spec: {}
status:
  loadBalancer: {}
