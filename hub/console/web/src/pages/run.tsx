import type { RecoveryRun, v1Run } from "api-types";
import { useState } from "preact/hooks";
import { fleet, keySpaces, runs } from "../hub/fleet";
import { useRead } from "../hub/hooks";
import { person } from "../hub/login";
import { isOperator, mayApprove, mayMove } from "../hub/permissions";
import { duration, moment, t } from "../language";
import { isOpen, outcome, runHealth, worstFirst } from "../model/health";
import { outageOf, rpoOf, rtoOf, secondsOf } from "../model/measured";
import { applicationOf, newestFirst } from "../model/survey";
import { columnsOf } from "../model/waves";
import { keySpaceOf, runTitle, stepName } from "../model/words";
import { Card, Facts, Figure, FilteredTable, Link, Links, Missing, Page } from "../parts/layout";
import { SignedStatement } from "../parts/regionloss";
import { justification, requesterOf, runColumns, wayOf } from "../parts/runtable";
import { SlotMap, SlotMoves } from "../parts/slots";
import { Notice, Problem, Said } from "../parts/state";
import { Timeline } from "../parts/timeline";
import { Waves } from "../parts/waves";
import { to } from "../route";
import { Question, SteerDialog } from "./answer";
import { ApplicationRTO, lossText } from "./application";
import { EndDialog, endLabel, MaintenanceFindings } from "./maintenance";
import { OrderDialog, Ordering } from "./order";

export function Runs() {
  const rows = runs.all.sort(
    (a, b) => Number(isOpen(b)) - Number(isOpen(a)) || (isOpen(a) && worstFirst(runHealth(a), runHealth(b))) || newestFirst(a, b),
  );
  const words = (run: RecoveryRun) =>
    `${run.metadata.name} ${runTitle(run)} ${runHealth(run).label} ${wayOf(run)} ${requesterOf(run)} ${run.spec.changeNumber ?? ""}`;
  const empty = t("Nothing has been moved or drilled yet.", "还没有切换或演练任务。");
  return (
    <Page title={t("Runs", "任务")}>
      <FilteredTable from={runs} rows={rows} columns={runColumns()} keyOf={(run) => run.metadata.uid} words={words} empty={empty} />
    </Page>
  );
}

export function RunPage({ name }: { name: string }) {
  const run = runs.items?.get(name);
  // The hub says which questions are open and which words count; the page does not derive them again.
  const shown = useRead<v1Run>(run && `/v1/runs/${name}`, run?.metadata.resourceVersion);
  if (!run) return <Missing name={name} among={runs} />;
  const health = runHealth(run);
  const estimate = secondsOf(run.status?.measured?.estimatedRTOSeconds);
  const questions = isOpen(run) ? (shown.value?.questions ?? []) : [];
  return (
    <Page title={runTitle(run)} up={[t("Runs", "任务"), "#/runs"]} state={health} actions={<Steering run={run} shown={shown.value} />}>
      <p class="unseen" role="status">
        {health.label}
      </p>
      <Problem error={shown.error} />
      {questions.map((question) => (
        <Question key={question.step} run={run} question={question} />
      ))}
      {questions.length === 0 && health.message && (
        <Notice tone={health.tone}>
          <Said text={health.message} />
        </Notice>
      )}
      {isOpen(run) && run.status?.waitingRuns && (
        <Notice tone="ask">
          <strong>{t("These runs are waiting for an operator", "以下任务等待人工处理")}</strong>
          <span class="said">
            <Links page="runs" names={run.status.waitingRuns} />
          </span>
        </Notice>
      )}
      <div class="figures">
        <Figure name={t("Direction", "方向")} value={wayOf(run) || "–"} />
        <Figure name={t("Requested by", "发起人")} value={requesterOf(run)}>
          {moment(run.metadata.creationTimestamp)}
        </Figure>
        {outageOf(run) !== undefined && (
          <Figure
            name={run.spec.slots ? t("Longest write pause of a move", "单次迁移的最长写入暂停") : t("Write outage", "写入中断")}
            value={duration(outageOf(run)!)}
          />
        )}
        {rtoOf(run) !== undefined && !isOpen(run) && (
          <ApplicationRTO serving={run.status?.serving} seconds={run.status?.measured?.applicationRTOSeconds} />
        )}
        {run.status?.measured?.rpo && <Figure name={t("Data loss", "数据损失")} value={lossText(rpoOf(run))} />}
        {estimate !== undefined && <Figure name={t("Estimated RTO", "预计 RTO")} value={duration(estimate)} />}
        {run.status?.progress && (
          <Figure name={t("Applications done", "已完成应用")} value={`${run.status.progress.completed} / ${run.status.progress.applications}`} />
        )}
      </div>
      <MaintenanceFindings run={run} />
      {run.spec.regionLoss && <SignedStatement of={run.spec.regionLoss} />}
      {run.spec.slots && <Slots run={run} />}
      {run.status?.applications && <Parts run={run} />}
      <Card title={t("Steps", "步骤")}>
        <Timeline run={run} />
      </Card>
      <Card title={t("Related objects", "关联")}>
        <Facts
          of={[
            [t("Run", "任务名称"), name],
            ...justification(run),
            [t("Application", "应用"), applicationOf(run) && <Link page="applications" name={applicationOf(run)} />],
            ["KeySpace", keySpaceOf(run) && <Link page="cells" name={keySpaceOf(run)} />],
            [t("Region", "区域"), run.spec.from.region && <a href="#/regions">{run.spec.from.region}</a>],
            [t("Plan", "预案"), run.spec.plan && <Link page="plans" name={run.spec.plan} />],
            [t("Moved back by", "回切任务"), run.status?.returnRun && <Link page="runs" name={run.status.returnRun} />],
            [t("Reverses", "撤销的任务"), run.spec.returnOf && <Link page="runs" name={run.spec.returnOf} />],
            [t("Part of", "上级任务"), run.spec.parent && <Link page="runs" name={run.spec.parent} />],
          ]}
        />
      </Card>
    </Page>
  );
}

