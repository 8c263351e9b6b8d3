apiVersion: v1
data:
  incarnation: "3"
  members: hub-a=198.18.0.1:6444 hub-b=198.18.0.2:6444
  revision: "1043"
kind: ConfigMap
metadata:
  managedFields:
  - apiVersion: v1
    fieldsType: FieldsV1
    fieldsV1:
      f:data:
        .: {}
        f:incarnation: {}
        f:members: {}
        f:revision: {}
    manager: unknown
    operation: Update
    time: "2026-12-30T20:14:12Z"
  name: tripod-agent-memory
  namespace: tripod-system
