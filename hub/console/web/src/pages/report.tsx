// The report of a run, made to be printed. Its figures are those that the hub has computed from the verified evidence.
import type { RecoveryRun, v1Report } from "api-types";
import { applications, runs } from "../hub/fleet";
import { useLoad, useRead } from "../hub/hooks";
import { duration, exactClock, moment, t, zone } from "../language";
import { isOpen, outcome, runHealth } from "../model/health";
import { levelReached, type Level, type Standard } from "../model/levels";
import { secondsOf } from "../model/measured";
import { applicationOf } from "../model/survey";
import { proofText, runTitle } from "../model/words";
import { Evidence, readReport, recordsOf, Verification } from "../parts/evidence";
import { Card, Facts, Figure, Link, Missing, Page, Table } from "../parts/layout";
import { SignedStatement } from "../parts/regionloss";
import { justification, requesterOf, wayOf } from "../parts/runtable";
import { SlotMoves } from "../parts/slots";
import { Notice, Said, State, Waiting } from "../parts/state";
import { Timeline } from "../parts/timeline";
import { to } from "../route";
import { ApplicationRTO, lossText, Promised } from "./application";

export function Report({ name }: { name: string }) {
  const run = runs.items?.get(name);
  const { value: report, error } = useLoad(
    run && name,
    (signal) => readReport<v1Report>(`/v1/runs/${name}/report`, signal),
    run?.metadata.resourceVersion,
  );
  if (!run) return <Missing name={name} among={runs} />;
  const title = t(`Report: ${runTitle(run)}`, `${runTitle(run)}报告`);
  const print = report && (
    <button class="primary" onClick={() => window.print()}>
      {t("Print", "打印")}
    </button>
  );
  return (
    <Page title={title} up={[t("Run", "任务"), to(["runs", name])]} actions={print}>
      {report ? <Sheets run={run} report={report} /> : <Waiting error={error} />}
    </Page>
  );
}

function Sheets({ run, report }: { run: RecoveryRun; report: v1Report }) {
  const words = recordsOf(report).filter((record) => record.kind.toLowerCase() === "approval");
  const began = run.metadata.creationTimestamp;
  return (
    <>
      <Verification report={report} />
      {isOpen(run) && <Notice tone="warn">{t("The run has not ended: this report is not final.", "任务尚未结束，本报告不是最终版本。")}</Notice>}
      <Card title={t("Summary", "概要")}>
        <Facts
          of={[
            [t("Result", "结果"), <State of={runHealth(run)} />],
            [t("Run", "任务名称"), run.metadata.name],
            [t("Plan", "预案"), run.spec.plan],
            [t("Direction", "方向"), wayOf(run)],
            [t("Requested by", "发起人"), requesterOf(run)],
            ...justification(run),
            [t("Started", "开始时间"), `${moment(began)} ${zone(began)}`],
            [t("Ended", "结束时间"), run.status?.timeline?.finishedAt && moment(run.status.timeline.finishedAt)],
            [t("The old primary has stopped", "原主库停止依据"), proofText(run.status?.datasets?.[0]?.fenceProof)],
            [t("Approvals", "审批"), words.length > 0 && words.map((word) => <Said text={`${word.subject}: ${word.text}`} />)],
          ]}
        />
      </Card>
      {run.spec.regionLoss && <SignedStatement of={run.spec.regionLoss} pageSize={Infinity} />}
      {run.spec.slots ? <SlotMoves run={run} /> : <Measured run={run} report={report} />}
      {run.status?.applications && (
        <Card title={t("Applications", "应用")}>
          <Table
            rows={run.status.applications}
            pageSize={Infinity}
            columns={[
              [t("Application", "应用"), (part) => `${part.namespace}/${part.name}`],
              [t("Result", "结果"), (part) => <State of={outcome(part.state)} />],
              [t("Run", "任务"), (part) => <Link page="runs" name={part.run} />],
            ]}
          />
        </Card>
      )}
      <Card title={t("Steps", "步骤")}>
        <Timeline run={run} />
      </Card>
      <Evidence report={report} timeText={exactClock} command={`tripodctl report ${run.metadata.name}`} />
    </>
  );
}

