items:
- apiVersion: v1
  data:
    dataset: default/data
    image: pool/data
    state: '{"incarnation":2,"epoch":7,"revision":1043,"mode":"Fenced","heldEpoch":6,"waitsFor":["south-1"],"baseline":11,"divergedAt":12,"discardedAt":13}'
  kind: ConfigMap
  metadata:
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:dataset: {}
          f:image: {}
          f:state: {}
      manager: unknown
      operation: Update
      time: "2026-12-30T20:13:22Z"
    name: tripod-ceph-a97d3b5595cc7e492235
    namespace: tripod-system
metadata:
  resourceVersion: "2"
