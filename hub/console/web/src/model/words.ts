// Display names for API values. A value that only a newer hub knows is shown unchanged.
import type { RecoveryRun } from "api-types";
import { t } from "../language";

const dictionary =
  (entries: Record<string, [english: string, chinese: string]>) =>
  (word: string | undefined = ""): string =>
    Object.hasOwn(entries, word) ? t(...entries[word]!) : word;

export const actionName = dictionary({
  Switchover: ["Switchover", "计划切换"],
  Failover: ["Failover", "故障切换"],
  Failback: ["Failback", "回切"],
  Drill: ["Drill", "演练"],
  Restore: ["Restore", "备份恢复"],
  Maintenance: ["Maintenance", "维护"],
  MoveSlots: ["Slot move", "槽位迁移"],
});

export const cellRoleName = dictionary({
  Keyed: ["Keyed", "按键分片"],
  Draining: ["Draining", "排空"],
  Global: ["Global", "全局"],
});

export const slotPhaseName = dictionary({
  Pending: ["Not started", "未开始"],
  Checking: ["Checking the databases", "正在检查数据库"],
  Preparing: ["Deleting outdated rows", "正在删除过期数据"],
  Copying: ["Copying rows", "正在复制数据"],
  Comparing: ["Comparing rows", "正在比对数据"],
  Following: ["Replicating new writes", "正在同步增量"],
  Closing: ["Pausing writes", "正在暂停写入"],
  Opening: ["Opening in the target", "正在目标单元开放"],
  Moved: ["Moved", "已迁移"],
  Returning: ["Rolling back", "正在回退"],
  Returned: ["Rolled back", "已回退"],
});

export const phaseName = dictionary({
  "": ["Requested", "已发起"],
  Preflight: ["Checking", "预检中"],
  AwaitingApproval: ["Awaiting approval", "等待审批"],
  Waves: ["Running waves", "分批执行中"],
  Closing: ["Stopping writes", "正在停写"],
  Fencing: ["Fencing", "正在隔离原主库"],
  Promoting: ["Promoting", "正在提升新主库"],
  Routing: ["Routing clients", "正在切换流量"],
  Verifying: ["Verifying", "正在验证"],
  Returning: ["Rolling back", "正在回退"],
  Moving: ["In progress", "进行中"],
  Drilling: ["Drilling", "演练中"],
  Cleaning: ["Cleaning up", "正在清理"],
  Draining: ["Draining", "正在排空"],
  Drained: ["Safe to power off", "可以断电"],
  Restoring: ["Restoring", "正在恢复"],
  Paused: ["Paused", "已暂停"],
  Completed: ["Completed", "已完成"],
  Aborted: ["Aborted", "已中止"],
});

export const stepName = dictionary({
  close: ["Stop writes on the primary", "原主库停止写入"],
  drain: ["Pause the connection poolers", "暂停连接池"],
  "catch-up": ["Let the target catch up", "目标副本追平数据"],
  fence: ["Fence the old primary", "确认原主库已停止"],
  "fence-earlier": ["Fence an earlier primary", "确认更早的主库已停止"],
  withhold: ["End the old primary's failsafe mode", "终止原主库的 failsafe 模式"],
  "storage-fence": ["Block the old primary's storage access", "阻断原主端对存储的访问"],
  "storage-fence-back": ["Block the target's storage access", "阻断目标对存储的访问"],
  "check-sync": ["Confirm that the storage is synchronized", "确认存储已同步"],
  loss: ["Determine the data loss", "核定数据损失"],
  promote: ["Promote the target", "提升目标副本为主库"],
  route: ["Route traffic to the target", "将流量切至目标"],
  open: ["Allow writes", "开放写入"],
  verify: ["Verify the service", "验证服务"],
  probe: ["Wait for the application's probe", "等待应用探测通过"],
  resume: ["Resume", "继续执行"],
  "fence-back": ["Fence the target", "重新隔离目标"],
  "promote-back": ["Promote the source again", "重新提升原主库"],
  reopen: ["Allow writes on the source again", "重新开放原主库"],
  drill: ["Promote and probe a separate copy", "提升并探测隔离副本"],
  application: ["Start and probe the application", "启动并探测应用"],
  clean: ["Remove the drill's copy", "清除演练副本"],
  "switch-over": ["Switch the primaries over", "切走主库"],
  "replace-standbys": ["Replace the synchronous standbys", "替换同步备库"],
  "move-leader": ["Move the hub's leadership", "迁移 Hub 主节点"],
  "scale-up": ["Scale workloads up in other clusters", "在其他集群扩容工作负载"],
  "drain-names": ["Route DNS names to other clusters", "将域名指向其他集群"],
  "wait-for-ttl": ["Wait for the DNS TTL", "等待 DNS TTL 过期"],
  "stop-workloads": ["Stop the divided workloads", "停止按份额分配的工作负载"],
  "move-votes": ["Move the hub's majority", "迁移 Hub 多数派"],
  "end-runs": ["End the runs from before the loss", "结束故障前的任务"],
  "fail-over": ["Fail the applications over", "对应用执行故障切换"],
  "commit-alone": ["Allow writes without the lost standbys", "允许主库在失去备库时写入"],
  "rejoin-hub": ["Let the hub members rejoin", "Hub 成员重新加入"],
  "confirm-loss": ["Signed the loss of a region", "签署区域故障声明"],
  end: ["Return to service", "恢复服务"],
  reconnect: ["Wait for the clusters", "等待集群恢复连接"],
  "start-workloads": ["Start the workloads", "启动工作负载"],
  "catch-up-replicas": ["Let the replicas catch up", "等待副本追平数据"],
  "switch-back": ["Switch the primaries back", "切回主库"],
  "rejoin-standbys": ["Restore the synchronous standbys", "恢复同步备库"],
  approve: ["Approval", "审批"],
  "attest-stopped": ["Power-off attestation", "断电确认"],
  pause: ["Pause", "暂停"],
  retry: ["Retry", "重试"],
  abort: ["Abort", "中止"],
});

