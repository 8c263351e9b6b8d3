cluster:
  apiVersion: postgresql.cnpg.io/v1
  kind: Cluster
  metadata:
    annotations:
      tripod.dev/replica-state: '{"incarnation":2,"epoch":7,"revision":1043,"phase":"Diverged","source":"south-1","token":"demotion-token","reason":"the
        timelines differ"}'
    name: ledger
    namespace: pay
  spec:
    replica:
      primary: north-1
      self: north-1
    storage:
      size: 10Gi
saved:
  items:
  - apiVersion: v1
    data:
      cluster.json: |
        {"apiVersion":"postgresql.cnpg.io/v1","kind":"Cluster","metadata":{"annotations":{"tripod.dev/replica-state":"{\"incarnation\":2,\"epoch\":7,\"revision\":1043,\"phase\":\"Diverged\",\"source\":\"south-1\",\"token\":\"demotion-token\",\"reason\":\"the timelines differ\"}"},"name":"ledger","namespace":"pay"},"spec":{"replica":{"primary":"north-1","self":"north-1"},"storage":{"size":"10Gi"}}}
    kind: ConfigMap
    metadata:
      managedFields:
      - apiVersion: v1
        fieldsType: FieldsV1
        fieldsV1:
          f:data:
            .: {}
            f:cluster.json: {}
        manager: unknown
        operation: Update
        time: "2026-12-30T20:13:32Z"
      name: cloudnativepg.pay.ledger
      namespace: tripod-system
  metadata:
    resourceVersion: "2"
