# Descriptions for docs/reference of what has no comment in the source, or none that suits users.
# An entry here takes precedence over a comment.

# Condition types that have no constant in hub/api/v1alpha1.
conditions:
  Diverged: "`Diverged` is True on a Dataset while a replica has writes that the primary lacks."
  SharedConfigInSync: "`SharedConfigInSync` is True on an Application while the Secrets and ConfigMaps of its protected databases follow the active cluster."

# Fields of hub.yaml.
config:
  audit.maxAgeDays: How many days rotated audit files are kept. The default is 30.
  audit.maxBackups: How many rotated audit files are kept. The default is 10.
  audit.maxSizeMB: The size at which the audit file is rotated. The default is 100.
  audit.path: The audit log file. The default is DATADIR/apiserver/audit/audit.log.
  audit.webhookConfigFile: A kubeconfig for a webhook that also receives every audit event. By default, no webhook is used.
  console.clients: The console's registrations with OIDC providers. Without an entry, the console is a public client named after the issuer's first audience.
  console.clients[].scopes: >-
    The scopes to request besides openid. The default is whichever of email, profile, groups and offline_access the provider offers,
    without offline_access for Keycloak.
  console.clients[].secretFile: A file with the client secret, if the provider requires one.
  directAccess.allow: >-
    The only networks (CIDR) to which the hub connects. By default, it connects to any address except loopback, link-local, multicast
    and cloud metadata addresses. It never connects to its own ports.
  dns.listen: The HOST:PORT on which DNS is served over UDP and TCP. If it is empty, DNS is off.
  dns.zones: The zones for which the server is authoritative, for example example.test.
  probes[].cluster: The cluster whose endpoints may be probed.
  terminal.maxAgeDays: How many days a recording is kept. The default is 30.
  terminal.maxSizeMB: The space for all recordings. When it is full, no recorded session can start. The default is 1024.
  tracing.caFile: The CA certificates of an https endpoint. The default is the system's.
  tracing.endpoint: The OTLP gRPC receiver, as `https://HOST:PORT`, or `http://HOST:PORT` without TLS. If it is empty, tracing is off.
  tracing.requestsPerMillion: How many of a million requests are traced when the caller has made no sampling decision.
  view.historyMemory: The memory limit of the history. The default is 128Mi.

