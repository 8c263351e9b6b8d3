items:
- apiVersion: v1
  data:
    problem: ""
    receipts.json: '{"since":"2026-11-21T10:00:00Z","taken":{"run-uid":1}}'
  kind: ConfigMap
  metadata:
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:problem: {}
          f:receipts.json: {}
        f:metadata:
          f:ownerReferences:
            .: {}
            k:{"uid":"secret-uid"}: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:13:43Z"
    name: notices-pager
    namespace: tripod-system
    ownerReferences:
    - apiVersion: v1
      blockOwnerDeletion: true
      controller: true
      kind: Secret
      name: pager
      uid: secret-uid
metadata:
  resourceVersion: "2"
