// How one thing is, in a tone and a few words. Each tone has a shape of its own beside its colour.
import type { Application, Cluster, Dataset, Placement, RecoveryRun } from "api-types";
import { duration, t } from "../language";
import { checkName, healthName, phaseName, problemName, reasonText } from "./words";

/** From the worst to the best. */
export const tones = ["bad", "ask", "warn", "busy", "held", "unknown", "good"] as const;
export type Tone = (typeof tones)[number];
export const worstFirst = (a: { tone: Tone }, b: { tone: Tone }): number => tones.indexOf(a.tone) - tones.indexOf(b.tone);

/** message is the hub's own sentence. */
export type Health = { tone: Tone; label: string; message?: string | undefined };

export type Condition = { type: string; status: string; reason: string; message: string };
type Conditioned = { status?: { conditions?: Condition[] } };
export const condition = (of: Conditioned, type: string): Condition | undefined => of.status?.conditions?.find((c) => c.type === type);

function failed(of: Conditioned, type: string): Condition | undefined {
  const found = condition(of, type);
  return found?.status === "False" ? found : undefined;
}

export const isLost = (cluster: Cluster): boolean => failed(cluster, "Leased")?.reason === "Expired";
export const underMaintenance = (cluster: Cluster): boolean => condition(cluster, "Maintenance") !== undefined;
/** Lost or Planned, until the return of the cluster's region begins. */
export const evacuationReason = (cluster: Cluster): string | undefined => condition(cluster, "RegionEvacuated")?.reason;
export const isDeclaredLost = (cluster: Cluster): boolean => evacuationReason(cluster) === "Lost";
/** A drained cluster may be switched off, so its silence is no fault. */
export const isDrained = (cluster: Cluster): boolean => condition(cluster, "Maintenance")?.reason === "Drained" && !isDeclaredLost(cluster);
/** The regions that have an unfinished evacuation. */
export const evacuatedRegions = (runs: RecoveryRun[]): string[] =>
  runs.flatMap((run) => (run.spec.action === "Evacuate" && isOpen(run) ? (run.spec.from.region ?? []) : []));
/** A waiver suspends ZeroLoss even while the condition Protected reports another problem. */
export function commitsAlone(dataset: Dataset): boolean {
  const waiver = dataset.spec.protection === "ZeroLoss" ? dataset.status?.standbyWaiver : undefined;
  return failed(dataset, "Protected")?.reason === "CommitsAlone" || (waiver !== undefined && !waiver.until);
}
export const isHeld = ({ spec: { hold } }: Cluster, now: number): boolean => hold !== undefined && (!hold.until || Date.parse(hold.until) > now);

/** An evacuation also sets the condition Maintenance, which outlasts RegionEvacuated during the return. */
function outOfServiceLabel(cluster: Cluster, evacuated: readonly string[]): string {
  if (evacuationReason(cluster)) return isDrained(cluster) ? t("Evacuated", "已撤离") : t("Being evacuated", "正在撤离");
  return evacuated.includes(cluster.spec.region) ? t("Returning to service", "正在恢复服务") : t("Under maintenance", "维护中");
}

/** That the members in down do not hear a cluster is no news about the cluster. */
export function clusterHealth(cluster: Cluster, down: readonly string[], evacuated: readonly string[], now: number): Health {
  const ready = condition(cluster, "Ready");
  const deaf = cluster.status?.vantages?.some((v) => !v.connected && !down.includes(v.member)) || down.length === 0;
  const partial = deaf ? failed(cluster, "Connected") : undefined;
  if (cluster.spec.admission === "Pending") return { tone: "ask", label: t("Awaiting admission", "等待准入") };
  if (!ready || ready.reason === "NotJoined") return { tone: "unknown", label: t("Not joined", "尚未加入"), message: ready?.message };
  const maintenance: Health = { tone: "held", label: outOfServiceLabel(cluster, evacuated) };
  if (isDeclaredLost(cluster)) return { tone: "bad", label: t("Declared lost", "已声明故障") };
  if (isDrained(cluster)) return maintenance;
  if (isLost(cluster)) return { tone: "bad", label: t("Lost", "失联"), message: ready.message };
  if (ready.status === "False") return { tone: "bad", label: t("Not ready", "未就绪"), message: ready.message };
  if (ready.status !== "True") return { tone: "warn", label: t("No heartbeat", "无心跳"), message: ready.message };
  if (partial) return { tone: "warn", label: t("Partly connected", "部分连通"), message: partial.message };
  if (underMaintenance(cluster)) return maintenance;
  if (isHeld(cluster, now)) return { tone: "held", label: t("Held", "已锁定"), message: cluster.spec.hold?.reason };
  return { tone: "good", label: t("Ready", "就绪") };
}

export const isOpen = (run: RecoveryRun): boolean => run.status?.phase !== "Completed" && run.status?.phase !== "Aborted";
export const waitsForPerson = (run: RecoveryRun): boolean => isOpen(run) && condition(run, "WaitsForPerson")?.status === "True";