# Labels, annotations and finalizers.
keys:
  gateway.tripod.dev/as-groups: In an audit event, the groups that the gateway impersonated in the cluster.
  gateway.tripod.dev/as-user: In an audit event, the user that the gateway impersonated in the cluster.
  gateway.tripod.dev/cluster: In an audit event, the cluster to which the gateway request was addressed.
  gateway.tripod.dev/inner: In an audit event, the operation in the cluster, as VERB RESOURCE/SUBRESOURCE.
  terminal.tripod.dev/approver: In an audit event, the user who approved the terminal session.
  terminal.tripod.dev/bytes: In an audit event, the number of bytes of the recording that the digest covers.
  terminal.tripod.dev/debugger: Marks the TerminalSessions in a debug container. The value is a hash of the user and the container.
  terminal.tripod.dev/digest: In an audit event, the digest of the terminal session's recording so far.
  terminal.tripod.dev/open: Marks a TerminalSession until it ends. The value is a hash of the user.
  terminal.tripod.dev/reason: In an audit event, why the terminal session ended, or the reason that a user gave for an action on it.
  terminal.tripod.dev/refusal: In an audit event, why the terminal request was refused.
  terminal.tripod.dev/request: In an audit event, what the terminal session requested.
  terminal.tripod.dev/session: In an audit event, the name of the TerminalSession.
  terminal.tripod.dev/unrecorded: In an audit event, the error that interrupted the recording of the terminal session.
  tripod.dev/ages: In a list from the fleet view, the age of each cluster's data.
  tripod.dev/attempt: On the Job of a hook or a release order, identifies the attempt that created it.
  tripod.dev/autoupdate: Allows a new hub version to update a built-in API Priority and Fairness object. Remove it or set it to "false" to keep your changes.
  tripod.dev/blocked-claims: On a namespace, the shared claims that no new pod may use because this cluster is their standby. The label selects such namespaces.
  tripod.dev/cancelled: On the Job of a migration, how far its pod had come when the hub cancelled it.
  tripod.dev/config-revision: On a pod template in a cluster, the revision that last changed a ConfigMap or Secret of the pods. A new value replaces the pods.
  tripod.dev/credentials-changed: The agent sets it on a pod, so that the kubelet refreshes the pod's mounted Secrets immediately.
  tripod.dev/dataset: Marks a dataset's volume claims, so that its consistency group selects them, and the data that was set aside from it.
  tripod.dev/drill: Marks the namespace that a drill has created, its copy of the database, and the NetworkPolicy that admits that copy to the standby.
  tripod.dev/drill-command: On a pod template, the command that checks the restored volume in a drill, as a JSON array.
  tripod.dev/drill-role: On the pods of a drill that starts the application, selects their NetworkPolicy.
  tripod.dev/expendable: On a Velero Backup, records that the backup has failed or that a newer good one exists.
  tripod.dev/exports: On a ServiceImport, the exports from which the hub made it, as JSON. The hub uses them while it cannot read an exporting cluster.
  tripod.dev/evidence-head: On the archive of a release order's report, the hash of the last record.
  tripod.dev/evidence-signature: On the archive of a release order's report, the hub's signature of the last record's hash.
  tripod.dev/filled-in: On a template, the fields that the hub filled in, as JSON.
  tripod.dev/held-by: On a NetworkFence, the datasets that need it to stay active. Tripod never lifts a fence whose holders include `administrator`.
  tripod.dev/hook: Marks the Job and the pod of a hook.
  tripod.dev/idle: Marks a pod that a pod update keeps out of its Services. The Placement's disruption budgets do not count it.
  tripod.dev/incomplete: In a list from the fleet view, why the list is incomplete.
  tripod.dev/inventory: On a Velero Backup or Restore, the namespace's claims, pods and dependencies as JSON.
  tripod.dev/locked-days: >-
    On a BackupStorageLocation, the bucket's default retention in COMPLIANCE mode. The agent sets it if it can query the store.
    Otherwise an operator may set it.
  tripod.dev/memory: On a csi-addons replication object, the driver's own state as JSON.
  tripod.dev/mounted-twice: On a shared claim, the node of the standby's cluster that had the volume mounted. An operator removes it after checking the data.
  tripod.dev/multicluster-services: On a Cluster, the value `enabled` makes the hub read its ServiceExports and write its ServiceImports.
  tripod.dev/not-exported: The selector of an imported Service in a cluster that does not export it. Do not set it on a pod.
  tripod.dev/original-selector-backup: On a Service that uses a database proxy, a copy of its original selector that an older agent does not overwrite.
  tripod.dev/raised-by: On a NetworkFence, the datasets that may activate it. The cluster's administrator sets it.
  tripod.dev/restored: On a namespace, the backup that was restored into it next to the running application.
  tripod.dev/release-job: Marks the Job and the pod of a release order's check or migration.
  tripod.dev/run: On a drill's namespace, the name of the run.
  tripod.dev/run-uid: The UID of the run to which an evidence archive or a drill's namespace belongs.
  tripod.dev/seal: A seal by which Tripod recognizes a Job or a placed object as one that it wrote.
  tripod.dev/serving: True on a pod that may receive requests. During a pod update, the workload's Services select this label.
  tripod.dev/set-aside: On a PersistentVolume that a restore has replaced, names the namespace. The volume remains until an operator deletes it.
  tripod.dev/shared-config: On a Secret or ConfigMap of a protected database, the revision and the digest of its values as JSON. The hub writes it.
  tripod.dev/standby-saved: Marks a Secret that holds an object of a standby application, which the hub saved before replacing it.
  tripod.dev/standby-saved-from: On a Secret with a saved object, names the original as APPLICATION/RESOURCE/NAME.
  tripod.dev/standby-unsaved: Marks a stopped workload in a formerly active cluster that the hub must save before replacing it.
  tripod.dev/template-values: On the copy of a protected database's Secret or ConfigMap, the digest of the hub's values that the agent has applied last.
  tripod.dev/usable-clusters: On a ReleaseOrder, the clusters in which its checks and migrations may run, by namespace. The hub sets it from the requester's permissions.
  tripod.dev/velero: The value `true` marks the namespace in which Velero runs, if it is not named `velero`.
  tripod.dev/volume-drill: Marks the snapshot, claim and pod that a volume's drill has created.
  tripod.dev/volumes: On a Velero Restore of release 7db1377, the number of volumes that it must fill.

