keySpace:
  metadata:
    annotations:
      tripod.dev/authors: '{"users":[{"name":"ann","uid":"ann-uid","groups":["payments"],"extra":{"scopes":["deploy"]}}],"signature":"1nDkh5XJytI8Uy4Q+45ZBYKr0i2xXkTvbZzOljBI/pI="}'
    name: users
    namespace: pay
  spec:
    cells:
    - name: a
      values:
        image: ledger:v1
    database: ""
    tables: null
    template:
      objects:
      - kind: Service
  status: {}
secrets:
  items:
  - apiVersion: v1
    data:
      key: SkM3NDZTREc3UzdaWk5GNUk2RlFSQzJFVkM=
    immutable: true
    kind: Secret
    metadata:
      managedFields:
      - apiVersion: v1
        fieldsType: FieldsV1
        fieldsV1:
          f:data:
            .: {}
            f:key: {}
          f:immutable: {}
        manager: unknown
        operation: Update
        time: "2026-12-30T20:13:59Z"
      name: tripod-template-signing-key
      namespace: kube-system
  metadata:
    resourceVersion: "2"
