import type { RecoveryRun } from "api-types";
import type { ComponentChildren } from "preact";
import { duration, moment, some, t } from "../language";
import { runHealth } from "../model/health";
import { outageOf } from "../model/measured";
import { drains, placeName, runTitle, targetOf } from "../model/words";
import { to } from "../route";
import type { Column } from "./layout";
import { State } from "./state";

/** The arrow shows whether a single place is the source or the target. */
export function wayOf(run: RecoveryRun): string {
  const cells = (side: "from" | "to") => some([...new Set(run.spec.slots?.moves.map((move) => move[side]))]);
  if (run.spec.slots) return `${cells("from")} → ${cells("to")}`;
  const [from, target] = [run.spec.backup ?? run.spec.restoredDatabase?.name ?? placeName(run.spec.from), targetOf(run)];
  if (drains(run)) return from;
  if (run.spec.action === "Drill") return target ? t(`on ${target}`, `在 ${target}`) : from && t(`standbys of ${from}`, `${from} 的备库`);
  return from || target ? `${from || "…"} → ${target || t("best replicas", "最佳副本")}` : "";
}

export const requesterOf = (run: RecoveryRun): string => run.spec.requester ?? t("the hub (automatic)", "Hub 自动发起");

export const runColumns = (): Column<RecoveryRun>[] => [
  [t("Run", "任务"), (run) => <a href={to(["runs", run.metadata.name])}>{runTitle(run)}</a>],
  [t("State", "状态"), (run) => <State of={runHealth(run)} />],
  [t("Direction", "方向"), wayOf],
  [t("Started", "开始时间"), (run) => <time>{moment(run.metadata.creationTimestamp)}</time>],
  [t("Requested by", "发起人"), requesterOf],
  [t("Change", "变更单号"), (run) => run.spec.changeNumber ?? "–"],
  [
    t("Write outage", "写入中断"),
    (run) => (outageOf(run) === undefined ? "–" : duration(outageOf(run)!) + (run.spec.slots ? t(" (moving slots only)", "（仅迁移的槽位）") : "")),
  ],
];

/** The facts that say why a run was requested. */
export const justification = ({ spec }: RecoveryRun): [name: string, value: ComponentChildren][] => [
  [t("Change", "变更单号"), spec.changeNumber],
  [t("Reason", "原因"), spec.reason],
  [t("Break-glass", "紧急越权"), spec.override && <State of={{ tone: "warn", label: t("Mandatory plans were bypassed", "已绕过强制预案") }} />],
];