/** The state of an unfinished evacuation. lost is true if operators have declared the region lost. */
export function evacuationHealth(phase: string | undefined, lost: boolean, safeToPowerOff: boolean): Health {
  if (phase === "Restoring") return { tone: "busy", label: t("Returning to service", "正在恢复服务") };
  if (phase !== "Drained") return { tone: "busy", label: lost ? t("Recovering the applications", "正在恢复应用") : t("Being evacuated", "正在撤离") };
  if (lost) return { tone: "warn", label: t("Running without the region", "已脱离该区域运行") };
  return safeToPowerOff ? { tone: "held", label: phaseName(phase) } : { tone: "warn", label: t("Not safe to switch off", "暂不可断电") };
}

export function runHealth(run: RecoveryRun): Health {
  const phase = run.status?.phase;
  const message = run.status?.summary ?? run.status?.message;
  if (waitsForPerson(run)) return { tone: "ask", label: t("Waiting for an operator", "等待人工处理"), message };
  if (run.spec.action === "Evacuate" && isOpen(run))
    return { ...evacuationHealth(phase, run.spec.regionLoss !== undefined, !failed(run, "SafeToPowerOff")), message };
  if (phase === "Drained" && failed(run, "SafeToPowerOff")) return { tone: "warn", label: t("Not safe to switch off", "暂不可断电"), message };
  if (phase === "Drained") return { tone: "held", label: phaseName(phase), message };
  if (run.status?.serving === "NotServing") return { tone: "bad", label: `${phaseName(phase)} · ${reasonText("ApplicationNotServing")}`, message };
  if (run.status?.reason === "RouteUnproven")
    return { tone: isOpen(run) ? "busy" : "warn", label: `${phaseName(phase)} · ${reasonText("RouteUnproven")}`, message: run.status.message };
  return { tone: phase === "Completed" ? "good" : phase === "Aborted" || phase === "Paused" ? "warn" : "busy", label: phaseName(phase), message };
}

export type HealthProblem = NonNullable<NonNullable<NonNullable<Application["status"]>["health"]>["problems"]>[number];

const stateTones: Record<string, Tone> = { Unavailable: "bad", Degraded: "warn", Noncompliant: "warn", Progressing: "busy", Healthy: "good" };

export function problemHealth({ state, reason, message }: HealthProblem): Health {
  const needsPerson = reason === "RunWaits" || reason === "ReplicaDiverged";
  const label = problemName(reason) === reason ? healthName(state) : problemName(reason);
  const mayBeDown = reason === "PrimarySilent" || reason === "ClustersLost";
  return { tone: needsPerson ? "ask" : (stateTones[state] ?? (mayBeDown ? "warn" : "unknown")), label, message };
}

/** Displays the hub's assessment. The console derives none of its own. */
export function applicationHealth({ status }: Application): Health {
  const { state = "Unknown", problems } = status?.health ?? {};
  return problems?.[0] ? problemHealth(problems[0]) : { tone: stateTones[state] ?? "unknown", label: healthName(state) };
}

export function placementHealth(placement: Placement): Health {
  const [unscheduled, down, unapplied, unhealthy] = ["Scheduled", "Available", "Applied", "Healthy"].map((type) => failed(placement, type));
  if (!condition(placement, "Scheduled")) return { tone: "unknown", label: t("Not scheduled yet", "尚未调度") };
  if (unscheduled) return { tone: "bad", label: t("Unschedulable", "无法调度"), message: unscheduled.message };
  if (down) return { tone: "bad", label: healthName("Unavailable"), message: down.message };
  const reduced = condition(placement, "Reduced");
  if (reduced?.status === "True")
    return { tone: "warn", label: t("Reduced while a center is lost", "数据中心失联期间已缩减"), message: reduced.message };
  const available = condition(placement, "Available");
  if (available?.status === "Unknown") return problemHealth({ ...available, state: "Unknown", kind: "Placement", name: placement.metadata.name });
  const stalled = condition(placement, "Stalled");
  if (stalled) return { tone: "warn", label: t("Changes not released", "变更未发布"), message: stalled.message };
  const tone = placement.status?.clusters?.some((cluster) => cluster.stuck) ? "warn" : "busy";
  if (unapplied) return { tone, label: t("Not applied everywhere", "未全部下发"), message: unapplied.message };
  if (unhealthy) return { tone, label: t("Not healthy", "不健康"), message: unhealthy.message };
  const releasing = condition(placement, "Reconciling");
  if (releasing) return { tone: "busy", label: t("Release not finished", "发布未完成"), message: releasing.message };
  return condition(placement, "Healthy")?.status === "True"
    ? { tone: "good", label: t("Healthy", "健康") }
    : { tone: "unknown", label: healthName("Unknown") };
}

export type Check = { check: string; target?: string; result: string; message?: string };
export type Assessed = Conditioned & { status?: { preflight?: Check[]; health?: { recovery?: string } } };

