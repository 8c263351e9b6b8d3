import type { RecoveryPlan, v1PreflightResponse } from "api-types";
import { useState } from "preact/hooks";
import { fleet, plans, runs } from "../hub/fleet";
import { useRead } from "../hub/hooks";
import { may, mayEdit, mayMove } from "../hub/permissions";
import { some, t } from "../language";
import { isOpen, readiness } from "../model/health";
import { newestFirst } from "../model/survey";
import { columnsOf, selects, wavesOf } from "../model/waves";
import { actionName } from "../model/words";
import { Readiness } from "../parts/checks";
import { Card, Facts, FilteredTable, Link, Missing, Page, Table, type Column } from "../parts/layout";
import { runColumns } from "../parts/runtable";
import { Said, State } from "../parts/state";
import { Waves } from "../parts/waves";
import { to } from "../route";
import { PlanEditDialog } from "./edit";
import { estimateText, PlanOrderDialog, type Action } from "./order";

type Hook = NonNullable<RecoveryPlan["spec"]["hooks"]>[number];

const useOf = ({ spec }: RecoveryPlan) =>
  spec.use === "Automatic" ? t("by the hub, when a center is lost", "中心失联时自动执行") : t("on request", "人工发起后执行");

export function Plans() {
  const columns: Column<RecoveryPlan>[] = [
    [t("Plan", "预案"), (plan) => <Link page="plans" name={plan.metadata.name} />],
    [t("Preflight", "预检"), (plan) => <State of={readiness(plan)} />],
    [t("Trigger", "启用方式"), useOf],
    [t("Applications", "应用数"), (plan) => fleet.value.applications.filter(({ app }) => selects(plan.spec.applications, app)).length],
    [t("Waves", "批次"), (plan) => plan.spec.waves?.map((wave) => wave.name).join(" → ") ?? "–"],
  ];
  return (
    <Page title={t("Plans", "预案")}>
      <FilteredTable
        from={plans}
        rows={plans.all}
        columns={columns}
        words={(plan) => plan.metadata.name}
        empty={t("No plan exists yet.", "尚未编写预案。")}
      />
    </Page>
  );
}

export function PlanPage({ name }: { name: string }) {
  const [action, setAction] = useState<Action | "Edit">();
  const plan = plans.items?.get(name);
  const history = runs.all.filter((run) => run.spec.plan === name && !run.spec.application).sort(newestFirst);
  const forecast = useRead<v1PreflightResponse>(plan && `/v1/plans/${name}:preflight`, history.filter(isOpen).length).value;
  if (!plan) return <Missing name={name} among={plans} />;
  const waves = wavesOf(plan, fleet.value.applications).map((wave) => ({
    ...wave,
    columns: columnsOf(
      wave.nodes.map(({ key, after, app }) => ({ key, after, address: to(["applications", ...key.split("/")]), ...readiness(app) })),
    ),
  }));
  const { required = 1, groups = [] } = plan.spec.approvals ?? {};
  const buttons: [Action, string][] = [
    ["Drill", t("Drill", "演练")],
    ["Failback", t("Fail back", "回切")],
    ["Failover", t("Fail over", "故障切换")],
    ["Switchover", t("Switch over", "计划切换")],
  ];
  const mandatory = plan.spec.enforcement === "Mandatory";
  const editable = mayEdit("recoveryplans", plan.metadata) && (!mandatory || may({ verb: "mandate", resource: "recoveryplans", name }));
  const offered: [Action | "Edit", string][] = [
    ...(editable ? [["Edit", t("Edit", "编辑")] as ["Edit", string]] : []),
    ...(mayMove() ? buttons : []),
  ];
  const actions = offered.map(([one, label]) => (
    <button class={one === "Switchover" ? "primary" : ""} onClick={() => setAction(one)}>
      {label}
    </button>
  ));
  return (
    <Page title={name} up={[t("Plans", "预案"), "#/plans"]} state={readiness(plan)} actions={actions}>
      {action === "Edit" && <PlanEditDialog plan={plan} close={() => setAction(undefined)} />}
      {action && action !== "Edit" && <PlanOrderDialog action={action} plan={plan} forecast={forecast} close={() => setAction(undefined)} />}
      <Card title={t("Waves and dependencies", "批次与依赖")}>
        <Waves waves={waves} />
      </Card>
      <Readiness title={t("Would a run succeed now?", "现在执行能否成功？")} of={plan} />
      <Card title={t("Rules and times", "规则与耗时")}>
        <Facts
          of={[
            [t("Trigger", "启用方式"), useOf(plan)],
            [
              t("Mandatory", "强制执行"),
              mandatory && t("every requested move of its applications must use it", "其应用的每次人工切换都必须使用此预案"),
            ],
            [t("Required approvals", "须同意人数"), `${required} ${groups.length > 0 ? `(${some(groups)})` : ""}`],
          ]}
        />
        <Table
          rows={forecast?.estimates.filter((estimate) => estimate.runCount > 0) ?? []}
          pageSize={8}
          empty={t("No run has been timed yet.", "尚无耗时记录。")}
          columns={[
            [t("Part", "环节"), (estimate) => <Said text={estimate.part} />],
            [t("Action", "操作"), ({ action = "" }) => actionName(action.charAt(0) + action.slice(1).toLowerCase())],
            [t("Duration", "耗时"), estimateText],
          ]}
        />
      </Card>
      {plan.spec.hooks && <Hooks of={plan.spec.hooks} />}
      <Card title={t("Runs", "执行记录")}>
        <Table rows={history} columns={runColumns()} pageSize={10} empty={t("The plan has never run.", "该预案尚未执行过。")} />
      </Card>
    </Page>
  );
}

function Hooks({ of }: { of: Hook[] }) {
  const kindOf = (hook: Hook) => Object.entries(hook).find(([field, value]) => typeof value === "object" && field !== "applications")?.[0];
  const failures = { Pause: t("pause", "暂停"), Continue: t("continue", "继续"), Abort: t("abort", "中止") };
  return (
    <Card title={t("Hooks", "钩子")}>
      <Table
        rows={of}
        columns={[
          [t("Step", "步骤"), (hook) => hook.name],
          [t("When", "时机"), (hook) => <code>{[hook.at, hook.wave].filter(Boolean).join(" ")}</code>],
          [t("Kind", "类型"), (hook) => [<code>{kindOf(hook)}</code>, " ", hook.ask?.text]],
          [t("If it fails", "失败时"), (hook) => failures[hook.onFailure ?? "Pause"]],
          [t("In drills", "演练时执行"), (hook) => (hook.drills === "Also" || hook.drills === "Only" ? t("Yes", "是") : t("No", "否"))],
        ]}
      />
    </Card>
  );
}