function Slots({ run }: { run: RecoveryRun }) {
  const keySpace = isOpen(run) && keySpaces.items?.get(keySpaceOf(run));
  return (
    <>
      <SlotMoves run={run} />
      {keySpace && (
        <Card title={t("Slot map", "槽位分布")}>
          <SlotMap of={keySpace} />
        </Card>
      )}
    </>
  );
}

function Steering({ run, shown }: { run: RecoveryRun; shown: v1Run | undefined }) {
  const [word, setWord] = useState<string>();
  const [name, close] = [run.metadata.name, () => setWord(undefined)];
  const asked = (step: string) => shown?.questions.some((question) => question.step === step);
  const [steers, moves] = [run.spec.requester === person.value?.username || mayApprove(name), mayMove(run.spec.application)];
  const words = ((steers && shown?.ways) || [])
    .map((way) => way.step)
    .filter((step) => ["resume", "retry", "pause", "abort"].includes(step) && !asked(step));
  const row = run.status?.reason === "TargetLost" && isOpen(run) ? fleet.value.applications.find(({ key }) => key === applicationOf(run)) : undefined;
  return (
    <>
      {words.map((step) => (
        <button onClick={() => setWord(step)}>{stepName(step)}</button>
      ))}
      {shown?.ways.some((way) => way.step === "end") && isOperator() && (
        <button class="primary" onClick={() => setWord("end")}>
          {endLabel(run)}
        </button>
      )}
      {row && moves && <button onClick={() => setWord("instead")}>{t("Choose another target", "改用其他目标")}</button>}
      {run.status?.phase === "Aborted" && moves && !run.spec.regionLoss && (
        <button onClick={() => setWord("again")}>{t("Run again", "重新发起")}</button>
      )}
      {!isOpen(run) && (
        <a class="button primary" href={to(["runs", name, "report"])}>
          {t("Report", "查看报告")}
        </a>
      )}
      {word === "instead" && row && <OrderDialog action="Failover" row={row} insteadOf={name} close={close} />}
      {word === "again" && (
        <Ordering title={runTitle(run)} order={{ repeat: `runs/${name}` }} close={close}>
          <p>
            {run.spec.slots
              ? t("The moves that remain are requested in your name.", "将以您的名义请求剩余的迁移。")
              : t(`The same request is submitted again in your name: ${wayOf(run)}`, `将以您的名义重新提交同一请求：${wayOf(run)}`)}
          </p>
        </Ordering>
      )}
      {word === "end" && <EndDialog run={run} close={close} />}
      {word && !["instead", "again", "end"].includes(word) && <SteerDialog run={run} step={word} close={close} />}
    </>
  );
}

/** The applications of a plan's run. */
function Parts({ run: { status } }: { run: RecoveryRun }) {
  const waves = (status?.waves ?? []).map(({ name, parallelism }, i) => {
    const nodes = (status?.applications ?? [])
      .filter((part) => (part.wave ?? 0) === i)
      .map((part) => ({
        key: `${part.namespace}/${part.name}`,
        after: part.after ?? [],
        address: part.run ? to(["runs", part.run]) : to(["applications", part.namespace, part.name]),
        ...outcome(part.state),
      }));
    return { name, parallelism, columns: columnsOf(nodes) };
  });
  return (
    <Card title={t("Waves", "批次")}>
      <Waves waves={waves} />
    </Card>
  );
}
