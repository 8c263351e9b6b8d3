// An order is given in two steps: what it would do and cost, and then the order itself.
import type { Application, Dataset, RecoveryPlan, RecoveryRun, v1MoveSlots, v1PreflightResponse, v1Run, v1StartRunRequest } from "api-types";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { fleet, plans, runs } from "../hub/fleet";
import { useLoad } from "../hub/hooks";
import { may } from "../hub/permissions";
import { Refusal, request } from "../hub/request";
import { duration, many, some, t } from "../language";
import { copiesOf, holdsNoData, movesByRestore, type Copy } from "../model/health";
import { outageOf } from "../model/measured";
import { applicationOf, newestFirst, type ApplicationRow } from "../model/survey";
import { selects } from "../model/waves";
import { actionName } from "../model/words";
import { Checks } from "../parts/checks";
import { Choice, Dialog, Field } from "../parts/form";
import { Facts } from "../parts/layout";
import { PlannedMoves } from "../parts/slots";
import { Notice, Problem, Said, State } from "../parts/state";
import { to } from "../route";

export type Action = Exclude<RecoveryRun["spec"]["action"], "Maintenance" | "Evacuate" | "MoveSlots">;
type Order = Partial<Omit<v1StartRunRequest, "action" | "moveSlots">> & { moveSlots?: Partial<v1MoveSlots> };

/** Has the hub check an order and the person's rights, and gives it under one key however often it is sent. */
export function Ordering(props: {
  title: string;
  action?: Action | "Restore" | "Maintenance" | "MoveSlots";
  order: Order;
  /** The user has not filled in the request yet, so the hub is not asked. */
  incomplete?: boolean;
  /** The one application that moves. Its mandatory plan is used unless the user breaks the glass. */
  app?: Application;
  close: () => void;
  children: ComponentChildren;
}) {
  const [breakGlass, setBreakGlass] = useState(false);
  const mandatory = plans.all.filter(({ spec }) => spec.enforcement === "Mandatory" && (!props.app || selects(spec.applications, props.app)));
  const plan = props.app && !breakGlass ? mandatory[0]?.metadata.name : undefined;
  const action = props.action === "MoveSlots" ? "MOVE_SLOTS" : props.action?.toUpperCase();
  const body = { ...(plan && { plan: `plans/${plan}` }), ...props.order, action, breakGlass };
  const subject = JSON.stringify(body);
  const requestId = useMemo(() => crypto.randomUUID(), [subject]);
  const check = useLoad(props.incomplete ? undefined : subject, (signal) =>
    request<v1Run>("/v1/runs:start", { body: { ...body, reason: "dry run", validateOnly: true }, signal }),
  );
  const act = async ({ reason, changeNumber }: Record<string, string>) => {
    const run = await request<v1Run>("/v1/runs:start", { body: { ...body, reason, changeNumber, requestId } });
    location.hash = to(run.name.split("/"));
  };
  return (
    <Dialog
      title={props.title}
      confirm={t("Start the run", "发起任务")}
      danger={props.action === "Failover" || props.action === "Restore"}
      disabled={!check.value}
      act={act}
      close={props.close}
    >
      {props.children}
      {check.value?.keySpace && <PlannedMoves run={check.value} />}
      {plan && <Facts of={[[t("Mandatory plan", "强制预案"), plan]]} />}
      <Field name={t("Change number", "变更单号")}>
        <input name="changeNumber" maxLength={128} autocomplete="off" />
      </Field>
      <Field name={t("Reason, for the evidence", "原因（记入证据）")}>
        <input name="reason" maxLength={1024} required={breakGlass} autocomplete="off" />
      </Field>
      {mandatory.length > 0 && props.action !== "Drill" && props.action !== "MoveSlots" && may({ verb: "break-glass", resource: "recoveryruns" }) && (
        <label class="consent">
          <input type="checkbox" checked={breakGlass} onChange={(event) => setBreakGlass(event.currentTarget.checked)} />
          {t("Break glass: bypass mandatory plans. This is audited, and raises an alert.", "紧急越权：绕过强制预案。此操作会被审计并触发告警。")}
        </label>
      )}
      {check.error instanceof Refusal && check.error.causes.some(({ reason }) => reason === "NOTHING_TO_DO") ? (
        <Notice tone="good">
          <strong>{t("There is nothing to move", "无需迁移")}</strong>
          <Said text={check.error.message} />
        </Notice>
      ) : (
        <Problem error={check.error} />
      )}
    </Dialog>
  );
}

