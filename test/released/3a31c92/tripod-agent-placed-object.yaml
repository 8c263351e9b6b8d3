apiVersion: v1
kind: ConfigMap
metadata:
  annotations:
    tripod.dev/incarnation: "2"
    tripod.dev/placement: pay/ledger
    tripod.dev/revision: "1043"
    tripod.dev/seal: f99505cb1a40dacd82c795354921d6c5
    tripod.dev/template-digest: ff
    tripod.dev/template-uid: template-uid
    tripod.dev/template-version: "1040"
  name: settings
  namespace: pay
