apiVersion: v1
data:
  epochs: '{"pay/cards-db":2,"pay/ledger-db":7}'
  ttlMillis: "5000"
kind: ConfigMap
metadata:
  managedFields:
  - apiVersion: v1
    fieldsType: FieldsV1
    fieldsV1:
      f:data:
        .: {}
        f:epochs: {}
        f:ttlMillis: {}
    manager: unknown
    operation: Update
    time: "2026-12-30T20:14:24Z"
  name: tripod-agent-pledges
  namespace: tripod-system