export function OrderDialog({ action, row, insteadOf, close }: { action: Action; row: ApplicationRow; insteadOf?: string; close: () => void }) {
  const copies = row.datasets.flatMap(copiesOf);
  const [source, home] = [row.datasets[0]?.status?.primary ?? "", row.datasets[0]?.spec.members[0]?.cluster ?? ""];
  const rank = (copy: Copy) => (copy.tone === "good" ? 0 : 2) + (copy.inSync ? 0 : 1);
  const standbys = [...new Set(copies.toSorted((a, b) => rank(a) - rank(b)).map((copy) => copy.cluster))].filter((cluster) => cluster !== source);
  const [target, setTarget] = useState(action === "Failback" ? home : (standbys[0] ?? ""));
  const [namespace, name] = row.key.split("/");
  const order = {
    application: `namespaces/${namespace}/applications/${name}`,
    to: action === "Failback" ? "" : target,
    insteadOf: insteadOf && `runs/${insteadOf}`,
  };
  const last = runs.all
    .filter((run) => applicationOf(run) === row.key && run.spec.action === action && outageOf(run) !== undefined)
    .sort(newestFirst)[0];
  const lastTook = last ? t(`${duration(outageOf(last)!)} the last time`, `上次为 ${duration(outageOf(last)!)}`) : t("not measured yet", "尚未测量");
  const limit = action === "Failover" ? "" : t("; after 10 s it rolls back automatically", "；超过 10 秒将自动回退");
  const arriving = copies.filter((copy) => copy.cluster === target);
  return (
    <Ordering
      title={t(`${actionName(action)} of ${row.key}`, `${row.key} ${actionName(action)}`)}
      action={action}
      order={order}
      app={row.app}
      close={close}
    >
      {action !== "Failback" && (
        <Choice name={t("Target", "目标集群")} value={target} choose={setTarget} options={standbys.map((one) => [one, one])} />
      )}
      <Steps action={action} source={source} target={target} datasets={row.datasets} />
      <h3>{t("Impact", "影响")}</h3>
      <Facts
        of={[
          [t("Write outage", "写入中断"), action === "Drill" ? t("none; production is not affected", "无，生产不受影响") : lastTook + limit],
          [t("Data loss", "数据损失"), <Loss action={action} copies={arriving} />],
        ]}
      />
      <Checks of={row.app.status?.preflight?.filter((check) => !check.target || check.target === target || check.target === source)} />
    </Ordering>
  );
}

function Loss({ action, copies }: { action: Action; copies: Copy[] }) {
  if (action !== "Failover" || copies.every((copy) => copy.inSync)) return <State of={{ tone: "good", label: t("None", "零丢失") }} />;
  const behind = some(copies.filter((copy) => !copy.inSync).map((copy) => copy.label));
  return (
    <>
      <State of={{ tone: "warn", label: t(`Possible (${behind})`, `可能丢失（${behind}）`) }} />
      <span class="said">
        {t("The run reports the maximum loss, and waits until another user approves it.", "任务将给出损失上限，并等待另一人确认接受。")}
      </span>
    </>
  );
}