# Reasons of conditions, runs and Events.
reasons:
  AbortedByPerson: An operator aborted the run.
  AbortedByUser: A user aborted the ReleaseOrder.
  Aborting: The plan's run was aborted. It starts no new runs, and waits for those in progress.
  AcknowledgedEarly: Writes were acknowledged or readable before the sync set had them, because their wait was cancelled.
  Active: The traffic goes to the application's active cluster.
  AgentCannotObserve: The agent cannot observe the state that it reports.
  AgentOutdated: An agent of an earlier release reverts every edit of a database's Secret or ConfigMap.
  AgentUnreachable: The primary's agent cannot reach the agent of a cluster whose pledge it would need during a hub outage.
  AllMembers: Every hub member is connected to the cluster.
  Alone: No other application selects any of this application's objects.
  AnalysisFailed: A check has failed. The ReleaseOrder rolls back, or pauses if it has passed a point of no return.
  AnalysisNoData: A check has no data. The ReleaseOrder pauses until data arrives or a user waives the check. It rolls back if a canary with traffic stays unmeasured.
  Answering: Every endpoint of the active clusters responds.
  ApiServerUnreachable: The agent cannot reach its cluster's API server.
  Applied: The placement's objects are applied in the selected clusters, or a KeySpace's template is applied to its cells.
  ApplyFailed: The cluster's API server did not accept an object of the route, or the hub did not accept an object of a cell template. The write is retried.
  ApprovalNeeded: The run waits for an approval, or a failover of the application would.
  ApprovalRejected: A user rejected a stage, which aborts the ReleaseOrder. On a Placement, an approver has rejected the latest revision.
  ApprovalRequired: A stage of the ReleaseOrder waits for approvals. On a Placement, the namespace requires an approved ReleaseOrder for the latest revision.
  ApprovalsBypassed: A user has used break-glass to bypass the approvals that a namespace requires.
  AsDeclared: The datasets or backups are as their specs declare.
  AvailabilityUnknown: The hub cannot tell whether an application serves clients. In the condition Running, a custom resource owns no workload and reports no ready replicas.
  Available: No workload of the placement is known to be without a ready pod.
  AwaitingImages: A release waits until its images have the signatures and scans that an ImagePolicy requires.
  AwaitingRelease: A staged Placement has a new revision that waits for `tripodctl release start`.
  BackendConflict: The gateway could confuse the route's backend with a backend of another route, or another backend has answered the probe.
  BackendInvalid: The backend Service cannot be routed to, for example because it has the type ExternalName.
  BackendMissing: The cluster lacks the backend Service or its port.
  BackupExpired: A backup has expired and will be deleted from its store.
  BackupFailed: A backup or its check has failed.
  BackupGood: A backup was restored and has passed its check.
  BackupHooksIncomplete: The policy's hooks do not cover every mounted volume.
  BackupNotRestorable: The policy's condition Restorable has become False.
  BackupRetained: A backup is kept although it has expired.
  BackupTooOld: The application fails the preflight check BackupAge.
  BreakerOpen: The circuit breaker is open, so no failover starts automatically.
  CenterLost: The Placement has shrunk or stopped, because a center is lost.
  CheckRemoved: The databases of a KeySpace have no ownership check any more, so the KeySpace can be deleted.
  ClusterUnavailable: The ReleaseOrder waits for a cluster that is disconnected or under maintenance.
  ClusterUnreadable: The hub cannot read a cluster's Secrets and ConfigMaps.
  CollectingChanges: The templates of a staged Placement have changed, and the hub has not stored them as a revision yet.
  CRDMissing: The cluster lacks a CRD that the traffic driver needs.
  CellNotReady: A cell has no primary, has a replica that is not streaming, or its database reports a problem.
  CellsReady: The database of every cell enforces the KeySpace's slot map.
  CertificateInvalid: A gateway's certificate is malformed, has expired or is for another name.
  CertificateMissing: The Secret with a gateway's certificate does not exist.
  CheckFailed: A preflight check of the application fails.
  ClientsCutOff: The client probers cannot reach an endpoint that accepts connections from the hub.
  ClusterLost: A cluster in which the application is placed is lost.
  CopyWaits: A replica is not up to date yet. The message says what it waits for.
  DatasetMissing: A Dataset that the application names does not exist.
  DependencyCycle: The hub no longer reports this reason.
  DependencyNotReady: A failover would wait for a dependency that is not Ready.
  DependencyNotRecovered: The application is held, because a dependency is held or has failed.
  DrillFailed: The drill has failed, or its target cluster is not healthy.
  DrillOverdue: No drill has succeeded since a scheduled one was due.
  DriverFailed: A traffic driver has failed to apply the route.
  DriverOff: A traffic driver that the service uses is not enabled.
  DriverSlow: A traffic driver has not applied the route in time.
  Empty: The application names no placement, dataset or service.
  EndpointDown: An endpoint of the application's GlobalService does not respond.
  Enforced: No write is acknowledged or readable before the sync set has it.
  Expired: The cluster's lease has expired.
  Failed: A ServiceExport is invalid, or the cluster rejected an object of a multi-cluster Service.
  FeedHasNoSource: A change feed refuses its consumers, because no replica can safely serve it at the moment.
  FeedStopped: A change feed refuses its consumers, because the database may have lost transactions that they have received.
  FenceCoverage: The hub could not prove automatically that the primary has stopped.
  Forbidden: The agent is not allowed to write an object of the route, or a cell template's author is not allowed to write one of its objects.
  ForeignServiceImport: Tripod ignores the ServiceExport, because someone else created the ServiceImport of that name.
  FormerPrimaryNotFenced: A former primary without a guard was attested to be powered off, and will accept writes when it starts again.
  Forming: A dataset is being initialized and has no primary yet.
  GatewayMissing: The cluster lacks the Gateway that the GlobalService names.
  GatewayPodsMissing: The agent finds no ready pod of the gateway.
  GivesWay: The run ended early to make way for an outage or another run.
  HeadlessLocalOnly: The exported Service is headless, so its name resolves only to the pods of the client's own cluster.
  Healthy: The placement's objects are healthy in the selected clusters.
  Held: The target cluster is on hold, or has not been connected for the hold time.
  HomeNotCaughtUp: The failback's target is not in the committed sync set yet.
  HomeNotHealthy: The failback's target cluster is not healthy.
  HostConflict: Another route in the cluster claims the same host.
  HostTaken: An older GlobalService has the same host.
  ImageApproved: The hub has verified an image of a Placement, and has recorded its digest.
  ImageMissing: A target cluster cannot pull an image of a Placement.
  ImageRejected: An image lacks the signature or scan that an ImagePolicy requires.
  InSync: The database's Secrets and ConfigMaps have the active cluster's values in every cluster.
  IncompatibleCells: The schemas, sequences, settings or free space of two cells prevent a move of slots.
  InsufficientCapacity: The eligible clusters lack the capacity for the placement, for the cells of a lost center, or for the pods that an outage would bring.
  Invalid: The placement's spec is invalid, for example one of its label selectors.
  InvalidMove: The source cell does not own the slots, or the target cell may not receive them.
  InvalidSchedule: The schedule in `spec.drills.schedule` cannot be parsed.
  InvalidSelector: The annotation with a Service's original selector is malformed.
  InvalidTemplate: The KeySpace's template cannot be rendered, or lists a cluster that is not registered.
  KindNotPlaceable: The placement selects a kind that cannot be placed.
  KindUnknown: The placement selects a kind that the hub does not know.
  LagUnknown: No replica is known to be within the lag limit, so reads go to the primary.
  LeaderStarted: The new hub leader has not renewed the lease yet. A lease from an earlier leader may still be valid.
  LimitsUnsupported: The cluster's gateway cannot apply the limits, the circuit breaker or the shed paths of a GlobalService.
  ListenerMissing: The Gateway has no listener for the host.
  LocalTrafficPolicy: The Service's traffic policy keeps it from reaching another cluster.
  LockExpired: The object lock of a store's oldest volume data has ended.
  LossReconciled: An operator has confirmed that the cells' data is reconciled after a failover.
  Lost: Two operators have declared the cluster's region lost.
  Manual: The failover policy is Manual, so an outage would wait for `tripodctl failover`.
  MaxReplicasRaised: The hub raised a cluster's upper bound of a divided HorizontalPodAutoscaler, for example because another cluster is lost.
  MigrationBlocked: The hub cannot start or read a migration's Job. The ReleaseOrder pauses, and the hub keeps trying.
  MigrationFailed: A migration's Job has failed. The ReleaseOrder pauses until a user repeats the migration or aborts the order.
  MigrationInProgress: A ReleaseOrder is migrating the cells of the KeySpace, so the next move of slots waits.
  MovedAlready: The application has already left the site that the run evacuates.
  Moving: A run is moving the application.
  NameConflict: An object that was not created for the cell has a name that the KeySpace's template needs.
  NameTaken: Another run has the name that the plan's run needs for this application, or an existing object in a cluster has a name that a route needs.
  NamespaceMissing: The cluster lacks the GlobalService's namespace.
  NamespaceNotOptedIn: The cluster's namespace is not opted in to the hub, or is a system namespace.
  Nearest: The traffic goes to the nearest healthy cluster.
  NeedsApproval: A replica has writes that the primary lacks. Re-cloning it requires an approval.
  NoAgentAddress: An agent whose pledge the primary would need during a hub outage has no address.
  NoCenterLost: The Placement runs at its full size, because no center is lost.
  NoCluster: No cluster is eligible for the placement. `status.rejected` has the reason for each.
  NoDestination: No cluster that may serve the traffic has a known address.
  NoEndpoint: The GlobalService has no endpoint to resolve to.
  NoGoodBackup: No backup outside the application's center has passed its check and is readable.
  NoHome: The application's datasets have different homes, so a failback has no single target.
  NoLongerPlaced: Objects that are no longer placed remain in clusters.
  NoPledger: The dataset has no replica in another cluster, so its primary would stop during a hub outage.
  NoPrimary: The hub cannot determine the cluster in which the standby application is active.
  NoReadyEndpoints: The exported or imported Service has no ready endpoint.
  NoReadyNode: None of the cluster's nodes is ready.
  NoReadyPod: No reachable cluster has a ready pod of one of the placement's workloads.
  NoSelector: A Service without a selector cannot be exported.
  NoTarget: No cluster can take over, or the approved one is no longer the target.
  NoTargetReady: No cluster is ready to take over the application.
  NotAccepted: The cluster has not been admitted to the fleet, so it gets no lease.
  NotAsWritten: The placement has a notice, for example that a cluster is not evacuated yet.
  NotClosed: The source of a switchover did not shut down cleanly.
  NotDrained: A planned move was cancelled before any change, because a pooler did not finish its open transactions in time.
  NotEnforced: A client that cancels a commit or lowers its settings can get an acknowledgement for a write that the sync set lacks.
  NotJoined: The cluster is registered, but its agent has not joined yet.
  NotKnown: The guard or driver does not report whether writes were acknowledged before the sync set had them.
  NotProbed: The application's probe has no result yet, or was skipped.
  NotProtected: The application's Protected condition is False.
  NotReported: The agent has not reported the cluster's nodes yet.
  NotRunning: The hub no longer reports this reason.
  NotServed: A gateway pod does not serve the current route yet.
  NotTripods: Clusters already have objects of the same names that Tripod does not manage.
  NotVerified: A replica has no conclusive verification result.
  NothingPlaced: The placement has not placed anything.
  NothingSelected: The selector matches no object.
  NothingToDo: The run has nothing to move.
  Observed: The agent can observe the state that it reports.
  OnSchedule: No scheduled drill, or no Job of a CronJob, is overdue.
  Overtaken: Another role change has taken over the run's dataset, or the dataset was deleted.
  ParentPaused: The plan's run that created this run is paused.
  Partial: Only some hub members are connected to the cluster.
  PausedAfterStage: A stage has succeeded, and the ReleaseOrder waits for `tripodctl release resume`.
  PausedByUser: A user paused the ReleaseOrder.
  PauseLimit: A switchover or a move of slots paused writes for longer than its limit.
  PeerAddressInvalid: The Gateway's annotation with its addresses for other clusters is malformed.
  PeerAddressMissing: The Gateway has no IP address at which other clusters can reach it.
  PeerIdentityMissing: The Istio Gateway does not list the identities of the other clusters' gateways.
  PeerListenerInsecure: The listener for other clusters accepts clients without a certificate.
  PeerListenerInvalid: The listener for other clusters is misconfigured.
  PeerListenerMissing: The Gateway has no listener for other clusters.
  PeerStarting: The gateway is still loading the backend for another cluster.
  Pending: The run has not started yet.
  PlacementMissing: A Placement that the application names does not exist.
  PlanMissing: The run's plan does not exist.
  PlanSelector: A selector of the plan is invalid.
  PlanWouldStop: After the loss of a center, the automatic plan would wait for an operator.
  Planned: The cluster's region is evacuated for an exercise or a maintenance.
  PledgerDisconnected: A cluster whose pledge the primary would need during a hub outage is disconnected, or its API server or standby is down.
  PledgesNotEnabled: Failsafe mode is not enabled for the dataset yet.
  PodUpdateFinished: The agent has ended a pod update, and Kubernetes controls the workload's rollouts again.
  PodUpdateStarted: The agent has suspended a workload's rollouts while it drains and updates the pods.
  PodUpdateStuck: A pod update cannot proceed until a user removes the cause.
  PodsNotRestarted: A revision changes a ConfigMap or Secret but no pod template, so its release may not test the new values.
  PortMissing: The Service lacks the port that should follow the application.
  PrimaryFenced: The storage system blocks the primary's cluster, so the primary cannot write.
  ProbeFailed: The application's probe fails.
  ProbePartlyFailed: The application's probe fails at some of its addresses.
  ProbeSucceeded: Every address of the application's GlobalService passes the probe.
  ProxyDegraded: The Event reports that a database's proxy is bypassed or lacks a pod in a cluster.
  ProxyReady: The Event reports that a database's proxy has recovered in a cluster.
  QuotaExceeded: The namespace uses more than its FleetQuota allows, so further increases are refused.
  ReadingCertificate: The agent has not read the gateway's certificate yet.
  ReadingSlotMap: The hub reads the slot map from the cells, because the KeySpace is new or the hub was restored. No slots move meanwhile.
  Ready: Every other cluster has the standby application's objects and what they require.
  RecoveryBlocked: The application's Ready condition is False, so a recovery would not succeed automatically.
  RecoveryNotReady: An application or plan is no longer ready for a recovery.
  RecoveryReady: An application or plan has become ready for a recovery.
  Refused: An agent or driver refused a command of the run.
  Rejected: An approver rejected the run.
  Released: Every cluster of a staged Placement is assigned the current templates.
  ReleaseFailed: A release was refused, or was rolled back automatically after a failure.
  ReleaseFrozen: A FreezeWindow keeps the ReleaseOrder from starting its next step.
  ReleaseHalted: A ReleaseOrder ended without completing or rolling back. Only another order can change the Placement's revisions.
  ReleasePaused: A release waits for a cluster that is disconnected or under maintenance, or for the end of a freeze window.
  ReleaseProgressing: A release is updating one data center after another, or a ReleaseOrder controls the Placement.
  ReleaseQueued: The ReleaseOrder waits for another release of one of its Placements.
  ReleaseRefused: The ReleaseOrder cannot be executed as written, or one of its Placements has disappeared.
  ReleaseRolledBack: A user has rolled the clusters back, so they do not run the current templates.
  ReleaseStepChanged: A step of a ReleaseOrder has entered another phase.
  ReleaseUnhealthy: An updated cluster missed its progress deadline. The ReleaseOrder rolls back, or pauses if it has passed a point of no return.
  RemovalDenied: A database keeps its ownership check, because the keys have been divided among cells.
  RemovingCheck: The hub is removing the ownership check from the databases of a KeySpace.
  Renewed: The cluster's lease is being renewed.
  ReplicaDiffers: A replica's table contents differ from the primary's, so it is not a failover target.
  ReplicaDiverged: A replica has writes that the primary lacks.
  ReplicationLag: A move of slots waits for a lower replication lag before it blocks writes.
  RequirementsNotMet: A cluster lacks something that a restore of the backup needs.
  RestoreCheckBlocked: A restore check is due, but no ready cluster other than that of the primary is listed for it.
  RestoreCheckFailed: A scheduled restore of a continuous archive, or the command of its check, has failed.
  RestoreCheckPassed: A scheduled restore of a continuous archive has passed its check.
  RestoreCheckPending: An archive has not had its first restore check yet.
  RestorePointFailed: Three attempts in a row to record a restore point of a KeySpace have failed.
  RestorePointRecorded: The hub records the restore points of a KeySpace again.
  RetentionNotEnforced: A backup store does not enforce the retention that the policy requires.
  Returns: The switchover is being rolled back to its source.
  RevisionCreated: The hub has stored the templates of a staged Placement as a new revision.
  ReleaseBlocked: An error in `spec.resources` prevents the release of new changes.
  RevisionRefused: The hub cannot store the templates as a revision, for example because they are too large.
  RollbackIncomplete: A cluster did not become healthy in time after a rollback.
  RollingOut: A placement of the application is still being rolled out.
  Rollout: The dataset's replicas are being restarted with a new configuration.
  RouteNotAccepted: The gateway's controller has rejected the route.
  RouteNotAllowed: The Gateway does not allow routes from the GlobalService's namespace.
  RouteNotApplied: The route of the application's GlobalService has not been applied.
  Routed: The name resolves to the addresses in `status.answers`.
  RoutingInvalid: The GlobalServices of a KeySpace do not let the gateways route every request to its cell.
  RowsDiffer: The checksums of the copied rows differ between the two cells, so the slots were not moved.
  Rule: A header or cookie rule selects the destination.
  RunWaits: A run of the application waits for an operator.
  RunsDatabase: The Placement will not shrink in an outage, because it deploys the database of a Dataset.
  Scheduled: Clusters have been selected for the placement.
  SchemaNotExamined: A cell's guard is too old to examine its schema.
  SchemaRulesMet: The cells have the same schema, it meets the rules for moving rows, and no misplaced row was found.
  SchemaRulesViolated: The KeySpace's status.findings lists a violated schema rule, a difference between cells, or misplaced rows.
  SecondPrimary: A standby's cluster runs a second primary that has not been fenced yet.
  SecretsRestored: A rollback has given Secrets their earlier values.
  SelectedTwice: Another application selects some of the same objects.
  ServiceIsBackend: The Service exposes the local replica to other clusters, so it cannot follow the primary.
  ServiceMissing: A GlobalService that the application names does not exist.
  Serving: The cluster's API server works, and it has ready nodes.
  SettingsLetOff: A database setting exempts some writes from waiting for the sync set.
  Shed: The gateway refuses these paths, because a center is lost.
  Silent: The cluster is disconnected from the hub, or an endpoint of the GlobalService does not respond.
  SingleCenter: The application would not survive the loss of one center.
  Slow: The application's run is taking so long that the next wave no longer waits for it.
  SlowDisk: Commits wait too long for the disk of the primary.
  SourceIsBack: The lost site has reconnected, so the failover is no longer needed.
  SourceLost: The run's source cluster was lost. The hub evaluates an automatic failover instead.
  SourceUnseen: The hub cannot read the standby application's objects in the active cluster.
  SpreadUnsatisfiable: The eligible clusters cannot satisfy the placement's spread constraints.
  Starting: The standby application is starting in the active cluster.
  StorageFenceMissing: The storage does not block a former primary that was attested to be powered off, so that cluster must stay off.
  Stuck: A placed object keeps failing in a cluster.
  Suspended: The primary is moving, so new clients are refused.
  Switched: Every traffic driver has applied the route.
  TargetReady: Another cluster is ready to take over the application, or each cell of the KeySpace.
  TargetsNotChecked: The hub has not checked a cluster for the backup's requirements yet.
  TemplateConflict: An older placement already manages some of the selected templates.
  TooFewVantages: Too few hub members in other centers could confirm the loss of the primary's center.
  TooLateToAbort: An abort was requested after the target had become the primary.
  TooOld: The newest good backup outside the application's center is older than the policy allows.
  TripodRefused: The hub refused a certificate request.
  TripodSigned: The hub approved a certificate request.
  TripodctlApproved: A certificate request was approved with `tripodctl user-certificate --approve`.
  Turning: The standby application has just become active in another cluster.
  UnknownAddress: An endpoint's address belongs to no node or load balancer of its cluster.
  UnknownCluster: The GlobalService names a cluster that does not exist.
  UnknownDriver: The GlobalService names a traffic driver that does not exist.
  Unservable: A traffic driver cannot serve the GlobalService as it is written.
  Unsupported: A drill cannot start the application, because of its datasets, the agent's version or the cluster's admission rules.
  Unverified: The new primary refused the probe write.
  ValuesDiffer: A database's Secret or ConfigMap has other values than in the active cluster, and they may be newer.
  Verification: The Event reports the result of a replica's verification. The result is appended to this reason.
  Verified: Every replica had the primary's table contents in its last verification.
  WaitsForDependency: The application waits for a dependency to be recovered.
  WaitsForOtherRun: The run waits until the run that it replaces can be replaced.
  WaitsForTurn: The application waits for its wave, or for the plan's parallelism limit.
  WaveOrder: The hub no longer reports this reason.
  Weighted: The traffic is divided among the healthy clusters by weight.
  WithinLag: Reads go to the nearest replica within the lag limit.
  WithinQuota: The namespace's usage is within all limits of its FleetQuota.
  WorkloadsMissing: An operator ran workloads of the standby application in the previous cluster, but runs none in the active cluster.
  WorkloadsNotRunning: The application's Running condition is False.
  WriteRejected: A cluster rejects the update of a database's Secret or ConfigMap.
  WritesMayBeLost: A failover may have lost writes of a cell, so the cells may disagree.
