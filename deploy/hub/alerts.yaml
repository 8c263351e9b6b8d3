# Rules for Prometheus: recoveries that would not succeed now, and a hub that needs a person.
# Most of these metrics only the leader tells: aggregate over the hub's members.
groups:
- name: tripod
  rules:
  - alert: TripodRecoveryNotReady
    expr: max by (namespace, application) (tripod_application_ready) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The next loss of the center of {{ $labels.namespace }}/{{ $labels.application }} would not be answered by itself.
      description: Below its table, tripodctl apps says why and names the command that changes it.
      runbook: tripodctl apps
  - alert: TripodObjectivesNotMet
    expr: max by (namespace, application) (tripod_application_objectives_met) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.application }} has missed its RTO or RPO, or has no copy within its RPO."
      runbook: tripodctl apps
  - alert: TripodPreflightFailed
    expr: max by (namespace, application, check, target) (tripod_preflight_result) == 2
    for: 15m
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.check }} fails for {{ $labels.namespace }}/{{ $labels.application }} in {{ $labels.target }}."
  - alert: TripodPlanNotReady
    expr: max by (plan) (tripod_plan_ready) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A run of plan {{ $labels.plan }} would not succeed now, or would wait for what is not there.
      runbook: tripodctl preflight --plan {{ $labels.plan }}
  - alert: TripodReadinessUnknown
    expr: absent(tripod_application_ready)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: No hub member tells whether applications could be recovered; there is no leader, or no application.
  - alert: TripodEvidenceNotArchived
    expr: max(tripod_failover_evidence_not_archived) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The evidence of {{ $value }} runs cannot be moved out of their journals; one that has grown to 512 KiB there is not added to.
      runbook: the leader's log names each run and why (evidence is not archived yet)
  - alert: TripodBreakerOpen
    expr: max(tripod_failover_breaker_open) == 1
    labels: {severity: critical}
    annotations:
      summary: Losses in several centers stop every automatic action; a person decides.
  - alert: TripodHubDataDiffer
    expr: max(tripod_store_data_differ) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Members of the hub hold different data, and no majority of them agrees which are right.
      runbook: tripodctl hub status names the members and says what to do
