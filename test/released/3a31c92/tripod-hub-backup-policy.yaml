backup:
  metadata:
    annotations:
      tripod.dev/expires-at: "2026-11-23T18:00:00Z"
      velero.io/pod-volume-timeout: 10m0s
    labels:
      tripod.dev/backup-of: files
    name: papers-south-1-20261121-180000-48d0d188
    namespace: velero
  spec:
    csiSnapshotTimeout: 0s
    defaultVolumesToFsBackup: false
    hooks: {}
    includedNamespaces:
    - files
    itemOperationTimeout: 10m0s
    metadata: {}
    snapshotMoveData: true
    storageLocation: south-1
    ttl: 876000h0m0s
  status:
    expiration: "2126-10-28T18:00:00Z"
    phase: Completed
policy:
  metadata:
    name: papers
    namespace: files
    uid: policy-uid
  spec:
    application: papers
    check:
      clusters:
      - south-1
      command: null
      image: ""
    maxAgeSeconds: 7200
    schedules:
    - cron: '@hourly'
      keepHours: 48
    stores:
    - south-1
    timeoutSeconds: 600
  status:
    backups:
    - changedAt: "2026-11-21T18:00:00Z"
      checkedIn: south-1
      cluster: north-1
      epoch: 1
      expiresAt: "2026-11-23T18:00:00Z"
      name: papers-south-1-20261121-180000-48d0d188
      phase: Good
      startedAt: "2026-11-21T18:00:00Z"
      store: south-1
    conditions:
    - lastTransitionTime: "2026-11-21T18:00:00Z"
      message: the newest verified backup outside the application's data center was
        taken at 2026-11-21T18:00:00Z
      reason: AsDeclared
      status: "True"
      type: Fresh
    - lastTransitionTime: "2026-11-21T18:00:00Z"
      message: all backup stores are in data center south-1, so losing that site would
        lose every backup. Add a store in another data center to spec.stores
      reason: OneCenter
      status: "False"
      type: Stored
    lastGood: "2026-11-21T18:00:00Z"
    stores:
    - availableIn:
      - north-1
      - south-1
      center: south-1
      lastStartedAt: "2026-11-21T18:00:00Z"
      lockedDays: 2
      name: south-1
