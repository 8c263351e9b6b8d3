import type { Approval, RecoveryRun } from "api-types";
import { doors } from "../hub/doors";
import { approvals, runs } from "../hub/fleet";
import { useLoad } from "../hub/hooks";
import { forbidden, request } from "../hub/request";
import { duration, moment, some, t } from "../language";
import { byName } from "../model/survey";
import { runTitle, stepName } from "../model/words";
import { instant, QueryField, QueryForm } from "../parts/form";
import { FilteredTable, Link, Page, Table, Tabs, type Column } from "../parts/layout";
import { wayOf } from "../parts/runtable";
import { Notice, State, Waiting } from "../parts/state";
import { queryOf, route, withQuery } from "../route";
import { Compliance } from "./compliance";
import { Sessions } from "./sessions";

export function Audit({ part = "" }: { part: string | undefined }) {
  const tabs: [string, string][] = [
    ["", t("Requests and approvals", "请求与审批")],
    ["compliance", t("Compliance", "合规报表")],
    ["requests", t("All requests", "请求日志")],
    ["terminals", t("Terminal sessions", "终端会话")],
  ];
  return (
    <Page title={t("Audit", "审计")}>
      <Tabs name={t("Audit", "审计")} tabs={tabs.map(([name, label]) => [label, `#/audit/${name}`, name === part])} />
      {part === "compliance" ? <Compliance /> : part === "requests" ? <Requests /> : part === "terminals" ? <Sessions /> : <Words />}
    </Page>
  );
}

type Word = { at: string; who: string; what: string; run: string; comment: string };

const orderOf = (run: RecoveryRun): Word => ({
  at: run.metadata.creationTimestamp,
  who: run.spec.impersonator ? `${run.spec.impersonator} → ${run.spec.requester}` : (run.spec.requester ?? ""),
  what: t(`Requested: ${runTitle(run)}`, `发起：${runTitle(run)}`),
  run: run.metadata.name,
  comment: [run.spec.override && t("Break-glass", "紧急越权"), run.spec.changeNumber, run.spec.reason, wayOf(run)].filter(Boolean).join(" · "),
});

/** NAMESPACE/NAME if an Approval's spec.run names a release order. */
const orderNameOf = (run: string) => /^namespaces\/(.+)\/releaseOrders\/(.+)$/.exec(run)?.slice(1).join("/");

function subjectOf({ run }: Word) {
  const order = orderNameOf(run);
  if (order) return <Link page="releases" name={order} />;
  return runs.items?.has(run) ? <Link page="runs" name={run} /> : run;
}

function answerOf({ metadata, spec }: Approval): Word {
  const steers = !orderNameOf(spec.run) && ["pause", "abort", "retry", "resume", "attest-stopped", "confirm-loss", "end"].includes(spec.step ?? "");
  const loss = spec.acceptLoss && (spec.acceptLoss.extent === "Unknown" ? t("unknown", "未知") : duration(spec.acceptLoss.seconds));
  const answer = spec.decision === "Approve" ? t("Approved", "批准") : t("Rejected", "驳回");
  const what =
    (steers && (spec.step !== "resume" || spec.decision === "Approve") ? stepName(spec.step) : answer) +
    (loss ? t(`, accepting a loss of ${loss}`, `，接受损失 ${loss}`) : "");
  return { at: metadata.creationTimestamp, who: spec.approver ?? "", what, run: spec.run, comment: spec.comment ?? "" };
}

/** What people have said to runs. The hub keeps it replicated, and every viewer may read it. */
function Words() {
  const rows = [...approvals.all.map(answerOf), ...runs.all.filter((run) => run.spec.requester && !run.spec.parent).map(orderOf)].sort((a, b) =>
    byName(b.at, a.at),
  );
  const columns: Column<Word>[] = [
    [t("When", "时间"), (word) => <time>{moment(word.at)}</time>],
    [t("Who", "操作人"), (word) => word.who],
    [t("What", "操作"), (word) => word.what],
    [t("Run or release order", "任务或发布单"), subjectOf],
    [t("Remark", "备注"), (word) => word.comment],
  ];
  return <FilteredTable from={runs} rows={rows} columns={columns} words={(word) => Object.values(word).join(" ")} />;
}

