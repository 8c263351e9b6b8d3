items:
- apiVersion: v1
  data:
    dataset: shop/images
    mark: '{"incarnation":2,"epoch":7,"revision":1043}'
  kind: ConfigMap
  metadata:
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:dataset: {}
          f:mark: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:13:32Z"
    name: tripod-hook-0c6bb86905b364e22111
    namespace: tripod-system
metadata:
  resourceVersion: "2"
