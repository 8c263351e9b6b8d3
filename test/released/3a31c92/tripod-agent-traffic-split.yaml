metadata:
  annotations:
    tripod.dev/traffic-split: '{"id":"5f3c-4","main":"main-1","canary":"canary-2","percent":10,"header":{"name":"X-Canary","value":"yes"},"preload":"main-3","resync":1}'
spec:
  selector:
    tripod.dev/serving: "true"
status:
  loadBalancer: {}