export const checkName = dictionary({
  FenceCoverage: ["Fencing coverage", "主库守护"],
  HubOutage: ["Writes without the hub", "无 Hub 时的写入"],
  TargetReachable: ["Target connectivity", "目标连通性"],
  Inspection: ["Inspection", "巡检"],
  Dependency: ["Observed dependency", "观测到的依赖"],
  SyncSet: ["Sync set", "副本完整性"],
  ReplicationLag: ["Replication", "复制状态"],
  ReplicasEqual: ["Table contents", "表内容一致性"],
  Replay: ["Replay backlog", "日志回放"],
  Settings: ["Settings", "数据库参数"],
  Credentials: ["Passwords", "凭据"],
  Connections: ["Connections", "连接数"],
  Room: ["Disk space", "磁盘空间"],
  Rollout: ["Planned changes", "计划变更"],
  Revision: ["Revision", "修订版本"],
  Hold: ["Holds", "锁定"],
  Capacity: ["Capacity", "容量"],
  Packing: ["Pod scheduling", "Pod 调度"],
  Failover: ["Failover", "故障切换"],
  Spread: ["Spread of primaries", "主库分布"],
  CommitLatency: ["Commit latency", "提交延迟"],
  LocalReads: ["Local reads", "本地读取"],
  StorageClass: ["Storage classes", "存储类"],
  CustomKinds: ["Custom kinds", "自定义资源"],
  Images: ["Images", "镜像"],
  ImagePolicy: ["Image policy", "镜像策略"],
  DNS: ["DNS names", "域名解析"],
  Routes: ["Services and gateway routes", "Service 与网关路由"],
  Proxy: ["Database proxy", "数据库连接代理"],
  ProxyNodeLoss: ["Loss of a proxy's node", "连接代理所在节点丢失"],
  SharedConfig: ["Secrets and ConfigMaps", "Secret 与 ConfigMap"],
  BackupAge: ["Backup age", "备份时效"],
  BackupRestorable: ["Backup requirements", "备份恢复条件"],
  BackupStores: ["Backup stores", "备份存储"],
  Vacant: ["Restore namespace", "恢复位置"],
  StandbyObjects: ["Standby objects", "备用对象"],
  StandbyKinds: ["Kinds", "资源类型"],
  StandbyClasses: ["Classes", "资源类"],
  StandbyReferences: ["Objects that pods need", "Pod 所需对象"],
  StandbyImages: ["Images", "镜像"],
  StandbyData: ["Volume data", "存储卷数据"],
  StandbyLeftovers: ["Objects left behind", "遗留对象"],
  StandbyOperators: ["Operators", "Operator 状态"],
  StandbyAddresses: ["Load balancer addresses", "负载均衡器地址"],
  StandbyDrift: ["Configuration drift", "配置漂移"],
  StandbyCronJobs: ["CronJobs", "CronJob"],
  StandbyPods: ["Pods in the standby", "备用端的 Pod"],
  Applications: ["Applications", "应用范围"],
  Application: ["Application", "应用"],
  Names: ["Names", "名称"],
  Overlap: ["Overlap with other plans", "预案重叠"],
  Order: ["Order", "执行顺序"],
  Approvals: ["Approvers", "审批人"],
  Safety: ["Safety rules", "安全规则"],
  OperatorKeys: ["Operator keys", "操作员密钥"],
  HubMember: ["Hub members", "Hub 成员"],
  Replica: ["Replicas", "副本"],
  Lag: ["Replication lag", "复制延迟"],
  OnlyInRegion: ["Exists only in the region", "仅存在于该区域"],
  Hook: ["Hook", "钩子"],
});

