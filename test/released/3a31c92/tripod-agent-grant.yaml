apiVersion: v1
binaryData:
  grant: EIgnGAMgBCiTCDIWChAKA3BheRIJbGVkZ2VyLWRiEAcYAw==
kind: ConfigMap
metadata:
  managedFields:
  - apiVersion: v1
    fieldsType: FieldsV1
    fieldsV1:
      f:binaryData:
        .: {}
        f:grant: {}
    manager: unknown
    operation: Update
    time: "2026-12-30T20:14:12Z"
  name: tripod-agent-grant
  namespace: tripod-system
