items:
- apiVersion: v1
  binaryData:
    directory.pb.gz: H4sIAAAAAAAA/+Li5WASmMwhxZaSmZ5aXCIkw8VenF9akqFrKCRoaGmhZ2ihZ6BnZGhlbGBiYiIlxCVQkFipl1qRmFuQk6pXklpcAggAAP//lReEDUEAAAA=
  kind: ConfigMap
  metadata:
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:binaryData:
          .: {}
          f:directory.pb.gz: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:14:17Z"
    name: tripod-agent-directory
    namespace: tripod-system
metadata:
  resourceVersion: "2"