export const reasonText = dictionary({
  NoTargetReady: ["No target is ready", "没有就绪的目标"],
  FenceCoverage: ["The primary is not guarded", "主库未受守护"],
  Manual: ["Manual failover only", "需人工发起"],
  ApprovalNeeded: ["Approval required", "需人工审批"],
  PlanWouldStop: ["Its plan would stop", "预案会中途停止"],
  BreakerOpen: ["Another center was just lost", "另一中心刚刚失联"],
  TooFewVantages: ["Too few hub members to confirm a loss", "仲裁成员不足"],
  DependencyNotReady: ["A dependency is not ready", "依赖的应用未就绪"],
  RunInProgress: ["A run is in progress", "正在切换"],
  Application: ["An application is not ready", "有应用未就绪"],
  RouteUnproven: ["The route is not proven", "路由尚未验证"],
  ApplicationNotServing: ["The application did not serve", "应用未能提供服务"],
  NotActing: ["An outage is not being handled", "故障尚未处置"],
});

export const healthName = dictionary({
  Healthy: ["Healthy", "运行正常"],
  Noncompliant: ["Noncompliant", "不合规"],
  Progressing: ["In progress", "变更中"],
  Unknown: ["Not assessed", "尚未评估"],
  Degraded: ["Degraded", "已降级"],
  Unavailable: ["Unavailable", "服务中断"],
});

/** A problem whose reason is missing here is named by its state. */
export const problemName = dictionary({
  WritesAwaitStandby: ["Writes are blocked", "写入阻塞"],
  PrimarySilent: ["Availability unknown", "可用性未知"],
  ClustersLost: ["Availability unknown", "可用性未知"],
  NoReadyPod: ["No ready pod", "没有就绪的 Pod"],
  ProbeFailed: ["The probe fails", "探测失败"],
  ProbePartlyFailed: ["The probe fails at some addresses", "部分地址探测失败"],
  NotProbed: ["The probe does not run", "探测未运行"],
  Forming: ["Being set up", "初始化中"],
  Moving: ["Moving", "切换中"],
  RollingOut: ["Rolling out", "发布中"],
  RunWaits: ["Waiting for an operator", "等待人工处理"],
  ClusterLost: ["A cluster is lost", "有集群失联"],
  NotApplied: ["Not applied everywhere", "未全部下发"],
  NotHealthy: ["Workloads are unhealthy", "工作负载不健康"],
  EndpointDown: ["An endpoint is down", "有端点不可用"],
  ReplicaDiffers: ["A replica differs", "副本数据不一致"],
  ReplicaDiverged: ["A replica has diverged", "副本数据分叉"],
  NotProtected: ["Reduced protection", "保护降级"],
  CheckFailed: ["A check fails", "检查未通过"],
  BackupTooOld: ["No fresh backup", "备份已过期"],
  RecoveryBlocked: ["Recovery is blocked", "暂不能自动恢复"],
  RTOMissed: ["Misses its RTO", "RTO 未达标"],
  OutageTooLong: ["An outage exceeded its RTO", "中断时长超过 RTO"],
  ApplicationNotServing: ["Did not serve after its last move", "上次切换后未能提供服务"],
  RPOMissed: ["Misses its RPO", "RPO 未达标"],
  RPOAtRisk: ["RPO at risk", "RPO 存在风险"],
  DrillOverdue: ["A drill is overdue", "演练已逾期"],
});

export const modeText = dictionary({
  Automatic: ["automatically", "自动执行"],
  Approval: ["after an approval", "审批后执行"],
  Manual: ["on request", "人工发起后执行"],
});

