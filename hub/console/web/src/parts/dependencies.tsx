// The map of who calls whom.
import type { Application } from "api-types";
import { keyOf } from "../hub/collection";
import { t } from "../language";
import { to } from "../route";
import { Graph } from "./graph";
import { Card, Table } from "./layout";
import { Said } from "./state";

/** The drawing shows this many callers and callees, those with a warning first. The table has all calls. */
const mostDrawn = 20;

type Call = { caller: string; callee: string; kind: string; warning: string | undefined };

function kindName(kind: string): string {
  if (kind === "Application") return t("Application", "应用");
  if (kind === "Unmanaged") return t("Not in any Application", "不属于任何应用");
  return kind === "External" ? t("External", "外部服务") : t("Telemetry is missing", "缺少遥测数据");
}

function callsOf(app: Application): Call[] {
  const { calls = [], unknown = [] } = app.status?.dependencies ?? {};
  const [caller, checks] = [keyOf(app), (app.status?.preflight ?? []).filter((c) => c.check === "Dependency")];
  return [
    ...calls.map(({ name, kind }) => ({ caller, callee: name, kind, warning: checks.find((c) => c.target === name)?.message })),
    ...(unknown.length > 0 ? [{ caller, callee: t("Unknown", "未知"), kind: "Unknown", warning: unknown.join("; ") }] : []),
  ];
}

function Column({ calls, end }: { calls: Call[]; end: "caller" | "callee" }) {
  const names = [...new Set(calls.map((call) => call[end]))];
  return (
    <ul class="layer middle">
      {names.slice(0, mostDrawn).map((name) => {
        const call = calls.find((c) => c[end] === name)!;
        const kind = end === "caller" ? "Application" : call.kind;
        return (
          <li
            key={name}
            class={`node ${end === "callee" && call.warning ? "warn" : ""} ${kind === "Unknown" ? "dashed" : ""}`}
            data-node={`${end} ${name}`}
          >
            {kind === "Application" ? <a href={to(["applications", name])}>{name}</a> : <strong>{name}</strong>}
            <small>{kindName(kind)}</small>
          </li>
        );
      })}
      {names.length > mostDrawn && <li class="quiet">{t(`and ${names.length - mostDrawn} more`, `另有 ${names.length - mostDrawn} 个`)}</li>}
    </ul>
  );
}

/** Shows the calls of some applications. With focus, it shows only the calls from and to that application. */
export function Dependencies({ of, focus }: { of: Application[]; focus?: string }) {
  if (!of.some((app) => app.status?.dependencies)) return null;
  const calls = of
    .flatMap(callsOf)
    .filter((call) => !focus || call.caller === focus || (call.kind === "Application" && call.callee === focus))
    .sort((a, b) => Number(!a.warning) - Number(!b.warning) || a.caller.localeCompare(b.caller));
  const edges = calls.map((call) => ({ from: `caller ${call.caller}`, to: `callee ${call.callee}`, dashed: call.kind === "Unknown" }));
  const title = t("Observed dependencies", "观测到的依赖");
  return (
    <Card title={title}>
      {calls.length > 0 && (
        <Graph name={title} edges={edges}>
          <Column calls={calls} end="caller" />
          <Column calls={calls} end="callee" />
        </Graph>
      )}
      <Table
        rows={calls}
        pageSize={10}
        empty={t("No call has been observed.", "尚未观测到调用。")}
        columns={[
          [t("Caller", "调用方"), (call) => call.caller],
          [t("Calls", "被调用方"), (call) => call.callee],
          [t("Warning", "警告"), (call) => <Said text={call.warning} />],
        ]}
      />
    </Card>
  );
}
