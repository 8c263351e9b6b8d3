items:
- data:
    route.json: '{"version":{"incarnation":2,"revision":1043},"namespaceUID":"namespace-uid","service":{"metadata":{"name":"ledger","namespace":"pay"},"spec":{"host":"","mode":"AllHealthy","endpoints":[{"cluster":"north-1","address":"","weight":3}]},"status":{"active":["north-1"]}}}'
  metadata:
    labels:
      app.kubernetes.io/component: route
      app.kubernetes.io/name: tripod-agent
    name: tripod-route-pay-ledger-f83b6de319
    namespace: tripod-system
    resourceVersion: "1"
metadata: {}
