apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    tripod.dev/stopped-by: standby,volumes
    tripod.dev/stopped-from: '{"replicas":3,"whenScaled":"Delete"}'
  name: storefront
spec:
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Retain
  replicas: 0