function Measured({ run, report }: { run: RecoveryRun; report: v1Report }) {
  const standards = useRead<{ standards: Standard[] }>("/console/levels").value?.standards ?? [];
  const app = applications.items?.get(applicationOf(run));
  const objectives = app?.spec.objectives;
  const title = t("Measured", "实测结果");
  const estimate = secondsOf(report.run?.estimatedRto);
  if (report.verified && estimate !== undefined) {
    return (
      <Card title={title}>
        <div class="figures">
          <Figure name={t("Estimated RTO", "预计 RTO")} value={duration(estimate)}>
            <Promised measured={estimate} promised={objectives?.rtoSeconds} />
          </Figure>
        </div>
        <p class="quiet">
          {t(
            "The estimate is the time until a lost primary's lease expires, plus the promotion that this drill measured. Approvals and hooks would add to it. The drill did not start the application.",
            "估算值为主库所在中心失联后的租约时长，加上本次演练实测的提升耗时；不含审批和钩子的时间。本次演练未启动应用。",
          )}
        </p>
      </Card>
    );
  }
  if (!report.verified || !report.rto) {
    const why = report.verified
      ? t(
          "This run has moved no primary itself, so it measures no recovery and reaches no level.",
          "本任务自身未切换主库，因此没有实测恢复指标，也不评定等级。",
        )
      : t("No figures are computed from evidence that failed verification.", "证据未通过验证，不计算任何指标。");
    return <Card title={title}>{why}</Card>;
  }
  const [rto, rpo] = [parseFloat(report.rto), secondsOf(report.rpoBound)];
  const recovered = report.serving !== "NotServing" && rpo !== undefined;
  const rows = standards.map((standard) => ({
    standard,
    level: recovered ? levelReached(standard, secondsOf(report.applicationRto) ?? rto, rpo) : undefined,
  }));
  const bounds = ({ rtoSeconds, rpoSeconds }: Level) =>
    Object.entries({ RTO: rtoSeconds, RPO: rpoSeconds })
      .flatMap(([name, bound]) => (bound === undefined ? [] : `${name} ≤ ${duration(bound)}`))
      .join(", ");
  return (
    <Card title={title}>
      <div class="figures">
        <Figure name={t("Recovery time (RTO)", "恢复时间（RTO）")} value={duration(rto)}>
          <Promised measured={rto} promised={objectives?.rtoSeconds} />
        </Figure>
        <ApplicationRTO serving={report.serving} seconds={report.applicationRto} app={app} />
        <Figure name={t("Data loss (RPO)", "数据损失（RPO）")} value={lossText(rpo)}>
          <Promised measured={rpo ?? Infinity} promised={objectives?.rpoSeconds} />
        </Figure>
      </div>
      {report.rpo !== "0" && <Said text={`RPO ${report.rpo}`} />}
      <Table
        rows={rows}
        columns={[
          [t("Standard", "标准"), ({ standard }) => standard.name],
          [
            t("Level reached", "达到等级"),
            ({ level }) => <strong>{level ? t(`Level ${level.name}`, `${level.name} 级`) : t("None", "未达到")}</strong>,
          ],
          [t("Bounds of that level", "该等级的指标"), ({ level }) => (level ? bounds(level) : "–")],
        ]}
      />
      <p class="quiet">
        {t(
          "The level compares only the data loss and the application's time, or the RTO if the application was not measured, with the hub's configured table; a standard asks for more. The objectives shown are the current ones.",
          "等级仅依据数据损失和应用恢复时间（未测量应用时为 RTO）与 Hub 所配置的等级表比对得出，标准另有其他要求。目标值为当前设定。",
        )}
      </p>
    </Card>
  );
}
