import type { RecoveryRun } from "api-types";
import { duration, moment, t } from "../language";
import { runHealth } from "../model/health";
import { placeName, runTitle, targetOf } from "../model/words";
import { to } from "../route";
import type { Column } from "./layout";
import { State } from "./state";

/** How long writes were not possible: the pause of a planned move, and else the RTO. */
export function outageOf(run: RecoveryRun): number | undefined {
  const text = run.status?.measured?.pauseSeconds ?? run.status?.measured?.rtoSeconds;
  return text ? Number(text) : undefined;
}

export function wayOf(run: RecoveryRun): string {
  const [from, target] = [run.spec.backup ?? placeName(run.spec.from), targetOf(run)];
  return run.spec.action === "Drill" ? target || from : from && target ? `${from} → ${target}` : from || target;
}

export const requesterOf = (run: RecoveryRun): string => run.spec.requester ?? t("the hub itself", "Hub 自动发起");

export const runColumns = (): Column<RecoveryRun>[] => [
  [t("Run", "任务"), (run) => <a href={to(["runs", run.metadata.name])}>{runTitle(run)}</a>],
  [t("State", "状态"), (run) => <State of={runHealth(run)} />],
  [t("Way", "方向"), wayOf],
  [t("Began", "开始时间"), (run) => <time>{moment(run.metadata.creationTimestamp)}</time>],
  [t("Ordered by", "发起人"), requesterOf],
  [t("Without writes", "写入中断"), (run) => (outageOf(run) === undefined ? "–" : duration(outageOf(run)!))],
];