/** As hub/audit/search.go. */
type Event = {
  auditID: string;
  stage: string;
  stageTimestamp: string;
  verb: string;
  requestURI: string;
  user: { username?: string };
  impersonatedUser?: { username?: string };
  sourceIPs?: string[];
  responseStatus?: { code?: number };
};
type Found = { member: string; events: Event[]; stoppedAt?: string };

/** Each member has a log of its own. They are merged as far back as all of them were read. */
async function searchLogs(query: string, signal: AbortSignal) {
  const prefixes = doors.peek().prefixes;
  const ask = (prefix: string) => request<Found>(`/audit/events${query}`, { prefix, signal: AbortSignal.any([signal, AbortSignal.timeout(8000)]) });
  const answers = await Promise.allSettled(prefixes.map(ask));
  const logs = new Map(answers.flatMap((answer) => (answer.status === "fulfilled" ? [[answer.value.member, answer.value] as const] : [])));
  const errors = answers.flatMap((answer) => (answer.status === "rejected" ? [answer.reason as unknown] : []));
  if (logs.size === 0) throw errors.find(forbidden) ?? errors[0];
  const stoppedAt = [...logs.values()].flatMap((log) => log.stoppedAt ?? []).sort((a, b) => Date.parse(b) - Date.parse(a))[0];
  const events = [...logs.values()]
    .flatMap(({ member, events }) => events.map((event) => ({ ...event, member })))
    .filter((event) => !stoppedAt || Date.parse(event.stageTimestamp) >= Date.parse(stoppedAt))
    .sort((a, b) => byName(b.stageTimestamp, a.stageTimestamp));
  return { events, stoppedAt, silent: prefixes.filter((_, i) => answers[i]?.status === "rejected").map((prefix) => prefix.replace(/.*\//, "")) };
}

function Requests() {
  const asked = route.value.query;
  const given = (name: string) => asked.get(name) ?? undefined;
  const query = queryOf({ user: given("user"), text: given("text"), reads: given("reads"), before: given("offset") ?? instant(asked.get("before")) });
  const { value, error } = useLoad(query, (signal) => searchLogs(query, signal), asked.get("asked"));
  const result = ({ responseStatus: { code = 0 } = {} }: Event) =>
    code < 400
      ? { tone: "good" as const, label: t("Allowed", "成功") }
      : { tone: "warn" as const, label: `${code < 404 ? t("Refused", "被拒绝") : t("Failed", "失败")} ${code}` };
  return (
    <>
      <QueryForm>
        <QueryField name={t("Who", "操作人")} parameter="user" />
        <QueryField name={t("Object or address", "对象或路径")} parameter="text" />
        <QueryField name={t("Before", "早于")} parameter="before" type="datetime-local" />
        <label class="tick">
          <input type="checkbox" name="reads" value="true" defaultChecked={asked.has("reads")} />
          {t("Include reads", "包含读取")}
        </label>
      </QueryForm>
      {!value && <Waiting error={error} />}
      {value && value.silent.length > 0 && (
        <Notice tone="warn">
          {t(`The log of ${some(value.silent)} is missing: no response.`, `${some(value.silent)} 无应答，其日志未包含在内。`)}
        </Notice>
      )}
      {value && (
        <div class="card">
          <Table
            rows={value.events}
            empty={t("Nothing matches.", "没有匹配项。")}
            columns={[
              [t("When", "时间"), (event) => <time>{moment(event.stageTimestamp)}</time>],
              [
                t("Who", "操作人"),
                (event) => <span class="name">{[event.user.username, event.impersonatedUser?.username].filter(Boolean).join(" → ") || "–"}</span>,
              ],
              [t("Request", "请求"), (event) => <code>{`${event.verb} ${event.requestURI}`}</code>],
              [t("Result", "结果"), (event) => <State of={result(event)} />],
              [t("From", "来源"), (event) => <span class="name">{event.sourceIPs?.at(-1)}</span>],
              [t("Member", "成员"), (event) => <span class="name">{event.member}</span>],
            ]}
          />
          {value.stoppedAt && (
            <a href={withQuery({ offset: value.stoppedAt })}>
              {t(`Search before ${moment(value.stoppedAt)}`, `继续搜索 ${moment(value.stoppedAt)} 之前的记录`)}
            </a>
          )}
        </div>
      )}
    </>
  );
}
