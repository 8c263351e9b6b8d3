metadata:
  annotations:
    tripod.dev/traffic-shift: '{"id":"run-7","original":[3,1],"final":[1,3],"counted":[true,true],"receivers":["b"],"step":1,"steps":4}'
  name: ledger
  namespace: pay
  resourceVersion: "2"
spec:
  endpoints:
  - address: ""
    cluster: a
    weight: 6250
  - address: ""
    cluster: b
    weight: 3750
  host: ""
  mode: AllHealthy
status:
  active:
  - a
  - b
  - c
