import type { Application, Dataset, RecoveryRun } from "api-types";
import { useState } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { applications, backupPolicies, fleet, runs, services } from "../hub/fleet";
import { may, mayApprove, mayEdit, mayMove } from "../hub/permissions";
import { request, tripod } from "../hub/request";
import { duration, moment, t } from "../language";
import { outageCause } from "../model/diagnosis";
import { condition, commitsAlone, copiesOf, holdsNoCopies, movesByRestore, runHealth, type Check } from "../model/health";
import { rpoOf, rtoOf, secondsOf } from "../model/measured";
import { applicationOf, newestFirst, type ApplicationRow } from "../model/survey";
import { modeText, phaseName, protectionText, runTitle } from "../model/words";
import { Dependencies } from "../parts/dependencies";
import { Readiness } from "../parts/checks";
import { Dialog } from "../parts/form";
import { Card, Facts, Figure, Links, Missing, Page, Table } from "../parts/layout";
import { FailingPods } from "../parts/pods";
import { Problems } from "../parts/problems";
import { runColumns } from "../parts/runtable";
import { Notice, Said, State } from "../parts/state";
import { to } from "../route";
import { Archives, NoBackup } from "./archives";
import { Backups } from "./backups";
import { HoldDialog } from "./clusters";
import { ObjectivesDialog } from "./edit";
import { History } from "./history";
import { InspectionMatrix } from "./inspection";
import { CopyChip } from "./map";
import { OrderDialog, type Action } from "./order";
import { ProxyCard } from "./proxy";
import { trafficColumns } from "./traffic";
import { discardSubject, isVerifiable, Verification } from "./verification";

export function ApplicationPage({ name }: { name: string }) {
  const [dialog, setDialog] = useState<Action | "Hold" | "Edit">();
  const row = fleet.value.applications.find((one) => one.key === name);
  if (!row) return <Missing name={name} among={applications} />;
  const history = runs.all.filter((run) => applicationOf(run) === name).sort(newestFirst);
  const places = [...new Set(row.datasets.flatMap((d) => d.spec.members.map((m) => m.cluster)))];
  const away = row.datasets.some((d) => d.status?.primary && d.status.primary !== d.spec.members[0]?.cluster);
  const close = () => setDialog(undefined);
  const hasCopies = !row.datasets.some(movesByRestore);
  const moves = row.datasets.length > 0 && mayMove(row.app.metadata);
  const actions = (
    <>
      {mayEdit("applications", row.app.metadata) && <button onClick={() => setDialog("Edit")}>{t("Edit objectives", "编辑目标")}</button>}
      {moves && hasCopies && <button onClick={() => setDialog("Drill")}>{t("Drill", "演练")}</button>}
      {places.length > 0 && may({ verb: "patch", resource: "clusters" }) && <button onClick={() => setDialog("Hold")}>{t("Hold", "锁定")}</button>}
      {moves && hasCopies && away && <button onClick={() => setDialog("Failback")}>{t("Fail back", "回切")}</button>}
      {moves && <button onClick={() => setDialog("Failover")}>{t("Fail over", "故障切换")}</button>}
      {moves && hasCopies && (
        <button class="primary" onClick={() => setDialog("Switchover")}>
          {t("Switch over", "计划切换")}
        </button>
      )}
    </>
  );
  const routes = (row.app.spec.services ?? []).flatMap((service) => services.items?.get(`${row.app.metadata.namespace}/${service}`) ?? []);
  return (
    <Page title={name} up={[t("Applications", "应用"), "#/applications"]} state={row} actions={actions}>
      {dialog === "Hold" && <HoldDialog among={places} close={close} />}
      {dialog === "Edit" && <ObjectivesDialog app={row.app} close={close} />}
      {dialog && dialog !== "Hold" && dialog !== "Edit" && <OrderDialog action={dialog} row={row} close={close} />}
      <Problems app={row.app} />
      {row.move && !outageCause(row.app) && (
        <Notice tone={runHealth(row.move).tone}>
          <a href={to(["runs", row.move.metadata.name])}>{`${runTitle(row.move)} · ${runHealth(row.move).label}`}</a>
        </Notice>
      )}
      <FailingPods namespace={row.app.metadata.namespace} />
      <NoBackup row={row} />
      <Measures row={row} history={history} />
      <div class="halves">
        <Protection row={row} />
        <Readiness title={t("Recovery readiness", "现在能否切换？")} of={row.app} />
      </div>
      {row.app.spec.inspection && <InspectionMatrix title={t("Inspection", "巡检")} status={row.app.status?.inspection} />}
      <Dependencies of={applications.all} focus={keyOf(row.app)} />
      {routes.length > 0 && (
        <Card title={t("Traffic", "流量")}>
          <Table rows={routes} columns={trafficColumns()} />
        </Card>
      )}
      {routes.map((service) => (
        <ProxyCard key={service.metadata.uid} service={service} />
      ))}
      {row.datasets.length > 0 && <History row={row} runs={history} />}
      {row.datasets.filter(isVerifiable).map((dataset) => (
        <Verification key={dataset.metadata.uid} dataset={dataset} />
      ))}
      {backupPolicies.all
        .filter(({ metadata, spec }) => `${metadata.namespace}/${spec.application}` === name)
        .map((policy) =>
          policy.spec.continuous ? (
            <Archives key={policy.metadata.uid} policy={policy} />
          ) : (
            <Backups key={policy.metadata.uid} policy={policy} row={row} />
          ),
        )}
      {row.app.spec.standby && <Standby app={row.app} />}
      <Card title={t("Runs and drills", "切换与演练记录")}>
        <Table rows={history} columns={runColumns()} pageSize={10} empty={t("It has never moved or been drilled.", "尚未切换或演练过。")} />
      </Card>
    </Page>
  );
}

