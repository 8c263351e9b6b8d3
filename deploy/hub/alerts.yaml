# Prometheus alerting rules. docs/monitoring.md explains how to load them, and alerts_test.yaml tests them.
# Only the hub leader exports most of these metrics, so the expressions aggregate over all hub members.
groups:
- name: tripod
  rules:
  - alert: TripodApplicationUnavailable
    expr: max by (namespace, application) (tripod_application_health{state="Unavailable"}) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Application {{ $labels.namespace }}/{{ $labels.application }} is unavailable to clients.
      runbook: tripodctl apps
  - alert: TripodApplicationNotServingAfterMove
    expr: >-
      max by (namespace, application) (tripod_application_last_move_serving) == 0
      and on (namespace, application) tripod_application_health{state="Unavailable"} == 1
    labels: {severity: critical}
    annotations:
      summary: Application {{ $labels.namespace }}/{{ $labels.application }} has moved to another cluster, and does not serve there.
      runbook: tripodctl runs --namespace {{ $labels.namespace }}
  - alert: TripodApplicationAvailabilityUnknown
    expr: >-
      group by (namespace, application) (tripod_application_condition{condition="Ready"})
      unless on (namespace, application) tripod_application_condition{condition="Available"}
      and on () tripod_failover_cluster_class{class=~"Silent|Lost"} == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Application {{ $labels.namespace }}/{{ $labels.application }} may be unavailable to clients.
      description: A cluster is disconnected from the hub, and nothing shows whether the application still serves clients.
      runbook: tripodctl apps
  - alert: TripodApplicationDegraded
    expr: max by (namespace, application) (tripod_application_health{state=~"Degraded|Unknown"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Application {{ $labels.namespace }}/{{ $labels.application }} is degraded, or its health is unknown.
      description: A component has failed or cannot be assessed, or a recovery would fail.
      runbook: tripodctl apps
  - alert: TripodPlacementUnavailable
    expr: min by (namespace, placement) (tripod_placement_condition{condition="Available"}) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: A workload of placement {{ $labels.namespace }}/{{ $labels.placement }} has no ready pod in any cluster.
      runbook: tripodctl explain placement {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodPlacementReduced
    expr: max by (namespace, placement) (tripod_placement_condition{condition="Reduced"}) == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Placement {{ $labels.namespace }}/{{ $labels.placement }} has shrunk or stopped, because a center is lost.
      runbook: docs/overload.md#shrink-less-important-applications
  - alert: TripodPlacementDegraded
    expr: min by (namespace, placement) (tripod_placement_condition{condition=~"Scheduled|Applied|Healthy"}) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Placement {{ $labels.namespace }}/{{ $labels.placement }} cannot be scheduled, or is not applied or not healthy in some cluster.
      runbook: tripodctl explain placement {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodImageMissing
    expr: max by (namespace, placement, cluster) (tripod_placement_images{state="Missing"}) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ $labels.cluster }} cannot pull an image of placement {{ $labels.namespace }}/{{ $labels.placement }}.
      runbook: tripodctl images {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodImageUnconfirmed
    expr: max by (namespace, placement, cluster) (tripod_placement_images{state=~"Unknown|Differs|Pulling|AtRisk"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: An image of placement {{ $labels.namespace }}/{{ $labels.placement }} is unchecked, differs, is at risk or is not pulled ahead in cluster {{ $labels.cluster }}.
      runbook: tripodctl images {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodImageNotTrusted
    expr: max by (namespace, placement) (tripod_placement_image_trust{usage="Current",trust!="Verified"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A current image of placement {{ $labels.namespace }}/{{ $labels.placement }} lacks a valid signature or scan.
      runbook: tripodctl images {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodReleaseStalled
    expr: >-
      max by (namespace, placement) (tripod_placement_condition{condition="Stalled"}) == 1
      unless on (namespace, placement) tripod_placement_release_phase{phase="Halted"}
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The latest changes of placement {{ $labels.namespace }}/{{ $labels.placement }} are not deployed, because their release was rolled back or refused.
      runbook: tripodctl release status {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodReleasePaused
    expr: max by (namespace, placement) (tripod_placement_release_phase{phase="Paused"}) == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: The release of placement {{ $labels.namespace }}/{{ $labels.placement }} is paused, because a cluster is unavailable or a freeze window is active.
      runbook: tripodctl release status {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodReleaseHalted
    expr: max by (namespace, placement) (tripod_placement_release_phase{phase="Halted"}) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: Placement {{ $labels.namespace }}/{{ $labels.placement }} needs another release order, because its last one neither completed nor rolled back.
      runbook: tripodctl release status {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodAutoscalerAtMaximum
    expr: >-
      max by (namespace, placement, autoscaler, cluster)
      (tripod_autoscaler_replicas >= (tripod_autoscaler_max_replicas > tripod_autoscaler_min_replicas))
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Autoscaler {{ $labels.namespace }}/{{ $labels.autoscaler }} is at its upper bound in cluster {{ $labels.cluster }}, and cannot absorb more load.
      runbook: tripodctl explain placement {{ $labels.namespace }}/{{ $labels.placement }}
  - alert: TripodFleetQuotaExceeded
    expr: max by (namespace, name, resource) (tripod_fleet_quota{type="used"} > ignoring (type) tripod_fleet_quota{type="hard"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Namespace {{ $labels.namespace }} uses more {{ $labels.resource }} than FleetQuota {{ $labels.name }} allows, so further increases are refused.
      runbook: tripodctl list fleetquotas -n {{ $labels.namespace }}
  - alert: TripodCronJobWaiting
    expr: max by (namespace, name, reason) (tripod_cronjob_waiting) == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The next Job of CronJob {{ $labels.namespace }}/{{ $labels.name }} cannot start, with the reason {{ $labels.reason }}.
      runbook: kubectl --context hub -n {{ $labels.namespace }} describe cronjobhistory {{ $labels.name }}
  - alert: TripodCronJobMissed
    expr: time() - max by (namespace, name) (tripod_cronjob_last_miss_timestamp_seconds) < 3600
    labels: {severity: warning}
    annotations:
      summary: CronJob {{ $labels.namespace }}/{{ $labels.name }} has missed a schedule, which the hub will not start.
      runbook: kubectl --context hub -n {{ $labels.namespace }} describe cronjobhistory {{ $labels.name }}
  - alert: TripodReleaseOrderFailed
    expr: max by (namespace, name, reason) (tripod_release_order_phase{phase="Failed"}) == 1
    labels: {severity: warning}
    annotations:
      summary: Release order {{ $labels.namespace }}/{{ $labels.name }} has failed with the reason {{ $labels.reason }}.
      runbook: tripodctl release show {{ $labels.namespace }}/{{ $labels.name }}
  - alert: TripodReleaseOrderBlocked
    expr: >-
      max by (namespace, name) (tripod_release_order_phase{phase="RollingBack"} or
      tripod_release_order_phase{phase="Paused", reason=~"AnalysisNoData|AnalysisFailed|MigrationBlocked|MigrationFailed|ReleaseUnhealthy|ClusterUnavailable"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Release order {{ $labels.namespace }}/{{ $labels.name }} is paused by a failure, missing data or an outage, or its rollback has not finished.
      runbook: tripodctl release show {{ $labels.namespace }}/{{ $labels.name }}
  - alert: TripodScheduledDrillOverdue
    expr: min by (namespace, application) (tripod_application_condition{condition="DrillOnSchedule"}) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: No drill of {{ $labels.namespace }}/{{ $labels.application }} has succeeded within the grace period of its schedule.
      runbook: tripodctl drill {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodApplicationDrillNotPassed
    expr: max by (namespace, application, result, reason) (tripod_application_last_drill_application_result{result!="Serving"}) == 1
    labels: {severity: warning}
    annotations:
      summary: The last drill of {{ $labels.namespace }}/{{ $labels.application }} has not shown that the application serves ({{ $labels.reason }}).
      runbook: tripodctl drill {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodBreakGlassUsed
    expr: time() - max by (run, requester) (tripod_run_break_glass_timestamp_seconds) < 3600
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.requester }} has requested run {{ $labels.run }} with break-glass, which bypasses mandatory plans."
      runbook: tripodctl report {{ $labels.run }}
  - alert: TripodApprovalsBypassed
    expr: time() - max by (namespace, user) (tripod_approvals_bypassed_timestamp_seconds) < 3600
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.user }} has used break-glass to bypass the approvals that namespace {{ $labels.namespace }} requires."
      runbook: kubectl --context hub -n {{ $labels.namespace }} get events --field-selector reason=ApprovalsBypassed
  - alert: TripodRecoveryNotReady
    expr: max by (namespace, application) (tripod_application_ready) == 0 unless on (namespace, application) tripod_application_not_ready_by_policy == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Application {{ $labels.namespace }}/{{ $labels.application }} would not fail over automatically if its data center were lost.
      description: Run tripodctl apps. The notes below its table give the cause and the command that fixes it.
      runbook: tripodctl apps
  - alert: TripodObjectivesNotMet
    expr: max by (namespace, application) (tripod_application_objectives_met) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.application }} has missed its RTO or RPO, or has no replica within its RPO."
      runbook: tripodctl apps
  - alert: TripodPreflightFailed
    expr: max by (namespace, application, check, target) (tripod_preflight_result) == 2
    for: 15m
    labels: {severity: info}
    annotations:
      summary: "Preflight check {{ $labels.check }} fails for {{ $labels.namespace }}/{{ $labels.application }} in {{ $labels.target }}."
      runbook: tripodctl preflight {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodWALArchivingFailing
    expr: max by (namespace, application, target) (tripod_preflight_result{check="WALArchiving"}) >= 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: WAL archiving of {{ $labels.namespace }}/{{ $labels.application }} is failing in {{ $labels.target }}.
      description: Unarchived WAL fills the volume, and point-in-time recovery falls behind.
      runbook: docs/databases.md#archive-and-restore
  - alert: TripodDatabaseVolumeNearlyFull
    expr: max by (namespace, application, target) (tripod_preflight_result{check="Room"}) == 2
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A data, WAL or tablespace volume of {{ $labels.namespace }}/{{ $labels.application }} in {{ $labels.target }} is nearly full.
      runbook: docs/databases.md#separate-volumes
  - alert: TripodCollationVersionMismatch
    expr: max by (namespace, application, target) (tripod_preflight_result{check="Collation"}) == 2
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The image of {{ $labels.namespace }}/{{ $labels.application }} in {{ $labels.target }} has different collation versions from those that its indexes were built with.
      runbook: docs/databases.md#collation-versions
  - alert: TripodDatabaseWouldStopWithoutHub
    expr: max by (namespace, application) (tripod_preflight_result{check="HubOutage"}) >= 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: A database of {{ $labels.namespace }}/{{ $labels.application }} would stop accepting writes if the hub lost its majority.
      description: Run tripodctl apps to see the cause and the command that fixes it.
      runbook: docs/networking.md#when-the-hub-is-gone
  - alert: TripodHubLinkRelayed
    expr: max by (instance) (tripod_store_relayed_peers) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Hub member {{ $labels.instance }} reaches another member only through a relay, so losing the relay would stop the hub.
      runbook: docs/hub-runbook.md#two-members-cannot-reach-each-other
  - alert: TripodPlanNotReady
    expr: max by (plan) (tripod_plan_ready) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A run of plan {{ $labels.plan }} would currently fail, or would block on something that is unavailable.
      runbook: tripodctl preflight --plan {{ $labels.plan }}
  - alert: TripodReadinessUnknown
    expr: absent(tripod_application_ready)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: No hub member reports recovery readiness. Either the hub has no leader, or no Application exists.
      runbook: tripodctl hub status
  - alert: TripodEvidenceNotArchived
    expr: max(tripod_failover_evidence_not_archived) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The hub cannot archive the evidence of {{ $value }} runs.
      description: The evidence stays in the status of each run. Once it reaches 512 KiB there, no further records are added.
      runbook: check the hub leader's log for warnings about evidence, which name each run and the cause
  - alert: TripodBreakerOpen
    expr: max(tripod_failover_breaker_open) == 1
    labels: {severity: critical}
    annotations:
      summary: The circuit breaker is open because clusters were lost in several data centers.
      description: The hub takes no automatic action. An operator must decide whether to fail over.
      runbook: docs/troubleshooting.md#a-failover-does-not-proceed
  - alert: TripodHubDataDiffer
    expr: max(tripod_store_data_differ) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Hub members have inconsistent data, and no majority agrees on one version.
      runbook: tripodctl hub status
  - alert: TripodRunWaitsForPerson
    expr: max by (run) (tripod_run_waits_for_person) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Run {{ $labels.run }} is waiting for an approval or an operator's action.
      runbook: tripodctl run {{ $labels.run }}
  - alert: TripodSharedConfigOutOfSync
    expr: max by (namespace, application) (tripod_application_condition{condition="SharedConfigInSync"}) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A Secret or ConfigMap of {{ $labels.namespace }}/{{ $labels.application }} does not follow the active cluster.
      description: After a failover, the application or its database may start with an outdated password or configuration.
      runbook: docs/protect-a-database.md#secrets-and-configmaps
  - alert: TripodDrillOverdue
    expr: time() - max by (namespace, application) (tripod_application_last_drill_timestamp_seconds) > 180 * 86400
    for: 1h
    labels: {severity: info}
    annotations:
      summary: The last drill of {{ $labels.namespace }}/{{ $labels.application }} is more than 180 days old.
      runbook: tripodctl drill {{ $labels.namespace }}/{{ $labels.application }}
- name: tripod-hub
  rules:
  - alert: TripodHubMemberDown
    expr: up{job="tripod-hub"} == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Hub member {{ $labels.instance }} is down. The hub may lose its quorum if another member fails.
      runbook: tripodctl hub status
  - alert: TripodHubHasNoLeader
    expr: absent(tripod_store_leader == 1)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The hub has no leader, or Prometheus cannot scrape it. Without a leader, no failover can happen.
      runbook: tripodctl hub status
  - alert: TripodHubLeaderChangesOften
    expr: max(delta(tripod_store_term[15m])) > 5
    labels: {severity: warning}
    annotations:
      summary: The hub has had more than five leader elections in 15 minutes. Check its disks and network.
      runbook: tripodctl hub status
  - alert: TripodHubStoreFillsUp
    expr: max(tripod_store_db_in_use_bytes / tripod_store_quota_bytes) > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The hub's store uses {{ $value | humanizePercentage }} of its quota.
      runbook: docs/hub-runbook.md
  - alert: TripodHubHasNoSpace
    expr: tripod_store_no_space == 1
    labels: {severity: critical}
    annotations:
      summary: Hub member {{ $labels.instance }} rejects writes that need more space, because its quota is exceeded or its disk is full.
      runbook: docs/hub-runbook.md
  - alert: TripodAuditRecordsLost
    expr: increase(tripod_audit_failures_total[10m]) > 0
    labels: {severity: critical}
    annotations:
      summary: Hub member {{ $labels.instance }} is serving requests that it cannot write to the audit log. Check its disk.
      runbook: check the free space and the permissions of the audit log's directory on that hub member (see docs/audit.md#configure)
  - alert: TripodTerminalRecordingsFillUp
    expr: tripod_terminal_recordings_used_ratio > 0.8
    labels: {severity: warning}
    annotations:
      summary: Terminal recordings use {{ $value | humanizePercentage }} of terminal.maxSizeMB on hub member {{ $labels.instance }}.
      description: When the limit is reached, this member cannot start recorded terminal sessions.
      runbook: docs/terminal.md
  - alert: TripodCertificateExpires
    expr: max by (kind, name) (tripod_identity_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The certificate of {{ $labels.kind }} {{ $labels.name }} expires within a week.
      runbook: tripodctl hub certificates
  - alert: TripodTrafficDriverBehind
    expr: max by (driver) (tripod_traffic_routes_behind) > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Traffic driver {{ $labels.driver }} has not applied {{ $value }} routes, so clients may reach the wrong cluster.
      runbook: check the Switched condition of the GlobalServices for the cause
- name: tripod-clusters
  rules:
  - alert: TripodInstanceIsolated
    expr: max by (cluster, namespace, kind) (tripod_isolations{phase="Isolated"}) > 0
    labels: {severity: warning}
    annotations:
      summary: A {{ $labels.kind }} in cluster {{ $labels.cluster }} is isolated and awaits diagnosis.
      runbook: tripodctl isolations -n {{ $labels.namespace }}
  - alert: TripodIsolationWithheld
    expr: max by (cluster, namespace, kind) (tripod_isolations{phase="Withheld"}) > 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: A faulty {{ $labels.kind }} in cluster {{ $labels.cluster }} remains in service, because isolating it would be unsafe.
      runbook: tripodctl isolations -n {{ $labels.namespace }}
  - alert: TripodClusterLost
    expr: max by (cluster) (tripod_failover_cluster_class{class="Lost"}) == 1
      unless on (cluster) (tripod_cluster_condition{condition="Maintenance"} and on () tripod_runs{action=~"Maintenance|Evacuate", phase="Drained"} > 0)
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.cluster }} is lost.
      runbook: tripodctl clusters
  - alert: TripodClusterUnwell
    expr: min by (cluster, condition) (tripod_cluster_condition{condition!="SurvivesRegionLoss"}) == 0 unless on (cluster) tripod_failover_cluster_class{class="Lost"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The {{ $labels.condition }} condition of cluster {{ $labels.cluster }} is not True.
      runbook: tripodctl clusters
  - alert: TripodRegionLossNotSurvivable
    expr: >-
      min by (region) (tripod_cluster_condition{condition="SurvivesRegionLoss"}) == 0
      unless on () tripod_runs{action="Evacuate", phase=~"Draining|Drained|Restoring"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The fleet is not ready to lose region {{ $labels.region }}.
      runbook: tripodctl region check {{ $labels.region }}
  - alert: TripodRegionEvacuated
    expr: max(tripod_runs{action="Evacuate", phase=~"Draining|Drained|Restoring"}) > 0
    labels: {severity: warning}
    annotations:
      summary: A region is lost or evacuated, so primaries may commit without a standby.
      description: Until the region has returned, the fleet may not survive the loss of another data center.
      runbook: tripodctl region status
- name: tripod-databases
  rules:
  - alert: TripodDatasetUnavailable
    expr: min by (namespace, dataset) (tripod_dataset_condition{condition="Available"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Dataset {{ $labels.namespace }}/{{ $labels.dataset }} is not accepting writes.
      runbook: tripodctl apps
  - alert: TripodDatabaseCertificateExpires
    expr: max by (namespace, dataset, cluster) (tripod_dataset_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The server certificate of {{ $labels.namespace }}/{{ $labels.dataset }} in cluster {{ $labels.cluster }} expires within 14 days.
      runbook: docs/database-tls.md
  - alert: TripodPeersNotVerified
    expr: max by (namespace, dataset) (tripod_dataset_peers_verified) == 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The replicas of {{ $labels.namespace }}/{{ $labels.dataset }} have a certificate problem. See the Dataset's condition PeersVerified.
      runbook: docs/database-tls.md
  - alert: TripodDatasetUnprotected
    expr: min by (namespace, dataset) (tripod_dataset_condition{condition="Protected"}) == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Dataset {{ $labels.namespace }}/{{ $labels.dataset }} has fewer working replicas than its spec requires.
      runbook: tripodctl apps
  - alert: TripodCommitsAlone
    expr: max by (namespace, dataset) (tripod_dataset_commits_alone) == 1
    labels: {severity: critical}
    annotations:
      summary: The primary of the ZeroLoss dataset {{ $labels.namespace }}/{{ $labels.dataset }} commits without a standby, so another failure can lose writes.
      runbook: tripodctl apps
  - alert: TripodPrimaryFailed
    expr: max by (namespace, dataset, cluster, reason) (tripod_dataset_fault{role="Primary"}) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The primary of {{ $labels.namespace }}/{{ $labels.dataset }} in {{ $labels.cluster }} has failed ({{ $labels.reason }}) and has not been failed over.
      runbook: tripodctl apps
  - alert: TripodReplicaFailed
    expr: max by (namespace, dataset, cluster, reason) (tripod_dataset_fault{role="Replica"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The replica of {{ $labels.namespace }}/{{ $labels.dataset }} in {{ $labels.cluster }} has failed ({{ $labels.reason }}).
      runbook: tripodctl apps
  - alert: TripodStandIn
    expr: max by (namespace, dataset, cluster) (tripod_dataset_stand_in) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Commits of {{ $labels.namespace }}/{{ $labels.dataset }} wait for the replica in {{ $labels.cluster }}, which temporarily replaces a synchronous standby.
      runbook: tripodctl apps
  - alert: TripodCopyFarBehind
    expr: max by (namespace, dataset, cluster) (tripod_dataset_lag_seconds) > 300
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The replica of {{ $labels.namespace }}/{{ $labels.dataset }} in {{ $labels.cluster }} is {{ $value | humanizeDuration }} behind the primary.
      runbook: tripodctl apps
  - alert: TripodReplicaDiffers
    expr: max by (namespace, dataset, cluster, table, key_range) (tripod_dataset_replica_difference) == 1
    labels: {severity: critical}
    annotations:
      summary: The replica of {{ $labels.namespace }}/{{ $labels.dataset }} in {{ $labels.cluster }} differs from the primary in table {{ $labels.table }} at {{ or $labels.key_range "an unknown key" }}, and is not a failover target.
      runbook: docs/verify.md#when-a-replica-differs
  - alert: TripodVerificationIncomplete
    expr: count by (namespace, dataset, cluster) (tripod_dataset_verification_timestamp_seconds{result="Incomplete"}) > 0
    for: 30m
    labels: {severity: info}
    annotations:
      summary: The last verification of {{ $labels.namespace }}/{{ $labels.dataset }} in {{ $labels.cluster }} did not compare every table.
      runbook: docs/verify.md#what-is-compared
  - alert: TripodServiceUnwell
    expr: min by (namespace, service, condition) (tripod_service_condition{condition=~"Ready|Answering"}) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The {{ $labels.condition }} condition of GlobalService {{ $labels.namespace }}/{{ $labels.service }} is not True.
      runbook: kubectl -n {{ $labels.namespace }} describe gsvc {{ $labels.service }}
  - alert: TripodRouteUnproven
    expr: max by (namespace, service, cluster) (tripod_service_route_state unless tripod_service_route_state{state=~"Proven|Lost"})
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.cluster }} has not proven the current route of GlobalService {{ $labels.namespace }}/{{ $labels.service }}.
      description: Clients that enter this cluster may get errors or reach the previous destination.
      runbook: docs/traffic-shifting.md#fix-a-route-that-is-not-proven
  - alert: TripodProxyBypassed
    expr: max by (namespace, service, cluster) (tripod_service_proxy_ready_pods) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The proxy of GlobalService {{ $labels.namespace }}/{{ $labels.service }} has no ready pod in cluster {{ $labels.cluster }}.
      description: Clients connect directly to the database, so their connections can hang after a failover.
      runbook: docs/services.md#troubleshooting
  - alert: TripodRequestsShed
    expr: max by (namespace, service) (tripod_service_shedding) == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: GlobalService {{ $labels.namespace }}/{{ $labels.service }} refuses some paths, because a center is lost.
      description: The gateways serve these paths again when the center returns, or when it is removed from the endpoints.
      runbook: docs/overload.md#shed-paths-while-a-center-is-lost
- name: tripod-cells
  rules:
  - alert: TripodSlotsClosedTooLong
    expr: max by (namespace, keyspace) (tripod_keyspace_closed_slots) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: A move has blocked writes to {{ $value }} slots of KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }} for more than a minute.
      description: Run tripodctl cells {{ $labels.namespace }}/{{ $labels.keyspace }} to see which cell the move is waiting for.
      runbook: docs/cells.md#troubleshooting
  - alert: TripodKeySpaceNotReady
    expr: max by (namespace, keyspace) (tripod_keyspace_ready) == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }} is not ready, so the requests of some users may fail.
      description: A cell is down or does not enforce the slot map, or the routing is invalid.
      runbook: tripodctl cells {{ $labels.namespace }}/{{ $labels.keyspace }}
  - alert: TripodKeySpaceSchemaInvalid
    expr: max by (namespace, keyspace) (tripod_keyspace_schema_findings) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }} has {{ $value }} findings. Its cells differ, break a schema rule or have misplaced rows.
      description: Run tripodctl cells {{ $labels.namespace }}/{{ $labels.keyspace }} to see the findings and the SQL that removes them.
      runbook: docs/cell-schemas.md#rules
  - alert: TripodRestorePointOverdue
    expr: max by (namespace, keyspace) (tripod_keyspace_restore_point_overdue_seconds) > 1800
    labels: {severity: warning}
    annotations:
      summary: The cells of KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }} cannot be restored to a recent consistent state, because a restore point is 30 minutes late.
      description: The KeySpace's Event RestorePointFailed names the cause.
      runbook: docs/cell-applications.md#restore-points
  - alert: TripodCellsNotReconciled
    expr: max by (namespace, keyspace) (tripod_keyspace_unreconciled_cells) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: A failover may have lost writes in {{ $value }} cells of KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }}, so its cells may disagree.
      description: Reconcile the application's data, and then run tripodctl cells reconciled {{ $labels.namespace }}/{{ $labels.keyspace }}.
      runbook: docs/cell-applications.md#after-a-failover-that-lost-writes
  - alert: TripodKeySpaceWouldNotSurviveCenterLoss
    expr: >-
      max by (namespace, keyspace) (tripod_keyspace_survives_center_loss) == 0 unless on (namespace, keyspace)
      (label_replace(tripod_cell_slots, "application", "$1", "cell", "(.+)") and on (namespace, application) tripod_application_not_ready_by_policy == 1)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: If a data center were lost, some cells of KeySpace {{ $labels.namespace }}/{{ $labels.keyspace }} would not fail over automatically or would lack capacity.
      runbook: tripodctl preflight --key-space {{ $labels.namespace }}/{{ $labels.keyspace }}
- name: tripod-capacity
  rules:
  - alert: TripodCapacityInsufficient
    expr: max by (cluster, loss) (tripod_cluster_capacity_verdict{verdict="DoesNotFit"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: If {{ $labels.loss }} were lost, some of its pods would not fit in cluster {{ $labels.cluster }}.
      runbook: tripodctl capacity
  - alert: TripodCapacityUnproven
    expr: max by (cluster, loss) (tripod_cluster_capacity_verdict{verdict=~"Unproven|Unknown"})
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The hub cannot prove that the pods of {{ $labels.loss }} would fit in cluster {{ $labels.cluster }}.
      runbook: tripodctl capacity
- name: tripod-inspection
  rules:
  - alert: TripodInspectionFailed
    expr: max by (namespace, application, cluster, probe, name) (tripod_inspection_state{probe!="Nodes"}) == 3
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The inspection probe {{ $labels.probe }} {{ $labels.name }} fails in cluster {{ $labels.cluster }}.
      runbook: tripodctl inspection {{ if $labels.application }}{{ $labels.namespace }}/{{ $labels.application }}{{ end }}
  - alert: TripodInspectionUnknown
    expr: max by (namespace, application, cluster, probe, name) (tripod_inspection_state{probe!="Nodes"}) == 2
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The inspection probe {{ $labels.probe }} {{ $labels.name }} has no current result in cluster {{ $labels.cluster }}.
      runbook: tripodctl inspection {{ if $labels.application }}{{ $labels.namespace }}/{{ $labels.application }}{{ end }}
  - alert: TripodInspectionWarning
    expr: max by (namespace, application, cluster, probe, name) (tripod_inspection_state{probe!="Nodes"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The inspection probe {{ $labels.probe }} {{ $labels.name }} has a warning in cluster {{ $labels.cluster }}.
      runbook: tripodctl inspection {{ if $labels.application }}{{ $labels.namespace }}/{{ $labels.application }}{{ end }}
- name: tripod-backups
  rules:
  - alert: TripodArchiveLagging
    expr: >-
      max by (namespace, application, policy, dataset, store) (tripod_archive_lag_seconds)
      > on (namespace, policy) group_left max by (namespace, policy) (tripod_archive_max_lag_seconds)
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: Store {{ $labels.store }} lacks the commits of dataset {{ $labels.namespace }}/{{ $labels.dataset }} from the last {{ $value | humanizeDuration }}.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiveGap
    expr: time() - max by (namespace, application, policy, dataset, store) (tripod_archive_gap_end_timestamp_seconds) < 3600
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The archive of dataset {{ $labels.namespace }}/{{ $labels.dataset }} in store {{ $labels.store }} has a period that cannot be restored.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiveBudgetExceeded
    expr: max by (namespace, application, policy, dataset, store) (tripod_archive_budget_exceeded) == 1
    labels: {severity: critical}
    annotations:
      summary: Dataset {{ $labels.namespace }}/{{ $labels.dataset }} has discarded WAL or binlogs that store {{ $labels.store }} lacks.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiverDown
    expr: min by (namespace, application, policy, dataset, cluster) (tripod_archive_archiver_up) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The archiver of dataset {{ $labels.namespace }}/{{ $labels.dataset }} in cluster {{ $labels.cluster }} is missing, silent or failing.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiveBaseBackupFails
    expr: min by (namespace, application, policy) (tripod_archive_condition{condition="BackedUp", reason=~"BaseBackupFailed|BaseBackupTooOld"}) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A base backup of policy {{ $labels.namespace }}/{{ $labels.policy }} has failed or is overdue.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiveNotRestorable
    expr: min by (namespace, application, policy) (tripod_archive_condition{condition="Restorable"}) == 0
    for: 2h
    labels: {severity: warning}
    annotations:
      summary: A store of policy {{ $labels.namespace }}/{{ $labels.policy }} is unreadable, has no base backup, or cannot restore the latest commits.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodArchiveNotStored
    expr: min by (namespace, application, policy) (tripod_archive_condition{condition="Stored"}) == 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The stores of policy {{ $labels.namespace }}/{{ $labels.policy }} are misconfigured, in one region, or locked for too short a time.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodBackupTooOld
    expr: max by (namespace, application, policy) (tripod_backup_age_seconds > tripod_backup_max_age_seconds)
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.application }} has no verified backup within the maximum age of policy {{ $labels.policy }}."
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodBackupNotRestorable
    expr: min by (namespace, application, policy) (tripod_backup_restorable) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A cluster lacks something that it needs to restore the newest verified backup of {{ $labels.namespace }}/{{ $labels.application }}.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodBackupsNotStored
    expr: min by (namespace, application, policy) (tripod_backup_stored) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The backup stores of policy {{ $labels.namespace }}/{{ $labels.policy }} are unavailable, not locked, or not spread over several data centers.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodBackupRetained
    expr: max by (namespace, application, policy, store) (tripod_backup_retained) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: An expired backup of {{ $labels.namespace }}/{{ $labels.application }} is kept in store {{ $labels.store }}, because no newer backup is verified or a run needs it.
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
  - alert: TripodRestoreCheckFailing
    expr: max by (namespace, application, policy) (tripod_restore_check_failing) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A scheduled restore of the archive of {{ $labels.namespace }}/{{ $labels.application }} has failed, or cannot start.
      runbook: tripodctl restore checks {{ $labels.namespace }}
  - alert: TripodBackupsFail
    expr: max by (namespace, application, policy, store) (tripod_backup_store_failures) > 1
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} backups of {{ $labels.namespace }}/{{ $labels.application }} to store {{ $labels.store }} have failed in a row."
      runbook: tripodctl backups {{ $labels.namespace }}/{{ $labels.application }}
