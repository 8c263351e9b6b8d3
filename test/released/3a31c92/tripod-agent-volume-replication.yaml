apiVersion: replication.storage.openshift.io/v1alpha1
kind: VolumeReplication
metadata:
  annotations:
    tripod.dev/memory: '{"incarnation":2,"epoch":7,"revision":1043,"mode":"Fenced","whole":true,"settled":true,"diverged":true,"heldEpoch":6,"promoted":"2026-11-21T10:00:00Z","lastSync":"2026-11-21T11:00:00Z","reopening":true,"discards":1,"waitsFor":["south-1"]}'