/** What was measured, beside what was promised. */
function Measures({ row: { app }, history }: { row: ApplicationRow; history: RecoveryRun[] }) {
  const last = history.find((run) => rtoOf(run) !== undefined);
  const [rto, rpo] = [last && rtoOf(last), last && rpoOf(last)];
  const drill = app.status?.lastDrill;
  const estimate = drill?.estimatedRTOSeconds && duration(Number(drill.estimatedRTOSeconds));
  const next = app.status?.drills && moment(app.status.drills.nextTime).slice(0, 16);
  const none = t("Not measured", "尚未测量");
  const drilled = drill && { tone: drill.phase === "Completed" ? ("good" as const) : ("warn" as const), label: phaseName(drill.phase) };
  return (
    <div class="figures">
      <Figure name={t("Active in", "运行于")} value={app.status?.active?.join(", ") ?? "–"} />
      <Figure name={t("Write outage (RTO)", "恢复时间（RTO）")} value={rto === undefined ? none : duration(rto)}>
        <Promised measured={rto} promised={app.spec.objectives?.rtoSeconds} />
      </Figure>
      <ApplicationRTO serving={last?.status?.serving} seconds={last?.status?.measured?.applicationRTOSeconds} app={app} />
      <Figure name={t("Data loss (RPO)", "数据损失（RPO）")} value={last ? lossText(rpo) : none}>
        <Promised measured={last && (rpo ?? Infinity)} promised={app.spec.objectives?.rpoSeconds} />
      </Figure>
      <Figure
        name={t("Last drill", "最近演练")}
        value={drill?.finishedAt ? <a href={to(["runs", drill.name])}>{moment(drill.finishedAt).slice(0, 16)}</a> : drill ? "–" : t("Never", "从未")}
      >
        {drilled && <State of={drilled} />}
        {estimate && <div>{t(`Estimated RTO: ${estimate}`, `预计 RTO：${estimate}`)}</div>}
        {next && <div>{t(`Next: ${next}`, `下次：${next}`)}</div>}
      </Figure>
    </div>
  );
}

export const lossText = (seconds: number | undefined): string =>
  seconds === undefined ? t("Not bounded", "无法确定") : seconds === 0 ? t("None", "零丢失") : `≤ ${duration(seconds)}`;

export const servingText = (serving: string | undefined, seconds: string | undefined): string =>
  serving === "NotServing" ? t("Did not serve", "未能提供服务") : seconds ? duration(secondsOf(seconds)!) : t("Not measured", "尚未测量");

/** The time until the application's probe passed after a move. */
export function ApplicationRTO({ serving, seconds, app }: { serving?: string; seconds?: string; app?: Application }) {
  const measured = serving === "NotServing" ? Infinity : secondsOf(seconds);
  return (
    <Figure name={t("Until the application served", "应用恢复时间")} value={servingText(serving, seconds)}>
      {app && <Promised measured={measured} promised={app.spec.objectives?.rtoSeconds} />}
    </Figure>
  );
}

export function Promised({ measured, promised }: { measured: number | undefined; promised: number | undefined }) {
  if (promised === undefined) return <>{t("No objective set", "未设定目标")}</>;
  const goal = duration(promised);
  if (measured === undefined) return <>{t(`Objective: ${goal}`, `目标：${goal}`)}</>;
  return (
    <State
      of={
        measured <= promised
          ? { tone: "good", label: t(`Within the objective of ${goal}`, `达标（目标 ${goal}）`) }
          : { tone: "warn", label: t(`Exceeds the objective of ${goal}`, `未达标（目标 ${goal}）`) }
      }
    />
  );
}