export const protectionText = dictionary({
  ZeroLoss: [
    "A write is acknowledged only after a second center has it. Writes block while no synchronous standby is available.",
    "每笔写入须经另一中心确认后才生效；同步副本不可用时，写入将等待。",
  ],
  CommitsAlone: [
    "Operators have suspended ZeroLoss. The primary commits without a standby until one has caught up, so another failure may lose writes.",
    "运维人员已暂停 ZeroLoss。在备库追平之前，主库单独提交，再次故障可能丢失写入。",
  ],
  MaxAvailability: [
    "A write is acknowledged after a second center has it. If the synchronous standby stays unavailable, writes continue without it.",
    "每笔写入经另一中心确认后生效；同步副本持续不可用时，写入将不再等待它。",
  ],
  place: [
    "It has no data to lose. The hub keeps its objects, stopped, in the other clusters.",
    "该应用没有数据。Hub 在其他集群保存其对象的停用副本。",
  ],
  velero: [
    "Its data has backups but no replicas, so a failover loses everything written since the last verified backup.",
    "其数据只有备份、没有副本，故障切换将丢失最近一次可用备份之后的写入。",
  ],
  Asynchronous: ["Replication is asynchronous, so a failover may lose the latest writes.", "副本异步跟随，故障切换可能丢失最后的写入。"],
});

export const proofText = dictionary({
  Acknowledged: ["its agent has confirmed the stop", "代理已确认停止"],
  ElapsedTime: ["its lease has expired", "租约已到期"],
  StorageFence: ["the storage system blocks its access", "存储系统已阻断其访问"],
  Attested: ["two users have attested that the power is off", "两人确认已断电"],
  NotGranted: ["it never had the role", "从未获得主库角色"],
});

export const conditionName = dictionary({
  Ready: ["Ready", "就绪"],
  Leased: ["Holds a lease", "持有租约"],
  Observable: ["Observable", "可观测"],
  Connected: ["Connected to all hub members", "与所有成员连通"],
  Maintenance: ["Maintenance", "维护"],
  RegionEvacuated: ["Region out of service", "区域已停止服务"],
  TemplateApplied: ["Template applied", "模板已应用"],
  SchemaValid: ["Schema valid", "表结构合规"],
  SurvivesCenterLoss: ["Survives the loss of a center", "可承受单个数据中心故障"],
  Scheduled: ["Scheduled", "已调度"],
  Applied: ["Applied", "已下发"],
  Healthy: ["Healthy", "健康"],
  Conflict: ["Conflict", "冲突"],
  NamesTaken: ["Name conflict", "名称被占用"],
  LeftBehind: ["Objects left behind", "有遗留对象"],
  Notice: ["Notice", "提示"],
  Available: ["Available", "服务可用"],
  Protected: ["Protected as declared", "保护符合声明"],
  UpToDate: ["Up to date", "已是最新"],
  ObjectivesMet: ["Objectives met", "达到目标"],
  Reachable: ["Passes its probe", "探测通过"],
  DrillOnSchedule: ["Drills on schedule", "按期演练"],
  StandbyReady: ["Standby ready", "备用端就绪"],
  SharedConfigInSync: ["Secrets and ConfigMaps in sync", "Secret 与 ConfigMap 已同步"],
  Running: ["Running", "运行中"],
  Released: ["Released", "已发布"],
  Reconciling: ["Release not finished", "发布未完成"],
  Stalled: ["Release stalled", "发布受阻"],
});

export const releaseReasonName = dictionary({
  ReleaseQueued: ["another release is running", "另一个发布正在进行"],
  ReleaseRefused: ["refused", "被拒绝"],
  ApprovalRequired: ["approval required", "等待审批"],
  ApprovalRejected: ["rejected", "已驳回"],
  PausedByUser: ["by a user", "用户操作"],
  PausedAfterStage: ["stage completed", "阶段已完成"],
  AbortedByUser: ["by a user", "用户操作"],
  ReleaseFrozen: ["freeze window", "封网中"],
  ClusterUnavailable: ["a cluster is unavailable", "有集群不可用"],
  AnalysisNoData: ["a check has no data", "检查没有数据"],
  AnalysisFailed: ["a check failed", "检查未通过"],
  MigrationBlocked: ["a migration is blocked", "迁移受阻"],
  MigrationFailed: ["a migration failed", "迁移失败"],
  ReleaseUnhealthy: ["unhealthy workloads", "工作负载不健康"],
  RollbackIncomplete: ["incomplete rollback", "回滚未完成"],
});

export const releaseStepName = dictionary({
  Approval: ["Approval", "审批"],
  Migration: ["Migration", "迁移"],
  Update: ["Update", "更新"],
  Pause: ["Pause", "暂停"],
});

export const routeStateName = dictionary({
  Proven: ["Proven", "已验证"],
  Pending: ["Pending", "待验证"],
  Failed: ["Failed", "失败"],
  Suspended: ["Suspended", "已暂停"],
  Lost: ["Lost", "已失联"],
});

export const serviceModeName = dictionary({
  ActiveOnly: ["Active cluster only", "仅活动集群"],
  AllHealthy: ["All healthy clusters", "所有健康集群"],
  Nearest: ["Nearest cluster", "就近访问"],
});

