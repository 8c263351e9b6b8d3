backup:
  metadata:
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
    ttl: 48h0m0s
  status:
    expiration: "2026-11-23T18:00:00Z"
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
      message: the newest good backup outside the application's center is of 2026-11-21T18:00:00Z
      reason: AsDeclared
      status: "True"
      type: Fresh
    - lastTransitionTime: "2026-11-21T18:00:00Z"
      message: 'all stores are in center south-1: add a store of another center to
        spec.stores'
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