function Protection({ row: { app, datasets } }: { row: ApplicationRow }) {
  const { failover, dependsOn, placements } = app.spec;
  const failoverText = (mode: string | undefined) =>
    datasets.length > 0 && modeText(mode === "Automatic" && datasets.some(movesByRestore) ? "Approval" : mode);
  const own = (name: string) => `${app.metadata.namespace}/${name}`;
  return (
    <Card title={t("Protection", "保护方式")}>
      {datasets.length === 0 && <p>{t("It has no dataset, so Tripod protects none of its data.", "该应用没有数据集，Tripod 不保护其任何数据。")}</p>}
      {datasets.map((dataset) => (
        <Copies key={dataset.metadata.uid} dataset={dataset} />
      ))}
      <Facts
        of={[
          [t("Failover inside the region", "同城故障切换"), failoverText(failover?.withinRegion)],
          [t("Failover to another region", "异地故障切换"), failoverText(failover?.acrossRegions)],
          [t("Failback", "回切"), datasets.length > 0 && modeText(failover?.failback ?? "Manual")],
          [t("Probe", "探测"), app.spec.probe && <Said text={condition(app, "Reachable")?.message} />],
          [t("Depends on", "依赖"), dependsOn && <Links page="applications" names={dependsOn.map((d) => `${d.namespace}/${d.name}`)} />],
          [
            t("Workloads", "工作负载"),
            <a href={to(["objects"], { kind: "Deployment,StatefulSet,Pod", namespace: app.metadata.namespace })}>
              {t("Deployments, StatefulSets and pods", "Deployment、StatefulSet 和 Pod")}
            </a>,
          ],
          [t("Placements", "分发策略"), placements && <Links page="placements" names={placements.map(own)} />],
        ]}
      />
    </Card>
  );
}

function Standby({ app }: { app: Application }) {
  const { active, clusters = [] } = app.status?.standby ?? {};
  const lacks = (checks: Check[] = []) => checks.filter((check) => check.result !== "Passed").map((check) => <Said text={check.message} />);
  return (
    <Card title={t("Standby objects", "备用对象")}>
      <Said text={condition(app, "StandbyReady")?.message} />
      <Table
        rows={clusters}
        columns={[
          [t("Cluster", "集群"), ({ name }) => name],
          [t("Workloads", "工作负载"), ({ name }) => (name === active ? t("run here", "在此运行") : t("kept stopped", "保持停止"))],
          [
            t("Objects", "对象数"),
            ({ name, objects }) => <a href={to(["objects"], { cluster: name, namespace: app.metadata.namespace })}>{objects}</a>,
          ],
          [t("Missing", "缺少"), ({ checks }) => (lacks(checks).length > 0 ? lacks(checks) : "–")],
        ]}
      />
    </Card>
  );
}

interface ApprovalProps {
  /** What the Approval names in spec.run. */
  subject: string;
  button: string;
  title: string;
  cause: string | undefined;
  effect: string;
}

/** Approves a request that belongs to a dataset instead of a run. The dialog keeps the subject with which it was opened. */
function DatasetApproval({ subject, button, title, cause, effect }: ApprovalProps) {
  const [shown, setShown] = useState<string>();
  const approve = () =>
    request(`${tripod}/approvals`, {
      body: {
        apiVersion: "tripod.dev/v1alpha1",
        kind: "Approval",
        metadata: { generateName: `${shown}-` },
        spec: { run: shown, decision: "Approve" },
      },
    });
  return (
    <>
      <button onClick={() => setShown(subject)}>{button}</button>
      {shown && (
        <Dialog title={title} confirm={t("Approve", "批准")} danger act={approve} close={() => setShown(undefined)}>
          <Said text={cause} />
          <p>{effect}</p>
        </Dialog>
      )}
    </>
  );
}

function Copies({ dataset }: { dataset: Dataset }) {
  const copies = copiesOf(dataset);
  const diverged = dataset.status?.members?.find((member) => member.state === "Diverged")?.cluster;
  const available = condition(dataset, "Available")?.message;
  // As Dataset.WaiverSubject in hub/api/v1alpha1. The hub offers it while writes wait for a standby.
  const waiver = `commit-alone.${dataset.metadata.namespace}.${dataset.metadata.name}.${dataset.status?.epoch}`;
  return (
    <div class="stack">
      <h3>
        {dataset.metadata.name} <span class="quiet">{dataset.spec.driver}</span>
      </h3>
      <p>{protectionText(holdsNoCopies(dataset) ? dataset.spec.driver : commitsAlone(dataset) ? "CommitsAlone" : dataset.spec.protection)}</p>
      <div class="copies">
        {copies.map((copy) => (
          <CopyChip copy={copy} />
        ))}
      </div>
      {copies.map((copy) => copy.tone !== "good" && copy.message && <Said text={`${copy.cluster}: ${copy.message}`} />)}
      {diverged && mayApprove() && (
        <DatasetApproval
          subject={discardSubject(dataset, diverged)}
          button={t("Re-clone the diverged replica", "重建分叉副本")}
          title={t("Re-clone", "重建副本")}
          cause={condition(dataset, "Diverged")?.message}
          effect={t(
            "The replica's current data is set aside, and the replica is re-cloned from the primary.",
            "该副本现有数据将另行保留，随后从主库重新复制。",
          )}
        />
      )}
      {available?.includes(waiver) && mayApprove() && (
        <DatasetApproval
          subject={waiver}
          button={t("Continue without a standby", "在没有备库时继续")}
          title={t("Commit alone", "单独提交")}
          cause={available}
          effect={t(
            "The primary commits alone until a standby has caught up. Another failure can then lose writes.",
            "在备库追平之前，主库单独提交。此时再次故障可能丢失写入。",
          )}
        />
      )}
    </div>
  );
}
