// The hub's comparison of objectives with measurements, for a time range. It prints, and exports the CSV of tripodctl compliance.
import type { v1Compliance, v1ListComplianceResponse } from "api-types";
import { useEffect, useState } from "preact/hooks";
import { ownNamespaces } from "../hub/collection";
import { useLoad } from "../hub/hooks";
import { person } from "../hub/login";
import { forbidden, request } from "../hub/request";
import { duration, moment, t, zone } from "../language";
import { csvOf } from "../model/csv";
import type { Health } from "../model/health";
import { secondsOf } from "../model/measured";
import { saveFile } from "../parts/download";
import { instant, QueryField, QueryForm } from "../parts/form";
import { Card, Link, Table, type Column } from "../parts/layout";
import { State, Waiting } from "../parts/state";
import { queryOf, route, to, type Query } from "../route";
import { lossText, servingText } from "./application";

async function readAll(range: Query, signal: AbortSignal): Promise<v1Compliance[]> {
  const read = async (namespace?: string) => {
    const rows: v1Compliance[] = [];
    for (let pageToken: string | undefined; pageToken !== "";) {
      const page = await request<v1ListComplianceResponse>(`/v1/compliance${queryOf({ ...range, namespace, pageToken, pageSize: "1000" })}`, {
        signal,
      });
      rows.push(...page.applications);
      pageToken = page.nextPageToken;
    }
    return rows;
  };
  return read().catch(async (error: unknown) => {
    const own = forbidden(error) ? await ownNamespaces() : [];
    if (own.length === 0) throw error;
    return (await Promise.all(own.map(read))).flat();
  });
}

