// The cause of an application's outage, the next step, and the Chinese text of each problem. The hub writes only English.
import type { Application } from "api-types";
import { language, t } from "../language";
import { condition, type HealthProblem } from "./health";

/** As outageCause in tripodctl. The hub lists a cause before its consequences. */
export function outageCause(app: Application): HealthProblem | undefined {
  const { state, problems } = app.status?.health ?? {};
  return state === "Unavailable" || (state === "Unknown" && condition(app, "Available")?.status === "Unknown") ? problems?.[0] : undefined;
}

export type NextStep = { text: string; page?: string[] };

export function nextStep(app: Application, cause: HealthProblem): NextStep {
  const run = app.status?.health?.problems?.find((problem) => problem.kind === "RecoveryRun");
  const namespace = app.metadata.namespace ?? "";
  if (run?.reason === "RunWaits")
    return {
      text: t(`Decide on run ${run.name}, which waits for an operator.`, `处理任务 ${run.name}，它正在等待人工决定。`),
      page: ["runs", run.name],
    };
  if (run)
    return {
      text: t(`Follow run ${run.name}, which is moving the application.`, `查看任务 ${run.name}，它正在切换该应用。`),
      page: ["runs", run.name],
    };
  switch (cause.kind) {
    case "Dataset":
      return {
        text: t(
          "Repair the database, or fail over. Recovery readiness shows whether you can.",
          "修复数据库，或执行故障切换。下方的“现在能否切换？”显示是否可行。",
        ),
      };
    case "Placement":
      return {
        text: t(`Check placement ${cause.name} and the pods below.`, `检查分发策略 ${cause.name} 和下方的 Pod。`),
        page: ["placements", namespace, cause.name],
      };
    case "GlobalService":
      return { text: t(`Check the route of ${cause.name}.`, `检查 ${cause.name} 的路由。`), page: ["traffic", namespace, cause.name] };
    default:
      return { text: t("Check the pods below, and their logs.", "检查下方的 Pod 及其日志。") };
  }
}

/** By reason. NAME stands for the name of the object that has the problem. */
const chinese: Record<string, string> = {
  PrimaryLost: "数据集 NAME 的主库所在集群已失联，写入已中断。",
  PrimarySilent: "数据集 NAME 的主库所在集群没有心跳，Hub 无法判断它是否仍在提供服务。",
  PrimaryUnobservable: "数据集 NAME 的主库所在集群的代理无法上报状态，主库是否可用未知。",
  PrimaryFailed: "数据集 NAME 的主库发生故障，而其所在集群正常。",
  PrimaryFenced: "数据集 NAME 的主库已被隔离，不再接受写入。",
  PrimaryNotRunning: "数据集 NAME 的主库没有运行。",
  WritesAwaitStandby: "数据集 NAME 的提交正在等待同步备库，写入被阻塞。",
  ClientsAwaitStandby: "数据集 NAME 的主库已重启，在备库收到重启前的日志之前拒绝连接。",
  CommitsHang: "数据集 NAME 的主库无法提交，因为提交在等待数据库内部的锁。",
  Closing: "计划切换正在停止数据集 NAME 的主库，写入暂停。",
  Fencing: "Hub 正在等待数据集 NAME 的原主库已停止的证明，写入暂停。",
  Promoting: "数据集 NAME 的新主库正在提升，完成前写入被阻塞。",
  Forming: "数据集 NAME 正在初始化。",
  FormationRefused: "Hub 拒绝为数据集 NAME 选择第一个主库。",
  DatasetMissing: "应用引用的数据集不存在。请创建它，或将其从 spec.datasets 中移除。",
  SlowDisk: "数据集 NAME 的主库磁盘过慢。请检查存储，或执行计划切换。",
  ReplicaDiverged: "数据集 NAME 的一个副本含有主库没有的写入，重建它需要审批。",
  ReplicaDiffers: "校验发现有副本的数据与主库不一致。",
  NotProtected: "数据没有按要求复制，再次故障可能丢失写入。",
  PlacementMissing: "分发策略 NAME 不存在。请创建它，或将其从 spec.placements 中移除。",
  NoReadyPod: "分发策略 NAME 的工作负载在所有集群中都没有就绪的 Pod。",
  ClusterLost: "运行分发策略 NAME 的一个集群已失联。",
  ClustersLost: "NAME 只存在于已失联的集群中，客户端能否访问未知。",
  RollingOut: "分发策略 NAME 正在发布。",
  NotScheduled: "分发策略 NAME 无法调度到集群。",
  NotApplied: "分发策略 NAME 的对象尚未下发到所有集群。",
  NotHealthy: "分发策略 NAME 的部分工作负载不健康。",
  WorkloadsNotRunning: "应用的工作负载在活动集群中没有运行起来。",
  ServiceMissing: "GlobalService NAME 不存在。请创建它，或将其从 spec.services 中移除。",
  NoEndpoint: "GlobalService NAME 没有可以连接的端点。",
  ClientsCutOff: "客户端无法访问 GlobalService NAME 的活动集群，而 Hub 可以。请检查网络，或执行计划切换。",
  RouteNotApplied: "GlobalService NAME 的路由尚未在所有位置生效。",
  EndpointDown: "GlobalService NAME 有端点不可用。",
  ProbeFailed: "应用的探测在所有地址上都失败。",
  ProbePartlyFailed: "应用的探测在部分地址上失败。",
  NotProbed: "Hub 没有执行该应用的探测。",
  CheckFailed: "有预检项未通过，故障切换可能失败。",
  BackupTooOld: "最新的可用备份已经过旧。",
  RecoveryBlocked: "下一次故障将无法自动恢复。",
  Moving: "任务 NAME 正在把应用切换到另一个集群。",
  RunWaits: "任务 NAME 正在等待人工处理。",
  RTOMissed: "上次切换的耗时超过了 RTO 目标。",
  OutageTooLong: "一次中断的时长超过了 RTO 目标。",
  ApplicationNotServing: "上次切换之后，应用未能提供服务。",
  RPOMissed: "上次切换可能丢失的数据超过了 RPO 目标。",
  RPOAtRisk: "复制延迟已超过 RPO 目标。",
  DrillOverdue: "计划的演练已经逾期。",
  Empty: "应用没有列出任何分发策略、数据集或服务，因此无法判断其健康状况。",
};

/** The sentence that precedes the hub's English message. It is undefined in English. */
export function translation({ reason, kind, name }: HealthProblem): string | undefined {
  if (language.value === "en") return undefined;
  return Object.hasOwn(chinese, reason) ? chinese[reason]!.replace("NAME", () => name) : `${kind} ${name} 存在问题（${reason}）。`;
}
