# What happens when a center of the city is lost, or is to be left: the data first,
# then what lives on it, ten at a time. Two of the group dr-approvers agree where
# writes may be lost; who orders the run is not one of them.
#
#   kubectl --context hub apply -f deploy/plans/city.yaml
#   tripodctl switchover --from-center north-1 --to north-2 --plan city
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: city
spec:
  applications: {}            # all; or labelSelector, or names
  use: Automatic              # Ordered: only when a person orders it
  waves:
  - name: data
    applications:
      names:
      - {namespace: pay, name: ledger}
  - name: channels
    applications:
      labelSelector: {matchLabels: {tier: channel}}
    parallelism: 10
  hooks:
  - name: announce
    at: BeforeRun
    message: {url: https://events.example.test/recovery}
    timeoutSeconds: 2
    onFailure: Continue       # nobody waits for a notice
  - name: stock-follows
    at: BeforeVerify
    wait:
      condition: datasets.exists(d, d.metadata.namespace == "pay" && d.metadata.name == "ledger-db" && d.status.phase == "Steady")
    timeoutSeconds: 30
    onFailure: Pause
  safety: {maxLostFraction: 0.5, minActiveCenters: 2, minVantageCenters: 2}
  approvals: {required: 2, groups: [dr-approvers], expireSeconds: 900}