const keyOf = (row: v1Compliance) => row.application.replace(/^namespaces\/(.*)\/applications\//, "$1/");

function csvRecord(row: v1Compliance): Record<string, string> {
  const { lastMove: move, lastDrill: drill } = row;
  const [seconds, time] = [(text?: string) => String(secondsOf(text) ?? ""), (at?: string) => at?.replace(/\.\d+/, "") ?? ""];
  return {
    application: keyOf(row),
    result: row.result,
    rto_objective_seconds: seconds(row.rtoObjective),
    rpo_objective_seconds: seconds(row.rpoObjective),
    moves: String(row.moveCount),
    missed_moves: String(row.missedCount),
    longest_rto_seconds: seconds(row.longestRto),
    last_rto_seconds: seconds(move?.rto),
    last_rpo_seconds: move ? seconds(move.rpo) || "unknown" : "",
    last_move_time: time(move?.endTime),
    last_move_run: move?.run.slice("runs/".length) ?? "",
    last_move_change_number: move?.changeNumber ?? "",
    last_drill_time: time(drill?.endTime),
    last_drill_result: drill ? (drill.succeeded ? "Succeeded" : "Failed") : "",
    estimated_rto_seconds: seconds(drill?.estimatedRto),
    drill_schedule: row.drillSchedule,
    drill_overdue: String(row.drillOverdue),
    backup_age_seconds: seconds(row.backupAge),
    health: row.health,
    application_result: row.applicationResult,
    last_move_serving: move?.serving ?? "",
    last_application_rto_seconds: seconds(move?.applicationRto),
    outages: String(row.outageCount),
    missed_outages: String(row.missedOutageCount),
    longest_outage_seconds: seconds(row.longestOutage),
    restorable_intervals: (row.restorableIntervals ?? [])
      .map((one) => `${one.dataset}@${one.store}=${time(one.startTime)}/${time(one.endTime)}`)
      .join(","),
  };
}

function download(rows: v1Compliance[]) {
  const records = rows.map(csvRecord);
  saveFile("compliance.csv", "text/csv", csvOf([Object.keys(records[0]!), ...records.map(Object.values)]));
}

function resultOf({ result, missedCount, moveCount }: v1Compliance): Health {
  const results: Record<string, Health> = {
    Met: { tone: "good", label: t("Met", "达标") },
    Missed: {
      tone: "bad",
      label:
        missedCount > 0
          ? t(`Missed in ${missedCount} of ${moveCount}`, `${moveCount} 次中 ${missedCount} 次未达标`)
          : t("Missed in an outage", "中断时长未达标"),
    },
    NotMeasured: { tone: "unknown", label: t("Not measured", "尚未测量") },
  };
  return results[result] ?? { tone: "unknown", label: t("No objectives", "未设定目标") };
}

const span = (text: string | undefined) => (text ? duration(secondsOf(text)!) : "–");

const RunLink = ({ run, endTime }: { run: string; endTime?: string }) => (
  <a href={to([...run.split("/"), "report"])}>
    <time>{moment(endTime).slice(0, 16)}</time>
  </a>
);

const columns = (): Column<v1Compliance>[] => [
  [
    t("Application", "应用"),
    (row) => (row.health === "Removed" ? t(`${keyOf(row)} (removed)`, `${keyOf(row)}（已删除）`) : <Link page="applications" name={keyOf(row)} />),
  ],
  [t("Result", "结果"), (row) => <State of={resultOf(row)} />],
  [t("Objective: RTO / RPO", "目标 RTO / RPO"), (row) => `${span(row.rtoObjective)} / ${span(row.rpoObjective)}`],
  [t("Last move", "最近切换"), ({ lastMove }) => (lastMove ? [<RunLink {...lastMove} />, <div>{lastMove.changeNumber}</div>] : "–")],
  [t("Its RTO / RPO", "实测 RTO / RPO"), ({ lastMove }) => (lastMove ? `${span(lastMove.rto)} / ${lossText(secondsOf(lastMove.rpo))}` : "–")],
  [t("Until the application served", "应用恢复时间"), ({ lastMove }) => (lastMove ? servingText(lastMove.serving, lastMove.applicationRto) : "–")],
  [t("Longest RTO", "最长 RTO"), (row) => span(row.longestRto)],
  [t("Longest outage", "最长中断"), (row) => span(row.longestOutage)],
  [
    t("Last drill", "最近演练"),
    ({ lastDrill, drillOverdue }) => [
      lastDrill ? <RunLink {...lastDrill} /> : !drillOverdue && "–",
      lastDrill && !lastDrill.succeeded && (
        <div>
          <State of={{ tone: "bad", label: t("Failed", "失败") }} />
        </div>
      ),
      drillOverdue && (
        <div>
          <State of={{ tone: "warn", label: t("Overdue", "已逾期") }} />
        </div>
      ),
    ],
  ],
  [t("Estimated RTO", "预计 RTO"), (row) => span(row.lastDrill?.estimatedRto)],
  [t("Backup age", "备份距今"), (row) => span(row.backupAge)],
  [
    t("Restorable now", "当前可恢复区间"),
    ({ restorableIntervals = [] }) =>
      restorableIntervals.length === 0
        ? "–"
        : restorableIntervals.map((one) => (
            <div>{`${one.dataset} · ${one.store}: ${moment(one.startTime).slice(0, 16)} – ${moment(one.endTime).slice(0, 16)}`}</div>
          )),
  ],
];

export function Compliance() {
  const { query } = route.value;
  const [startTime, endTime] = [instant(query.get("from")), instant(query.get("to"))];
  const { value: rows, error } = useLoad(`${startTime} ${endTime}`, (signal) => readAll({ startTime, endTime }, signal), query.get("asked"));
  const [printing, setPrinting] = useState(false);
  useEffect(() => {
    if (!printing) return;
    window.print(); // The table has all of its rows now, not one page.
    setPrinting(false);
  }, [printing]);
  const [start, end] = [startTime ? moment(startTime) : t("the first run", "首次任务"), `${moment(endTime ?? Date.now())} ${zone(Date.now())}`];
  const actions = rows && rows.length > 0 && (
    <div class="actions">
      <button onClick={() => download(rows)}>{t("Export CSV", "导出 CSV")}</button>
      <button onClick={() => setPrinting(true)}>{t("Print", "打印")}</button>
    </div>
  );
  return (
    <>
      <QueryForm>
        <QueryField name={t("From", "开始")} parameter="from" type="datetime-local" />
        <QueryField name={t("Until", "结束")} parameter="to" type="datetime-local" />
      </QueryForm>
      <Card title={t(`Compliance from ${start} until ${end}`, `合规报表：${start} 至 ${end}`)} aside={actions}>
        {rows ? (
          <Table key={printing} rows={rows} columns={columns()} keyOf={keyOf} pageSize={printing ? Infinity : 50} />
        ) : (
          <Waiting error={error} />
        )}
        <p class="quiet">
          {t(
            `Objectives and overdue drills reflect the current state. Backup age is measured at the end of the range. Read by ${person.value?.username}.`,
            `目标与演练逾期状态均为当前值；备份距今时长按区间结束时刻计算。导出人：${person.value?.username}。`,
          )}
        </p>
      </Card>
    </>
  );
}