function Steps({ action, source, target, datasets }: { action: Action; source: string; target: string; datasets: Dataset[] }) {
  const route = t(`Traffic is routed to ${target}, and the service is verified.`, `将流量切至 ${target} 并验证服务。`);
  const planned = datasets.every(holdsNoData)
    ? [t(`The workloads stop in ${source}, and start in ${target}.`, `工作负载在 ${source} 停止，并在 ${target} 启动。`), route]
    : [
        t(`${source} stops accepting writes.`, `${source} 停止接受写入。`),
        t(`${target} confirms that it has every write, and takes over.`, `${target} 证明已持有全部写入后接管。`),
        route,
      ];
  const steps = {
    Switchover: planned,
    Failback: planned,
    Failover: [
      t(`The primary in ${source} is fenced. From then on the run cannot be undone.`, `确认 ${source} 的主库已停止，此后任务不可撤销。`),
      datasets.some(movesByRestore)
        ? t(`${target} restores the newest verified backup.`, `${target} 恢复最新的可用备份。`)
        : t(`${target} takes over with the data that it has.`, `${target} 以其现有数据接管。`),
      route,
    ],
    Drill: [
      t(`The standby in ${target} is copied, isolated from production.`, `在与生产隔离的环境中复制 ${target} 的备用副本。`),
      t("The copy is promoted and tested with a write and a read.", "提升该副本并验证读写。"),
      t("The copy is removed.", "清除演练副本。"),
    ],
  }[action];
  return (
    <>
      <h3>{t("What it would do", "执行内容")}</h3>
      <ol class="steps">
        {steps.map((step) => (
          <li>{step}</li>
        ))}
      </ol>
    </>
  );
}

export function PlanOrderDialog(props: { action: Action; plan: RecoveryPlan; forecast: v1PreflightResponse | undefined; close: () => void }) {
  const { action, plan, forecast } = props;
  const { centers, applications } = fleet.value;
  const moves = action === "Switchover" || action === "Failover";
  const selected = applications.filter(({ app, datasets }) => datasets.length > 0 && selects(plan.spec.applications, app));
  const activeIn = (center: string) =>
    selected.filter(({ app }) => app.status?.active?.some((name) => fleet.value.clusters.get(name)?.cluster.spec.center === center));
  const names = centers.map((center) => center.name);
  const [from, setFrom] = useState(names.find((name) => activeIn(name).length > 0) ?? names[0] ?? "");
  const [chosen, setChosen] = useState("");
  const target = chosen === from ? "" : chosen;
  const touched = (moves ? activeIn(from) : selected).map((row) => row.key);
  const estimate = forecast?.estimates.find((one) => one.part === "plan" && one.action === action.toUpperCase());
  const order = { plan: `plans/${plan.metadata.name}`, ...(moves && { fromCenter: from, to: target }) };
  const others = names.filter((name) => name !== from).map((name): [string, string] => [name, name]);
  return (
    <Ordering
      title={t(`${actionName(action)} by plan ${plan.metadata.name}`, `按预案 ${plan.metadata.name} ${actionName(action)}`)}
      action={action}
      order={order}
      close={props.close}
    >
      {moves && <Choice name={t("Center to leave", "撤出的数据中心")} value={from} choose={setFrom} options={names.map((name) => [name, name])} />}
      {moves && (
        <Choice
          name={t("Target", "目标")}
          value={target}
          choose={setChosen}
          options={[["", t("the best replica of each", "各应用的最佳副本")], ...others]}
        />
      )}
      <Facts
        of={[
          [t("Applications", "涉及应用"), t(`${touched.length}: ${some(touched, 5)}`, `${touched.length} 个：${some(touched, 5)}`)],
          [t("Estimated duration", "预计耗时"), estimate ? estimateText(estimate) : t("not measured yet", "尚未测量")],
          [
            t("Data loss", "数据损失"),
            action === "Failover"
              ? t("if data could be lost, the run first requires an approval", "可能丢失数据时，任务会先请求审批")
              : t("None", "零丢失"),
          ],
        ]}
      />
      <Checks of={plan.status?.preflight} />
    </Ordering>
  );
}

export function estimateText({ median, longest, runCount }: v1PreflightResponse["estimates"][number]): string {
  const [usual, most] = [median, longest].map((text) => duration(parseFloat(text) || 0));
  return t(`${usual}, at most ${most}, in ${many(runCount, "run")}`, `通常 ${usual}，最长 ${most}（${runCount} 次）`);
}