const fixedMatchName = dictionary({ default: ["Default", "默认"], read: ["Read-only", "只读"] });
export const matchName = (match: string): string => fixedMatchName(match).replace(/^keys of (.*)/, t("Keys of $1", "$1 的键"));

export const targetReasonText = dictionary({
  Active: ["Active cluster", "活动集群"],
  Weighted: ["By weight", "按权重"],
  Nearest: ["Nearest healthy cluster", "最近的健康集群"],
  Rule: ["Routing rule", "路由规则"],
  WithinLag: ["Nearest cluster within the replication lag limit", "延迟未超限的最近副本"],
  LagUnknown: ["Primary, because the lag is unknown", "延迟未知，使用主库"],
  Suspended: ["Paused until the new primary is ready", "主库正在切换"],
  Shed: ["Refused while a center is lost", "数据中心失联期间拒绝"],
  NoDestination: ["No cluster can serve", "没有可用的集群"],
});

export const exclusionText = dictionary({
  Lost: ["lost", "已失联"],
  Standby: ["standby", "备用"],
  OutOfService: ["out of service", "已停止服务"],
  NoReadyBackend: ["no ready backend", "没有就绪的后端"],
  NoAddress: ["no address that other clusters can reach", "没有供其他集群访问的地址"],
  ProbeFailed: ["TCP probe fails", "TCP 探测失败"],
  Drained: ["drained", "已排空"],
  ZeroWeight: ["weight 0", "权重为 0"],
  Lagging: ["replication lag too high or unknown", "复制延迟过高或未知"],
  Farther: ["farther away", "距离较远"],
  Unreachable: ["unreachable from here", "从该入口不可达"],
});

export const placeName = (place: { cluster?: string; center?: string; region?: string } | undefined): string =>
  place?.cluster ?? place?.center ?? place?.region ?? "";

/** As Action.Drains in hub/api/v1alpha1. */
export const drains = ({ spec }: RecoveryRun): boolean => spec.action === "Maintenance" || spec.action === "Evacuate";

export const targetOf = (run: RecoveryRun): string => run.status?.datasets?.[0]?.target ?? (drains(run) ? "" : placeName(run.spec.to));

/** NAMESPACE/NAME for a run that moves slots, and otherwise empty. */
export const keySpaceOf = ({ spec }: RecoveryRun): string => (spec.slots ? `${spec.application?.namespace}/${spec.slots.keySpace}` : "");

/** The texts of a power-off attestation. As in RecoveryRun.ToAttest, the failover of a whole site requires the site's name. */
export function attestationTexts({ spec, status }: RecoveryRun): { question: string; field: string; consent: string } {
  const host = status?.datasets?.find((dataset) => dataset.awaitsHost)?.awaitsAttestation;
  if (host) {
    return {
      question: t(`Is host ${host} powered off?`, `主机 ${host} 是否已断电？`),
      field: t("Type the name of the host that is powered off", "请输入已断电的主机名称"),
      consent: t("I confirm that this host is powered off, and will boot when it returns.", "我已确认该主机已断电，恢复时将重新启动。"),
    };
  }
  const site = !spec.application && spec.action === "Failover" ? placeName(spec.from) : "";
  const kind = !site || spec.from.cluster ? t("cluster", "集群") : spec.from.center ? t("center", "数据中心") : t("region", "区域");
  return {
    question: site
      ? t(`Is all of ${kind} ${site} powered off?`, `${kind} ${site} 是否已全部断电？`)
      : t("Is the old primary's cluster powered off?", "原主库所在集群是否已断电？"),
    field: t(`Type the name of the ${kind} that is powered off`, `请输入已断电的${kind}名称`),
    consent: t(
      `I confirm that every machine of this ${kind} is powered off and will stay off.`,
      `我已确认该${kind}的所有机器均已断电，并将保持断电。`,
    ),
  };
}

export function runTitle(run: RecoveryRun): string {
  const { spec } = run;
  if (spec.slots) return t(`Slot move in ${keySpaceOf(run)}`, `${keySpaceOf(run)} 槽位迁移`);
  if (spec.regionLoss) return t(`Loss of region ${spec.from.region}`, `区域 ${spec.from.region} 故障`);
  if (spec.action === "Evacuate") return t(`Evacuation of region ${spec.from.region}`, `区域 ${spec.from.region} 撤离`);
  const subject = spec.application
    ? `${spec.application.namespace}/${spec.application.name}`
    : placeName(spec.from) || spec.plan || placeName(spec.to);
  const action = actionName((spec.backup ?? spec.restoredDatabase) ? "Restore" : spec.action);
  return t(`${action} of ${subject}`, `${subject} ${action}`);
}
