# Continuous archiving of the example ledger (docs/archiving.md). Apply this to the hub, after you have created the stores'
# Secrets, and the key with: tripodctl archive-key pay/ledger-archive-key --create > archive.key
apiVersion: tripod.dev/v1alpha1
kind: BackupPolicy
metadata:
  name: ledger-archive
  namespace: pay
spec:
  application: ledger
  stores: [store-north, store-south]
  continuous:
    keySecret: ledger-archive-key
    windowHours: 336
    maxLagSeconds: 30
  # Base backups. One that the window needs is kept longer.
  schedules:
  - {cron: "0 2 * * *", keepHours: 336}
