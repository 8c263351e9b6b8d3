// The live progress of one release order.
import type { ReleaseOrder } from "api-types";
import { releaseOrders } from "../hub/fleet";
import { clock, duration, moment, some, t } from "../language";
import { candidateText, hasFinished, orderHealth, phaseHealth, stageGrid, type ReleaseStep } from "../model/releases";
import { releaseStepName } from "../model/words";
import { Card, Missing, Page, Table, type Column } from "../parts/layout";
import { ReleaseSummary } from "../parts/releasesummary";
import { Notice, Problem, Said, State } from "../parts/state";
import { to } from "../route";
import { ReleaseApproval, ReleaseControls } from "./releasecontrol";

export function ReleaseOrderPage({ name }: { name: string }) {
  const order = releaseOrders.items?.get(name);
  if (!order) return <Missing name={name} among={releaseOrders} />;
  const [health, status] = [orderHealth(order), order.status];
  const actions = (
    <>
      <ReleaseControls order={order} />
      {status?.evidence?.head && (
        <a class="button" href={to(["releases", ...name.split("/"), "report"])}>
          {t("Report", "报告")}
        </a>
      )}
    </>
  );
  return (
    <Page title={name} up={[t("Releases", "发布"), "#/releases"]} state={health} actions={actions}>
      <Problem error={releaseOrders.problem} />
      {status?.message && status.reason !== "ApprovalRequired" && (
        <Notice tone={health.tone}>
          <Said text={status.message} />
        </Notice>
      )}
      {status?.pointOfNoReturn && !hasFinished(order) && (
        <Notice tone="warn">
          {t(
            `The order cannot be rolled back, because the step ${status.pointOfNoReturn} has started.`,
            `步骤 ${status.pointOfNoReturn} 已开始，该发布单无法回滚。`,
          )}
        </Notice>
      )}
      <ReleaseApproval order={order} />
      {status?.applications && <Stages order={order} />}
      <Hosts order={order} />
      {order.spec.checks && <Measurements order={order} />}
      <Card title={t("Summary", "概要")}>
        <ReleaseSummary order={order} />
      </Card>
      {status?.steps && <Steps steps={status.steps} />}
    </Page>
  );
}

function Stages({ order }: { order: ReleaseOrder }) {
  const { stages, rows } = stageGrid(order);
  const title = t("Stages by cluster", "各集群的阶段");
  return (
    <Card title={title}>
      <div class="scrolls" role="region" aria-label={title} tabIndex={0}>
        <Table
          rows={rows}
          columns={[
            [t("Application", "应用"), (row) => <span class="name">{row.application}</span>],
            [t("Cluster", "集群"), (row) => <span class="name">{row.cluster}</span>],
            ...stages.map((stage): Column<(typeof rows)[number]> => [stage, (row) => <Update step={row.stepIn(stage)} />]),
            [t("Revision", "修订版本"), (row) => [row.revision, <div class="quiet">{candidateText(row)}</div>]],
            [t("Updated pods", "已更新的 Pod"), (row) => `${row.updatedPods ?? 0} / ${row.replicas ?? 0}`],
            [t("State", "状态"), (row) => [<State of={phaseHealth(row.state)} />, <Said text={row.message} />]],
          ]}
        />
      </div>
    </Card>
  );
}

function Hosts({ order }: { order: ReleaseOrder }) {
  const rows = (order.status?.applications ?? []).flatMap(({ name, clusters }) =>
    (clusters ?? []).flatMap(({ cluster, hosts }) =>
      (hosts?.names ?? []).map((host) => ({ host, application: name, cluster, updated: hosts?.updated?.includes(host) })),
    ),
  );
  if (rows.length === 0) return null;
  return (
    <Card title={t("Hosts", "主机")}>
      <Table
        rows={rows}
        columns={[
          [t("Host", "主机"), (row) => <span class="name">{row.host}</span>],
          [t("Application", "应用"), (row) => row.application],
          [t("Cluster", "集群"), (row) => <span class="name">{row.cluster}</span>],
          [t("Updated", "已更新"), (row) => (row.updated ? t("Yes", "是") : t("No", "否"))],
        ]}
      />
    </Card>
  );
}

function Update({ step }: { step: ReleaseStep | undefined }) {
  if (!step) return <>–</>;
  const { tone, label } = phaseHealth(step.phase);
  return <State of={{ tone, label: step.startedAt && (step.groupPercent ?? 100) < 100 ? `${label} (${step.groupPercent}%)` : label }} />;
}

function Measurements({ order }: { order: ReleaseOrder }) {
  const rows = (order.status?.checks ?? [])
    .map((check) => ({ ...check, limits: order.spec.checks?.find(({ name }) => name === check.name)?.limits ?? {} }))
    .sort((a, b) => Number(a.last?.result === "Passed") - Number(b.last?.result === "Passed"));
  const limitsText = ({ limits: { min, max, maxAboveStable, maxRatioToStable } }: (typeof rows)[number]) => {
    const stable = t("stable", "稳定版");
    const all = [
      min && `≥ ${min}`,
      max && `≤ ${max}`,
      maxAboveStable && `≤ ${stable} + ${maxAboveStable}`,
      maxRatioToStable && `≤ ${stable} × ${maxRatioToStable}`,
    ];
    return all.filter(Boolean).join(", ") || "–";
  };
  return (
    <Card title={t("Measurements", "测量结果")}>
      <Table
        rows={rows}
        empty={t("Nothing has been measured.", "尚无测量结果。")}
        columns={[
          [t("Check", "检查"), (row) => row.name],
          [t("Application", "应用"), (row) => row.application],
          [t("Cluster", "集群"), (row) => <span class="name">{row.cluster}</span>],
          [t("Value", "测量值"), (row) => row.last?.value ?? "–"],
          [t("Stable value", "稳定版的值"), (row) => row.last?.stableValue ?? "–"],
          [t("Limits", "阈值"), limitsText],
          [t("Time", "时间"), (row) => (row.last ? <time>{clock(row.last.at)}</time> : "–")],
          [
            t("Result", "结果"),
            ({ last, waivedBy }) => [
              <State of={phaseHealth(last?.result)} />,
              waivedBy && <div>{t(`Waived by ${waivedBy}`, `已由 ${waivedBy} 豁免`)}</div>,
              <Said text={last?.message} />,
            ],
          ],
        ]}
      />
    </Card>
  );
}

function Steps({ steps }: { steps: ReleaseStep[] }) {
  return (
    <Card title={t("Steps", "步骤")}>
      <Table
        rows={steps}
        columns={[
          [t("Step", "步骤"), (step) => step.name],
          [t("Kind", "类型"), (step) => releaseStepName(step.type)],
          [t("Clusters", "集群"), (step) => some(step.clusters ?? []) || "–"],
          [t("Started", "开始时间"), (step) => <time>{moment(step.startedAt)}</time>],
          [
            t("Duration", "耗时"),
            ({ startedAt, finishedAt }) => (startedAt && finishedAt ? duration((Date.parse(finishedAt) - Date.parse(startedAt)) / 1000) : "–"),
          ],
          [
            t("State", "状态"),
            ({ phase, approvers, message }) => [
              <State of={phaseHealth(phase)} />,
              approvers && <div>{t(`Approved by ${some(approvers, 16)}`, `已由 ${some(approvers, 16)} 批准`)}</div>,
              <Said text={message} />,
            ],
          ],
        ]}
      />
    </Card>
  );
}
