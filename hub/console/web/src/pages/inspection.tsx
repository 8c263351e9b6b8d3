// The results of the scheduled network probes.
import type { Application, InspectionPolicy } from "api-types";
import { keyOf } from "../hub/collection";
import { applications, inspectionPolicies, second } from "../hub/fleet";
import { may } from "../hub/permissions";
import { moment, t } from "../language";
import { outcome, worstFirst, type Health } from "../model/health";
import { Dependencies } from "../parts/dependencies";
import { Card, Link, Page, Table, type Column } from "../parts/layout";
import { Said, State, Waiting } from "../parts/state";

type Status = NonNullable<InspectionPolicy["status"]>;
type Result = NonNullable<Status["results"]>[number];

const probeName = (result: Result) => `${result.probe} ${result.name ?? ""}`.trim();
const distinct = (names: string[]) => [...new Set(names)].filter(Boolean).sort();
const health = (state = "Unknown"): Health => (state === "Unknown" ? { tone: "unknown", label: t("Unknown", "未知") } : outcome(state));

function measurements(result: Result): string {
  const parts: string[] = [];
  if (result.sourceAddress) parts.push(result.sourceAddress);
  if (result.latencyMicros) parts.push(`${(result.latencyMicros / 1000).toFixed(1)} ms`);
  if (result.clockSkewMillis !== undefined) parts.push(`${result.clockSkewMillis} ms`);
  if (result.lossPercent) parts.push(t(`${result.lossPercent}% loss`, `丢包 ${result.lossPercent}%`));
  if (result.certificateExpiresAt) parts.push(t("expires ", "到期 ") + result.certificateExpiresAt.slice(0, 10));
  return parts.join(", ");
}

function Cell({ result }: { result: Result | undefined }) {
  if (!result) return <>–</>;
  return (
    <div>
      <State of={health(result.state)} />
      <div class="quiet">{measurements(result)}</div>
    </div>
  );
}

export function InspectionMatrix({ title, status }: { title: string; status: Status | undefined }) {
  const results = status && Date.parse(status.expiresAt) >= second.value ? (status.results ?? []) : [];
  const problems = results.filter((r) => r.state !== "Passed");
  const cells = new Map(results.map((r) => [`${r.cluster} ${probeName(r)}`, r]));
  const column = (cluster: string): Column<string> => [cluster, (probe) => <Cell result={cells.get(`${cluster} ${probe}`)} />];
  return (
    <Card title={title} aside={<time>{moment(status?.inspectedAt)}</time>}>
      <div class="scrolls" tabIndex={0}>
        <Table
          rows={distinct(results.filter((r) => r.cluster).map(probeName))}
          empty={t("There are no current results.", "暂无有效的巡检结果。")}
          columns={[[t("Probe", "探测项"), (probe) => probe], ...distinct(results.map((r) => r.cluster)).map(column)]}
        />
      </div>
      {problems.length > 0 && (
        <Table
          rows={problems}
          columns={[
            [t("Problem", "问题"), probeName],
            [t("Cluster", "集群"), (r) => r.cluster || t("All", "全部")],
            [t("Message", "Hub 说明"), (r) => <Said text={r.message ?? r.reason} />],
          ]}
        />
      )}
    </Card>
  );
}

function Nodes() {
  if (!inspectionPolicies.items || inspectionPolicies.problem) return <Waiting error={inspectionPolicies.problem} />;
  const [policy] = inspectionPolicies.all;
  if (policy) return <InspectionMatrix title={t("Nodes", "节点")} status={policy.status} />;
  return <p>{t("Inspection is disabled. Create an InspectionPolicy to enable it.", "巡检未启用。请创建 InspectionPolicy 来启用。")}</p>;
}

function worstCheck(app: Application): Health {
  const checks = (app.status?.preflight ?? []).filter((c) => c.check === "Inspection");
  return checks.map((c) => ({ ...outcome(c.result), message: c.message && `${c.target}: ${c.message}` })).sort(worstFirst)[0] ?? health();
}

export function Inspection() {
  const rows = applications.all.filter((app) => app.spec.inspection).map((app) => ({ name: keyOf(app), ...worstCheck(app) }));
  return (
    <Page title={t("Inspection", "巡检")}>
      {may({ verb: "list", resource: "inspectionpolicies" }) && <Nodes />}
      <Card title={t("Applications", "应用")}>
        <Table
          rows={rows.sort(worstFirst)}
          empty={t("No application has spec.inspection.", "没有应用设置 spec.inspection。")}
          columns={[
            [t("Application", "应用"), (row) => <Link page="applications" name={row.name} />],
            [t("Result", "结果"), (row) => <State of={row} />],
            [t("Message", "Hub 说明"), (row) => <Said text={row.message} />],
          ]}
        />
      </Card>
      <Dependencies of={applications.all} />
    </Page>
  );
}
