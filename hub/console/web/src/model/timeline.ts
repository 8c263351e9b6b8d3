// A run's journal as one list in the order of time.
import type { RecoveryRun } from "api-types";
import { t } from "../language";
import { slotMoveHealth, slotMovesOf } from "./cells";
import { isOpen, outcome, type Health } from "./health";
import { proofText, stepName } from "./words";

/** Times are milliseconds. A moment has no end; run is that of a plan which the step calls. */
export type Entry = Health & { title: string; start: number; end?: number; where?: string; run?: string | undefined };

export function timelineOf(run: RecoveryRun, now: number): Entry[] {
  const { timeline: line = {}, steps = [], orders = [], datasets = [] } = run.status ?? {};
  const end = (at: string | undefined) => (at ? Date.parse(at) : isOpen(run) ? now : Date.parse(line.finishedAt ?? run.metadata.creationTimestamp));
  const entries: Entry[] = [];
  const moment = (at: string | undefined, title: string, tone: Entry["tone"] = "good") =>
    at && entries.push({ title, tone, label: "", start: Date.parse(at) });
  const proof = proofText(datasets[0]?.fenceProof);

  if (run.spec.action === "Failover" && !run.spec.requester) moment(line.lastHeard, t("Last heartbeat from the source", "源端最后一次心跳"), "bad");
  if (datasets[0]?.servedMillis) moment(line.outageStartedAt, t("Last known commit on the source", "源端最后一次已知提交"), "bad");
  moment(line.detectedAt, run.spec.requester ? t("The request is accepted", "请求已受理") : t("The hub decides to act", "Hub 决定处置"));
  if (line.awaitingSince) {
    const state = line.approvedAt
      ? outcome("Succeeded")
      : isOpen(run)
        ? { tone: "ask" as const, label: t("Waiting", "等待中") }
        : outcome("Abandoned");
    entries.push({ ...state, title: t("Approval", "人工审批"), start: Date.parse(line.awaitingSince), end: end(line.approvedAt) });
  }
  // Entries of one instant keep this order: a proof stands before the step that it allows.
  moment(line.fencedAt, t(`The old primary has stopped: ${proof}`, `原主库已停止：${proof}`));
  for (const step of steps.filter(({ name }) => name !== "approve" || !line.awaitingSince)) {
    entries.push({
      ...outcome(step.state),
      title: step.name.startsWith("hook.") ? t(`Hook ${step.name.slice(5)}`, `钩子 ${step.name.slice(5)}`) : stepName(step.name),
      where: [step.dataset, step.cluster, (step.attempt ?? 1) > 1 && t(`attempt ${step.attempt}`, `第 ${step.attempt} 次`)]
        .filter(Boolean)
        .join(" · "),
      message: step.message,
      run: step.run,
      start: Date.parse(step.startedAt ?? run.metadata.creationTimestamp),
      ...(step.state !== "Skipped" && { end: end(step.finishedAt) }),
    });
  }
  for (const move of slotMovesOf(run)) {
    if (!move.closedAt) continue;
    const title = t(`Pause writes to slots ${move.slots}`, `暂停槽位 ${move.slots} 的写入`);
    entries.push({ ...slotMoveHealth(move), title, where: `${move.from} → ${move.to}`, start: Date.parse(move.closedAt), end: end(move.openedAt) });
  }
  for (const order of orders) moment(order.at, `${stepName(order.step)} · ${order.by}`, "ask");
  moment(line.pausedAt, t("The run pauses", "任务暂停"), "held");
  moment(line.routedAt, t("Traffic is routed to the new primary", "流量已切至新主库"));
  if (run.status?.phase === "Aborted") moment(line.finishedAt, t("The run is aborted", "任务中止"), "warn");
  else moment(line.finishedAt, t("The run is completed", "任务完成"));
  return entries.sort((a, b) => a.start - b.start);
}
