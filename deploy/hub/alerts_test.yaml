# For `promtool test rules`. In each test all is well for ten minutes, and then it is not: the alert
# is absent before, and fires when its time has passed.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
- interval: 1m
  input_series:
  - {series: 'tripod_inspection_state{cluster="north-2",probe="DNS"}', values: '0+0x9 1+0x20'}
  promql_expr_test:
  - {eval_time: 24m, expr: 'ALERTS{alertname="TripodInspectionWarning", alertstate="firing"}', exp_samples: []}
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodInspectionWarning"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodInspectionWarning", alertstate="firing"})
    exp_samples: [{labels: '{cluster="north-2",probe="DNS"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_inspection_state{cluster="north-2",probe="DNS"}', values: '0+0x9 2+0x20'}
  promql_expr_test:
  - {eval_time: 19m, expr: 'ALERTS{alertname="TripodInspectionUnknown", alertstate="firing"}', exp_samples: []}
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodInspectionUnknown"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodInspectionUnknown", alertstate="firing"})
    exp_samples: [{labels: '{cluster="north-2",probe="DNS"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_inspection_state{cluster="north-2",probe="DNS"}', values: '0+0x9 3+0x20'}
  promql_expr_test:
  - {eval_time: 11m, expr: 'ALERTS{alertname="TripodInspectionFailed", alertstate="firing"}', exp_samples: []}
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodInspectionFailed"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodInspectionFailed", alertstate="firing"})
    exp_samples: [{labels: '{cluster="north-2",probe="DNS"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_isolations{cluster="a",namespace="pay",kind="Pod",phase="Isolated"}', values: '_x10 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodInstanceIsolated"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodInstanceIsolated", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a",namespace="pay",kind="Pod"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_isolations{cluster="a",namespace="pay",kind="Pod",phase="Withheld"}', values: '_x10 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodIsolationWithheld"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodIsolationWithheld", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a",namespace="pay",kind="Pod"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_ready{namespace="pay",application="ledger"}', values: '1+0x9 0+0x5'}
  - {series: 'tripod_application_not_ready_by_policy{namespace="pay",application="ledger"}', values: '0+0x15'}
  - {series: 'tripod_application_ready{namespace="pay",application="manual"}', values: '0+0x15'}
  - {series: 'tripod_application_not_ready_by_policy{namespace="pay",application="manual"}', values: '1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodRecoveryNotReady"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRecoveryNotReady", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_objectives_met{namespace="pay",application="ledger"}', values: '1+0x9 0+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodObjectivesNotMet"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodObjectivesNotMet", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="DNS",target="b"}', values: '1+0x9 2+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPreflightFailed"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPreflightFailed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",check="DNS",target="b"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="WALArchiving",target="a"}', values: '0+0x14 1+0x10'}
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="DNS",target="b"}', values: '2+0x30'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodWALArchivingFailing"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodWALArchivingFailing", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",target="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="Room",target="a"}', values: '1+0x14 2+0x5'}
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="DNS",target="b"}', values: '2+0x30'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodDatabaseVolumeNearlyFull"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDatabaseVolumeNearlyFull", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",target="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="Collation",target="a"}', values: '1+0x14 2+0x5'}
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="DNS",target="b"}', values: '2+0x30'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodCollationVersionMismatch"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCollationVersionMismatch", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",target="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_plan_ready{plan="city"}', values: '1+0x9 0+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPlanNotReady"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPlanNotReady", alertstate="firing"})
    exp_samples: [{labels: '{plan="city"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_ready{namespace="pay",application="ledger"}', values: '1+0x9 stale'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReadinessUnknown"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReadinessUnknown", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_failover_evidence_not_archived', values: '0+0x9 2+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodEvidenceNotArchived"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodEvidenceNotArchived", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_failover_breaker_open', values: '0+0x9 1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBreakerOpen"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBreakerOpen", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_data_differ', values: '0+0x9 1+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubDataDiffer"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubDataDiffer", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_run_waits_for_person{run="r"}', values: '0+0x9 1+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodRunWaitsForPerson"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRunWaitsForPerson", alertstate="firing"})
    exp_samples: [{labels: '{run="r"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_last_drill_application_result{namespace="pay",application="ledger",result="Serving",reason="ProbePassed"}', values: '1+0x11'}
  - {series: 'tripod_application_last_drill_application_result{namespace="pay",application="web",result="NotMeasured",reason="NotIsolated"}', values: '_x10 1+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodApplicationDrillNotPassed"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApplicationDrillNotPassed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="web",result="NotMeasured",reason="NotIsolated"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_last_drill_timestamp_seconds{namespace="pay",application="ledger",phase="Completed"}', values: '-15000000+0x9 -16000000+0x60'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodDrillOverdue"}', exp_samples: []}
  - eval_time: 70m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDrillOverdue", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'up{job="tripod-hub",instance="a"}', values: '1+0x9 0+0x2'}
  - {series: 'up{job="other",instance="b"}', values: '0+0x9 0+0x2'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubMemberDown"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubMemberDown", alertstate="firing"})
    exp_samples: [{labels: '{job="tripod-hub",instance="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_leader{instance="a"}', values: '1+0x9 0+0x1'}
  - {series: 'tripod_store_leader{instance="b"}', values: '0+0x9 0+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubHasNoLeader"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubHasNoLeader", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_term', values: '3+0x9 10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubLeaderChangesOften"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubLeaderChangesOften", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_db_in_use_bytes', values: '79+0x9 81+0x10'}
  - {series: 'tripod_store_quota_bytes', values: '100+0x9 100+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubStoreFillsUp"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubStoreFillsUp", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_no_space{instance="a"}', values: '0+0x9 1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubHasNoSpace"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubHasNoSpace", alertstate="firing"})
    exp_samples: [{labels: '{instance="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_terminal_recordings_used_ratio{instance="a"}', values: '0.8+0x9 0.9'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodTerminalRecordingsFillUp"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodTerminalRecordingsFillUp", alertstate="firing"})
    exp_samples: [{labels: '{instance="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_audit_failures_total{instance="a"}', values: '4+0x9 5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodAuditRecordsLost"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodAuditRecordsLost", alertstate="firing"})
    exp_samples: [{labels: '{instance="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_identity_certificate_expiry_timestamp_seconds{kind="agent",name="a",instance="a"}', values: '700000+0x9 600000+0x60'}
  - {series: 'tripod_identity_certificate_expiry_timestamp_seconds{kind="agent",name="a",instance="shown-an-older-one"}', values: '0+0x9 0+0x60'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodCertificateExpires"}', exp_samples: []}
  - eval_time: 70m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCertificateExpires", alertstate="firing"})
    exp_samples: [{labels: '{kind="agent",name="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_certificate_expiry_timestamp_seconds{namespace="pay",dataset="db",cluster="a"}', values: '1300000+0x9 1200000+0x60'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodDatabaseCertificateExpires"}', exp_samples: []}
  - eval_time: 70m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDatabaseCertificateExpires", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_peers_verified{namespace="pay",dataset="db"}', values: '1+0x9 0+0x60'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPeersNotVerified"}', exp_samples: []}
  - eval_time: 70m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPeersNotVerified", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_traffic_routes_behind{driver="DNS"}', values: '0+0x9 1+0x2'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodTrafficDriverBehind"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodTrafficDriverBehind", alertstate="firing"})
    exp_samples: [{labels: '{driver="DNS"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_failover_cluster_class{cluster="a",class="Lost"}', values: '0+0x9 1'}
  - {series: 'tripod_failover_cluster_class{cluster="b",class="Silent"}', values: '1+0x9 1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodClusterLost"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodClusterLost", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_failover_cluster_class{cluster="off",class="Lost"}', values: '1+0x9'}
  - {series: 'tripod_cluster_condition{cluster="off",condition="Maintenance"}', values: '1+0x9'}
  - {series: 'tripod_runs{action="Maintenance",phase="Drained"}', values: '0+0x4 1+0x4'}
  promql_expr_test:
  - {eval_time: 4m, expr: 'count(ALERTS{alertname="TripodClusterLost"})', exp_samples: [{labels: '{}', value: 1}]}
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodClusterLost"}', exp_samples: []}
- interval: 1m
  input_series:
  - {series: 'tripod_cluster_condition{cluster="a",condition="Ready"}', values: '1+0x9 0+0x5'}
  - {series: 'tripod_cluster_condition{cluster="lost",condition="Ready"}', values: '0+0x9 0+0x5'}
  - {series: 'tripod_failover_cluster_class{cluster="lost",class="Lost"}', values: '1+0x9 1+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodClusterUnwell"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodClusterUnwell", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a",condition="Ready"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_condition{namespace="pay",dataset="db",condition="Available"}', values: '1+0x9 0+0x1'}
  - {series: 'tripod_dataset_condition{namespace="pay",dataset="db",condition="WritesWait"}', values: '0+0x9 0+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodDatasetUnavailable"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDatasetUnavailable", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_condition{namespace="pay",dataset="db",condition="Protected"}', values: '1+0x9 0+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodDatasetUnprotected"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDatasetUnprotected", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_fault{namespace="pay",dataset="db",cluster="a",reason="DiskFull",role="Primary"}', values: '_x10 1+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPrimaryFailed"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPrimaryFailed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="a",reason="DiskFull"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_fault{namespace="pay",dataset="db",cluster="b",reason="DiskFull",role="Replica"}', values: '_x10 1+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReplicaFailed"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReplicaFailed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="b",reason="DiskFull"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_commits_alone{namespace="pay",dataset="db"}', values: '_x10 1+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodCommitsAlone"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCommitsAlone", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_stand_in{namespace="pay",dataset="db",cluster="c"}', values: '_x10 1+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodStandIn"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodStandIn", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="c"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_lag_seconds{namespace="pay",dataset="db",cluster="b"}', values: '300+0x9 301+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodCopyFarBehind"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCopyFarBehind", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="b"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_service_condition{namespace="pay",service="web",condition="Answering"}', values: '1+0x9 0+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodServiceUnwell"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodServiceUnwell", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",service="web",condition="Answering"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_service_route_state{namespace="pay",service="web",cluster="a",state="Pending"}', values: '1 1 stale'}
  - {series: 'tripod_service_route_state{namespace="pay",service="web",cluster="a",state="Failed"}', values: '_ _ 1 1'}
  - {series: 'tripod_service_route_state{namespace="pay",service="web",cluster="b",state="Pending"}', values: '1 stale'}
  - {series: 'tripod_service_route_state{namespace="pay",service="web",cluster="b",state="Proven"}', values: '_ 1 1 1'}
  - {series: 'tripod_service_route_state{namespace="pay",service="web",cluster="c",state="Lost"}', values: '1 1 1 1'}
  promql_expr_test:
  - {eval_time: 1m, expr: 'ALERTS{alertname="TripodRouteUnproven", alertstate="firing"}', exp_samples: []}
  - eval_time: 3m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRouteUnproven", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",service="web",cluster="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_condition{namespace="pay",application="db",condition="SharedConfigInSync"}', values: '0+0x17'}
  - {series: 'tripod_application_condition{namespace="pay",application="web",condition="SharedConfigInSync"}', values: '0 0 1+0x15'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodSharedConfigOutOfSync", alertstate="firing"}', exp_samples: []}
  - eval_time: 16m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodSharedConfigOutOfSync", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="db"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_service_proxy_ready_pods{namespace="pay",service="db",cluster="a"}', values: '0+0x7'}
  - {series: 'tripod_service_proxy_ready_pods{namespace="pay",service="db",cluster="b"}', values: '0 0 1+0x5'}
  promql_expr_test:
  - {eval_time: 4m, expr: 'ALERTS{alertname="TripodProxyBypassed", alertstate="firing"}', exp_samples: []}
  - eval_time: 6m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodProxyBypassed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",service="db",cluster="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_service_shedding{namespace="pay",service="api",cluster="a"}', values: '1+0x3'}
  - {series: 'tripod_placement_condition{namespace="pay",placement="reports",condition="Reduced"}', values: '1+0x3'}
  promql_expr_test:
  - eval_time: 3m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPlacementReduced", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="reports"}', value: 1}]
  - {eval_time: 1m, expr: 'ALERTS{alertname="TripodRequestsShed", alertstate="firing"}', exp_samples: []}
  - eval_time: 3m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRequestsShed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",service="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_lag_seconds{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', values: '10+0x9 60+60x10'}
  - {series: 'tripod_archive_max_lag_seconds{namespace="pay",application="ledger",policy="p"}', values: '30+0x20'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveLagging"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveLagging", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_gap_end_timestamp_seconds{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', values: '-3600+0x9 600+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveGap"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveGap", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_budget_exceeded{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', values: '0+0x9 1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveBudgetExceeded"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveBudgetExceeded", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p",dataset="db",store="s"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_archiver_up{namespace="pay",application="ledger",policy="p",dataset="db",cluster="a"}', values: '1+0x9 0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiverDown"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiverDown", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p",dataset="db",cluster="a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_condition{namespace="pay",application="ledger",policy="p",condition="BackedUp",reason="BaseBackupFailed"}', values: '_x10 0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveBaseBackupFails"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveBaseBackupFails", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_condition{namespace="pay",application="ledger",policy="p",condition="Restorable",reason="NoBaseBackup"}', values: '_x10 0+0x120'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveNotRestorable"}', exp_samples: []}
  - eval_time: 130m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveNotRestorable", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_archive_condition{namespace="pay",application="ledger",policy="p",condition="Stored",reason="OneRegion"}', values: '_x10 0+0x60'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodArchiveNotStored"}', exp_samples: []}
  - eval_time: 70m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodArchiveNotStored", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="p"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_backup_age_seconds{namespace="pay",application="ledger",policy="daily"}', values: '80000+0x9 90000+0x15'}
  - {series: 'tripod_backup_max_age_seconds{namespace="pay",application="ledger",policy="daily"}', values: '86400+0x9 86400+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBackupTooOld"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBackupTooOld", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_backup_restorable{namespace="pay",application="ledger",policy="daily"}', values: '1+0x9 0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBackupNotRestorable"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBackupNotRestorable", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_backup_stored{namespace="pay",application="ledger",policy="daily"}', values: '1+0x9 0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBackupsNotStored"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBackupsNotStored", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_backup_retained{namespace="pay",application="ledger",policy="daily",store="south"}', values: '0+0x9 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBackupRetained"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBackupRetained", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily",store="south"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_restore_check_failing{namespace="pay",application="ledger",policy="daily"}', values: '0+0x9 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodRestoreCheckFailing"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRestoreCheckFailing", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_backup_store_failures{namespace="pay",application="ledger",policy="daily",store="south"}', values: '1+0x9 2'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBackupsFail"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBackupsFail", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger",policy="daily",store="south"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_replica_difference{namespace="pay",dataset="db",cluster="north-2",table="ledger.transfer",key_range="id = 42"}', values: '_x10 1+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReplicaDiffers"}', exp_samples: []}
  alert_rule_test:
  - eval_time: 11m
    alertname: TripodReplicaDiffers
    exp_alerts:
    - exp_labels: {severity: critical, namespace: pay, dataset: db, cluster: north-2, table: ledger.transfer, key_range: id = 42}
      exp_annotations:
        summary: The replica of pay/db in north-2 differs from the primary in table ledger.transfer at id = 42, and is not a failover target.
        runbook: docs/verify.md#when-a-replica-differs
- interval: 1m
  input_series:
  - {series: 'tripod_dataset_verification_timestamp_seconds{namespace="pay",dataset="db",cluster="south-1",result="Equal"}', values: '1+0x45'}
  - {series: 'tripod_dataset_verification_timestamp_seconds{namespace="pay",dataset="db",cluster="north-2",result="Incomplete"}', values: '_x10 600+0x35'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodVerificationIncomplete"}', exp_samples: []}
  - eval_time: 41m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodVerificationIncomplete", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",dataset="db",cluster="north-2"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_preflight_result{namespace="pay",application="ledger",check="HubOutage",target="north-1"}', values: '0+0x4 1+0x15'}
  - {series: 'tripod_preflight_result{namespace="pay",application="cards",check="HubOutage",target="north-1"}', values: '0+0x20'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodDatabaseWouldStopWithoutHub", alertstate="firing"}', exp_samples: []}
  - eval_time: 16m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodDatabaseWouldStopWithoutHub", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_store_relayed_peers{instance="hub-a"}', values: '0+0x4 1+0x10'}
  - {series: 'tripod_store_relayed_peers{instance="hub-b"}', values: '0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodHubLinkRelayed", alertstate="firing"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodHubLinkRelayed", alertstate="firing"})
    exp_samples: [{labels: '{instance="hub-a"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_health{namespace="pay",application="ledger",state="Unavailable",reason="NoReadyPod"}', values: '_x10 1+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodApplicationUnavailable"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApplicationUnavailable", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_condition{namespace="pay",application="ledger",condition="Ready"}', values: '0+0x15'}
  - {series: 'tripod_application_condition{namespace="pay",application="commits",condition="Ready"}', values: '0+0x15'}
  - {series: 'tripod_application_condition{namespace="pay",application="commits",condition="Available"}', values: '1+0x15'}
  - {series: 'tripod_failover_cluster_class{cluster="north-1",class="Silent"}', values: '0+0x9 1+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodApplicationAvailabilityUnknown"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApplicationAvailabilityUnknown", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_health{namespace="pay",application="ledger",state="Degraded",reason="CheckFailed"}', values: '_x10 1+0x10'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodApplicationDegraded"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApplicationDegraded", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_condition{namespace="pay",placement="api",condition="Available"}', values: '1+0x9 0+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPlacementUnavailable"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPlacementUnavailable", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_condition{namespace="pay",placement="api",condition="Applied"}', values: '1+0x9 0+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodPlacementDegraded"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodPlacementDegraded", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_condition{namespace="pay",placement="api",condition="Stalled"}', values: '_x10 1+0x1'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReleaseStalled"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReleaseStalled", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_images{namespace="pay",placement="api",cluster="south-1",state="Missing"}', values: '_x10 1+0x30'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodImageMissing"}', exp_samples: []}
  - eval_time: 40m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodImageMissing", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api",cluster="south-1"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_images{namespace="pay",placement="api",cluster="south-1",state="Unknown"}', values: '_x10 1+0x30'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodImageUnconfirmed"}', exp_samples: []}
  - eval_time: 40m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodImageUnconfirmed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api",cluster="south-1"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_image_trust{namespace="pay",placement="api",usage="Current",trust="Rejected"}', values: '_x10 1+0x30'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodImageNotTrusted"}', exp_samples: []}
  - eval_time: 40m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodImageNotTrusted", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_release_phase{namespace="pay",placement="api",phase="Paused"}', values: '_x10 1+0x30'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReleasePaused"}', exp_samples: []}
  - eval_time: 40m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReleasePaused", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_condition{namespace="pay",application="ledger",condition="DrillOnSchedule"}', values: '1+0x9 0+0x5'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodScheduledDrillOverdue"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodScheduledDrillOverdue", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_application_last_move_serving{namespace="pay",application="ledger"}', values: '1+0x4 0+0x15'}
  - {series: 'tripod_application_health{namespace="pay",application="ledger",state="Unavailable"}', values: '1+0x9 stale'}
  promql_expr_test:
  - {eval_time: 4m, expr: 'ALERTS{alertname="TripodApplicationNotServingAfterMove"}', exp_samples: []}
  - eval_time: 5m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApplicationNotServingAfterMove", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",application="ledger"}', value: 1}]
  - {eval_time: 12m, expr: 'ALERTS{alertname="TripodApplicationNotServingAfterMove"}', exp_samples: []}
- interval: 1m
  input_series:
  - {series: 'tripod_run_break_glass_timestamp_seconds{run="urgent",requester="ann"}', values: '_x10 600+0x70'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodBreakGlassUsed"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodBreakGlassUsed", alertstate="firing"})
    exp_samples: [{labels: '{run="urgent",requester="ann"}', value: 1}]
  - {eval_time: 71m, expr: 'ALERTS{alertname="TripodBreakGlassUsed"}', exp_samples: []}
- interval: 1m
  input_series:
  - {series: 'tripod_approvals_bypassed_timestamp_seconds{namespace="pay",user="ann"}', values: '_x10 600+0x70'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodApprovalsBypassed"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodApprovalsBypassed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",user="ann"}', value: 1}]
  - {eval_time: 71m, expr: 'ALERTS{alertname="TripodApprovalsBypassed"}', exp_samples: []}
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_closed_slots{namespace="bank",keyspace="accounts"}', values: '0+0x8 100 0 100+0x1'}
  promql_expr_test:
  - {eval_time: 11m, expr: 'ALERTS{alertname="TripodSlotsClosedTooLong", alertstate="firing"}', exp_samples: []}
  - eval_time: 12m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodSlotsClosedTooLong", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_unreconciled_cells{namespace="bank",keyspace="accounts"}', values: '0+0x9 2+0x10'}
  promql_expr_test:
  - {eval_time: 10m, expr: 'ALERTS{alertname="TripodCellsNotReconciled", alertstate="firing"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCellsNotReconciled", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_restore_point_overdue_seconds{namespace="bank",keyspace="accounts"}', values: '0+60x40'}
  promql_expr_test:
  - {eval_time: 30m, expr: 'ALERTS{alertname="TripodRestorePointOverdue", alertstate="firing"}', exp_samples: []}
  - eval_time: 31m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRestorePointOverdue", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_schema_findings{namespace="bank",keyspace="accounts"}', values: '0+0x9 2+0x20'}
  promql_expr_test:
  - {eval_time: 24m, expr: 'ALERTS{alertname="TripodKeySpaceSchemaInvalid", alertstate="firing"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodKeySpaceSchemaInvalid", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_ready{namespace="bank",keyspace="accounts"}', values: '1+0x9 0+0x10'}
  promql_expr_test:
  - {eval_time: 19m, expr: 'ALERTS{alertname="TripodKeySpaceNotReady", alertstate="firing"}', exp_samples: []}
  - eval_time: 20m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodKeySpaceNotReady", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_cluster_capacity_verdict{cluster="a",loss="center/c",verdict="DoesNotFit"}', values: '1+0x60'}
  - {series: 'tripod_cluster_capacity_verdict{cluster="b",loss="center/c",verdict="Fits"}', values: '1+0x60'}
  promql_expr_test:
  - {eval_time: 14m, expr: 'ALERTS{alertname="TripodCapacityInsufficient", alertstate="firing"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCapacityInsufficient", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a",loss="center/c"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_cluster_capacity_verdict{cluster="a",loss="center/c",verdict="Unproven"}', values: '1+0x60'}
  - {series: 'tripod_cluster_capacity_verdict{cluster="b",loss="center/c",verdict="Fits"}', values: '1+0x60'}
  promql_expr_test:
  - {eval_time: 59m, expr: 'ALERTS{alertname="TripodCapacityUnproven", alertstate="firing"}', exp_samples: []}
  - eval_time: 60m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCapacityUnproven", alertstate="firing"})
    exp_samples: [{labels: '{cluster="a",loss="center/c"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_keyspace_survives_center_loss{namespace="bank",keyspace="accounts"}', values: '1+0x9 0+0x15'}
  - {series: 'tripod_keyspace_survives_center_loss{namespace="bank",keyspace="manual"}', values: '0+0x25'}
  - {series: 'tripod_cell_slots{namespace="bank",keyspace="manual",cell="a"}', values: '10+0x25'}
  - {series: 'tripod_application_not_ready_by_policy{namespace="bank",application="a"}', values: '1+0x25'}
  promql_expr_test:
  - {eval_time: 24m, expr: 'ALERTS{alertname="TripodKeySpaceWouldNotSurviveCenterLoss", alertstate="firing"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodKeySpaceWouldNotSurviveCenterLoss", alertstate="firing"})
    exp_samples: [{labels: '{namespace="bank",keyspace="accounts"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_placement_release_phase{namespace="pay",placement="api",phase="Halted"}', values: '_x10 1+0x15'}
  - {series: 'tripod_placement_condition{namespace="pay",placement="api",condition="Stalled"}', values: '_x10 1+0x15'}
  promql_expr_test:
  - {eval_time: 12m, expr: 'ALERTS{alertname="TripodReleaseStalled"}', exp_samples: []}
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReleaseHalted"}', exp_samples: []}
  - eval_time: 11m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReleaseHalted", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_autoscaler_replicas{namespace="pay",placement="api",autoscaler="api",cluster="north-1"}', values: '5+0x9 6+0x15'}
  - {series: 'tripod_autoscaler_min_replicas{namespace="pay",placement="api",autoscaler="api",cluster="north-1"}', values: '2+0x25'}
  - {series: 'tripod_autoscaler_max_replicas{namespace="pay",placement="api",autoscaler="api",cluster="north-1"}', values: '6+0x25'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodAutoscalerAtMaximum"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodAutoscalerAtMaximum", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",placement="api",autoscaler="api",cluster="north-1"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_fleet_quota{namespace="pay",name="team",resource="pods",type="used"}', values: '10+0x9 11+0x15'}
  - {series: 'tripod_fleet_quota{namespace="pay",name="team",resource="pods",type="hard"}', values: '10+0x25'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodFleetQuotaExceeded"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodFleetQuotaExceeded", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",name="team",resource="pods"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_cronjob_waiting{namespace="pay",name="settle.books",reason="PreviousJobUnknown"}', values: '_x10 1+0x15'}
  - {series: 'tripod_cronjob_last_miss_timestamp_seconds{namespace="pay",name="settle.books"}', values: '_x10 600+0x70'}
  promql_expr_test:
  - {eval_time: 11m, expr: 'ALERTS{alertname="TripodCronJobWaiting", alertstate="firing"}', exp_samples: []}
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCronJobWaiting", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",name="settle.books",reason="PreviousJobUnknown"}', value: 1}]
  - eval_time: 15m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodCronJobMissed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",name="settle.books"}', value: 1}]
  - {eval_time: 75m, expr: 'ALERTS{alertname="TripodCronJobMissed"}', exp_samples: []}
- interval: 1m
  input_series:
  - {series: 'tripod_release_order_phase{namespace="pay",name="a",phase="Failed",reason="AnalysisFailed"}', values: '_x10 1+0x15'}
  - {series: 'tripod_release_order_phase{namespace="pay",name="b",phase="Aborted",reason="AbortedByUser"}', values: '_x10 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReleaseOrderFailed"}', exp_samples: []}
  - eval_time: 10m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReleaseOrderFailed", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",name="a",reason="AnalysisFailed"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_release_order_phase{namespace="pay",name="a",phase="Paused",reason="AnalysisNoData"}', values: '_x10 1+0x15'}
  - {series: 'tripod_release_order_phase{namespace="pay",name="b",phase="RollingBack",reason="AbortedByUser"}', values: '_x10 1+0x15'}
  - {series: 'tripod_release_order_phase{namespace="pay",name="c",phase="Paused",reason="ApprovalRequired"}', values: '_x10 1+0x15'}
  - {series: 'tripod_release_order_phase{namespace="pay",name="d",phase="Paused",reason="MigrationBlocked"}', values: '_x10 1+0x15'}
  promql_expr_test:
  - {eval_time: 9m, expr: 'ALERTS{alertname="TripodReleaseOrderBlocked"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodReleaseOrderBlocked", alertstate="firing"})
    exp_samples: [{labels: '{namespace="pay",name="a"}', value: 1}, {labels: '{namespace="pay",name="b"}', value: 1}, {labels: '{namespace="pay",name="d"}', value: 1}]
- interval: 1m
  input_series:
  - {series: 'tripod_cluster_condition{cluster="north-1",region="north",condition="SurvivesRegionLoss"}', values: '1+0x9 0+0x30'}
  - {series: 'tripod_runs{action="Evacuate",phase="Drained"}', values: '0+0x29 1+0x10'}
  promql_expr_test:
  - {eval_time: 24m, expr: 'ALERTS{alertname=~"TripodRegion.*|TripodClusterUnwell", alertstate="firing"}', exp_samples: []}
  - eval_time: 25m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRegionLossNotSurvivable", alertstate="firing"})
    exp_samples: [{labels: '{region="north"}', value: 1}]
  - {eval_time: 30m, expr: 'ALERTS{alertname="TripodRegionLossNotSurvivable", alertstate="firing"}', exp_samples: []}
  - eval_time: 30m
    expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="TripodRegionEvacuated", alertstate="firing"})
    exp_samples: [{labels: '{}', value: 1}]
