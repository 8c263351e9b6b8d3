// How releases and release orders are shown.
import type { ReleaseOrder } from "api-types";
import { t } from "../language";
import type { Health } from "./health";
import { releaseReasonName } from "./words";

type Status = NonNullable<ReleaseOrder["status"]>;
export type ReleaseStep = NonNullable<Status["steps"]>[number];
type Assignment = NonNullable<NonNullable<Status["applications"]>[number]["initial"]>[number];

/** The phase of a release or step, the state of a cluster, or the result of a check. */
export function phaseHealth(phase = "Pending"): Health {
  const known: Record<string, Health> = {
    Pending: { tone: "unknown", label: t("Pending", "等待中") },
    Progressing: { tone: "busy", label: t("In progress", "进行中") },
    Paused: { tone: "warn", label: t("Paused", "已暂停") },
    Succeeded: { tone: "good", label: t("Succeeded", "成功") },
    Failed: { tone: "bad", label: t("Failed", "失败") },
    Aborted: { tone: "warn", label: t("Aborted", "已中止") },
    Skipped: { tone: "warn", label: t("Skipped", "已跳过") },
    Cancelling: { tone: "warn", label: t("Cancelling", "正在取消") },
    RollingBack: { tone: "warn", label: t("Rolling back", "正在回滚") },
    RolledBack: { tone: "held", label: t("Rolled back", "已回滚") },
    Halted: { tone: "bad", label: t("Halted", "已搁置") },
    Updating: { tone: "busy", label: t("Updating", "更新中") },
    Ready: { tone: "good", label: t("Ready", "就绪") },
    Unavailable: { tone: "warn", label: t("Unavailable", "不可用") },
    Passed: { tone: "good", label: t("Passed", "通过") },
    NoData: { tone: "warn", label: t("No data", "无数据") },
  };
  return known[phase] ?? { tone: "unknown", label: phase };
}

export const hasFinished = ({ status }: ReleaseOrder): boolean => ["Succeeded", "Failed", "Aborted"].includes(status?.phase ?? "");

export function orderHealth({ status }: ReleaseOrder): Health {
  const [{ tone, label }, reason] = [phaseHealth(status?.phase), status?.reason];
  if (!reason) return { tone, label };
  return {
    tone: ["ApprovalRequired", "PausedAfterStage"].includes(reason) ? "ask" : tone,
    label: t(`${label}: ${releaseReasonName(reason)}`, `${label}：${releaseReasonName(reason)}`),
  };
}

/** One row for each application and cluster. A stage shows the last group that has started there, or else its first group. */
export function stageGrid({ status }: ReleaseOrder) {
  const updates = (status?.steps ?? []).filter((step) => step.type === "Update");
  const shown = new Map<string, ReleaseStep>();
  for (const step of updates)
    for (const cluster of step.clusters ?? []) {
      const key = `${step.stage}/${step.application}/${cluster}`;
      if (step.startedAt || !shown.has(key)) shown.set(key, step);
    }
  const rows = (status?.applications ?? []).flatMap(({ name, clusters = [] }) =>
    clusters.map((row) => ({ ...row, application: name, stepIn: (stage: string) => shown.get(`${stage}/${name}/${row.cluster}`) })),
  );
  return { stages: [...new Set(updates.map((step) => step.stage))], rows };
}

/** Describes the second revision of a cluster, if it has one. */
export function candidateText({ candidate }: Assignment): string {
  if (!candidate) return "";
  const { revision, canary, groupPercent } = candidate;
  if (!canary) return t(`${groupPercent}% of the pods get revision ${revision}`, `${groupPercent}% 的 Pod 使用修订版本 ${revision}`);
  const { trafficPercent, header } = canary;
  return [
    t(`Canary of revision ${revision}`, `修订版本 ${revision} 的金丝雀`),
    trafficPercent === undefined ? [] : t(`${trafficPercent}% of requests`, `${trafficPercent}% 的请求`),
    header ? t(`header ${header.name}: ${header.value}`, `请求头 ${header.name}: ${header.value}`) : [],
  ]
    .flat()
    .join(t(", ", "，"));
}

export function pendingApproval({ spec, status }: ReleaseOrder) {
  const step = status?.steps?.find(({ type, phase }) => type === "Approval" && phase === "Progressing");
  const policy = spec.stages?.find(({ name }) => name === step?.stage)?.approval;
  return step && policy && { step, policy };
}

export type ReleaseAction = "pause" | "resume" | "continue" | "waive" | "retry" | "skip" | "abort";

/** The actions that have an effect now. The resume token has several meanings, and each is a separate action. */
export function releaseActions(order: ReleaseOrder): ReleaseAction[] {
  const { control } = order.spec;
  const { phase, reason, resumeToken } = order.status ?? {};
  if (hasFinished(order) || phase === "RollingBack" || control?.state === "Aborted") return [];
  if (control?.state === "Paused") return ["resume", "abort"];
  const actions: ReleaseAction[] = [];
  if (resumeToken && reason === "PausedAfterStage") return ["continue", "abort"];
  if (resumeToken && (reason === "AnalysisNoData" || reason === "AnalysisFailed")) actions.push("waive");
  if (resumeToken && (reason === "MigrationFailed" || reason === "ClusterUnavailable")) actions.push("retry");
  if (reason === "ClusterUnavailable" && control?.whenUnavailable !== "Skip") actions.push("skip");
  return [...actions, "pause", "abort"];
}

export const placementOf = (order: ReleaseOrder, app: ReleaseOrder["spec"]["applications"][number]) => ({
  namespace: app.namespace ?? order.metadata.namespace,
  name: app.placement ?? app.name,
});

/** The order's path in the HTTP API. */
export const orderPath = ({ metadata }: ReleaseOrder): string => `/v1/namespaces/${metadata.namespace}/releaseOrders/${metadata.name}`;