/** Whether the next loss would be answered, by the condition Ready of an application or a plan. */
export function readiness(of: Assessed): Health {
  const ready = condition(of, "Ready");
  if (!ready) return { tone: "unknown", label: t("Not assessed", "尚未评估") };
  if (ready.status === "True") return { tone: "good", label: t("Ready", "就绪"), message: ready.message };
  const reason = of.status?.health?.recovery === "Approval" ? "ApprovalNeeded" : ready.reason;
  const label = reasonText(reason) === reason ? checkName(reason) : reasonText(reason); // a plan's reason is the check that fails
  return { tone: reason === "Manual" || reason === "ApprovalNeeded" ? "ask" : "warn", label, message: ready.message };
}

export type Copy = Health & { cluster: string; dataset: string; primary: boolean; inSync: boolean; role: string; lagSeconds: number | undefined };

export function copiesOf(dataset: Dataset): Copy[] {
  const status = dataset.status;
  return dataset.spec.members.map(({ cluster, link }) => {
    const seen = status?.members?.find((m) => m.cluster === cluster);
    const primary = seen?.role === "Primary";
    const inSync = !primary && ((status?.syncSet?.includes(cluster) ?? false) || status?.quorum?.standbys[0] === cluster);
    const standby = link === "Asynchronous" ? t("Async replica", "异步副本") : inSync ? t("Sync standby", "同步副本") : t("Replica", "副本");
    const copy = { cluster, dataset: dataset.metadata.name, primary, inSync, lagSeconds: seen?.lagSeconds, message: seen?.waits ?? seen?.message };
    if (holdsNoCopies(dataset)) return { ...copy, ...standingBy(dataset, primary, copyState(seen?.state, inSync, undefined)) };
    if (!primary && seen?.state === "Streaming" && status?.verification?.replicas?.some((r) => r.cluster === cluster && r.result === "Different"))
      return { ...copy, role: standby, tone: "bad", label: t("differs from the primary", "与主库不一致") };
    return { ...copy, role: primary ? t("Primary", "主库") : standby, ...copyState(seen?.state, inSync, seen?.lagSeconds) };
  });
}

/** Such a dataset only says where its application runs. */
export const holdsNoData = ({ spec }: Dataset): boolean => spec.driver === "place";
/** Such a dataset moves only with a loss, so never by plan and never without a person. */
export const movesByRestore = ({ spec }: Dataset): boolean => spec.driver === "velero";
export const holdsNoCopies = (dataset: Dataset): boolean => holdsNoData(dataset) || movesByRestore(dataset);

function standingBy(dataset: Dataset, active: boolean, seen: Health): Health & { role: string } {
  const waits = holdsNoData(dataset) ? t("stands by", "待命") : t("would restore a backup", "可从备份恢复");
  const label = seen.tone !== "good" ? seen.label : active ? t("serving traffic", "承载流量") : waits;
  return { tone: seen.tone, label, role: active ? t("Active", "运行中") : t("Standby", "备用") };
}

function copyState(state: string | undefined, inSync: boolean, lag: number | undefined): Health {
  const behind = lag === undefined ? t("lag unknown", "延迟未知") : t(`${duration(lag)} behind`, `落后 ${duration(lag)}`);
  const states: Record<string, Health> = {
    Running: { tone: "good", label: t("accepting writes", "接受写入") },
    Streaming: { tone: "good", label: inSync ? t("in sync", "数据一致") : behind },
    CatchingUp: { tone: "busy", label: t(`catching up, ${behind}`, `追赶中，${behind}`) },
    Copying: { tone: "busy", label: t("cloning", "正在复制") },
    Closed: { tone: "busy", label: t("stopped for a switchover", "已停写，待切换") },
    Detached: { tone: "warn", label: t("not replicating", "复制中断") },
    Stopped: { tone: "bad", label: t("stopped", "已停止") },
    Fenced: { tone: "warn", label: t("fenced", "已隔离") },
    Diverged: { tone: "ask", label: t("diverged", "数据分叉") },
  };
  return states[state ?? ""] ?? { tone: "unknown", label: t("state unknown", "状态未知") };
}

/** Of a check or a step. */
export function outcome(result: string | undefined): Health {
  const outcomes: Record<string, Health> = {
    Passed: { tone: "good", label: t("Passed", "通过") },
    Warning: { tone: "warn", label: t("Warning", "警告") },
    Failed: { tone: "bad", label: t("Failed", "失败") },
    Running: { tone: "busy", label: t("In progress", "进行中") },
    Succeeded: { tone: "good", label: t("Done", "完成") },
    Completed: { tone: "good", label: t("Done", "完成") },
    Skipped: { tone: "unknown", label: t("Skipped", "已跳过") },
    Abandoned: { tone: "warn", label: t("Abandoned", "已放弃") },
    Stuck: { tone: "ask", label: t("Stuck", "受阻") },
    Held: { tone: "held", label: t("Waiting for a dependency", "等待依赖") },
  };
  return outcomes[result ?? ""] ?? { tone: "unknown", label: result || t("Queued", "排队中") };
}
