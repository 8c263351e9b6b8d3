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
    time: "2026-12-26T11:07:19Z"
  name: tripod-agent-grant
  namespace: tripod-system
