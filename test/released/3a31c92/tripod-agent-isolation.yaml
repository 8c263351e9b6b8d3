items:
- apiVersion: v1
  data:
    state.json: '{"id":"5f3c9a1e","namespace":"pay","namespaceUID":"namespace-uid","createdAt":"2026-11-21T10:00:00Z","spec":{"cluster":"north-1","kind":"Pod","name":"ledger-0","cause":"slow
      responses"},"status":{"phase":"Isolated","application":"ledger"},"decidedAt":"2026-11-21T10:00:01Z","targetUID":"pod-uid","group":"replicaset-uid","keep":{"pods":2,"hours":24},"reported":true}'
  kind: ConfigMap
  metadata:
    labels:
      tripod.dev/isolation: record
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:state.json: {}
        f:metadata:
          f:labels:
            .: {}
            f:tripod.dev/isolation: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:14:08Z"
    name: tripod-isolation-5f3c9a1e
    namespace: tripod-system
- apiVersion: v1
  data:
    state.json: '{"namespace":"pay","namespaceUID":"namespace-uid","application":"ledger","pods":{"clusters":null,"selector":{},"when":null,"atMostPercent":30,"keep":{"pods":2,"hours":24}},"nodes":{"unreachableSeconds":60}}'
  kind: ConfigMap
  metadata:
    labels:
      tripod.dev/isolation: policy
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:state.json: {}
        f:metadata:
          f:labels:
            .: {}
            f:tripod.dev/isolation: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:14:08Z"
    name: tripod-isolation-policy-af1e2b3481dfb73b6f7c47c289cf9810
    namespace: tripod-system
metadata:
  resourceVersion: "3"
