// The maintenance of a center or a cluster: how it is started and ended, and what it waits for. The evacuation of a region ends in the same way.
import type { Cluster, RecoveryRun } from "api-types";
import { useState } from "preact/hooks";
import { fleet, plans, runs } from "../hub/fleet";
import { isOperator } from "../hub/permissions";
import { some, t } from "../language";
import { isOpen, underMaintenance } from "../model/health";
import { drains, placeName, runTitle } from "../model/words";
import { Findings } from "../parts/findings";
import { Choice, Dialog } from "../parts/form";
import { Facts } from "../parts/layout";
import { to } from "../route";
import { Comment, useWord } from "./answer";
import { Ordering } from "./order";

/** Starts the maintenance of a cluster or of its center, or leads to the one that is under way. */
export function MaintenanceButton({ cluster }: { cluster: Cluster }) {
  const [starting, setStarting] = useState(false);
  const run = runs.all.find((one) => drains(one) && isOpen(one));
  return (
    <>
      {run && underMaintenance(cluster) ? (
        <a class="button" href={to(["runs", run.metadata.name])}>
          {run.spec.action === "Evacuate" ? runTitle(run) : t("Show the maintenance", "查看维护")}
        </a>
      ) : (
        isOperator() && <button onClick={() => setStarting(true)}>{t("Start maintenance", "开始维护")}</button>
      )}
      {starting && <StartDialog cluster={cluster} close={() => setStarting(false)} />}
    </>
  );
}

function StartDialog({ cluster: { metadata, spec }, close }: { cluster: Cluster; close: () => void }) {
  const [scope, setScope] = useState("center");
  const [plan, setPlan] = useState("");
  const wholeCenter = scope === "center";
  const name = wholeCenter ? spec.center : metadata.name;
  const inside = (cluster: string) => (wholeCenter ? fleet.value.clusters.get(cluster)?.cluster.spec.center : cluster) === name;
  const moved = fleet.value.applications.filter(({ app }) => app.status?.active?.some(inside)).map((row) => row.key);
  const order = { ...(wholeCenter ? { fromCenter: name } : { fromCluster: name }), plan: plan && `plans/${plan}` };
  const scopes: [string, string][] = [
    ["center", t(`the whole center ${spec.center}`, `整个数据中心 ${spec.center}`)],
    ["cluster", t(`only the cluster ${metadata.name}`, `仅集群 ${metadata.name}`)],
  ];
  const names = plans.all.map(({ metadata: { name } }): [string, string] => [name, name]);
  return (
    <Ordering title={t(`Maintenance of ${name}`, `维护 ${name}`)} action="Maintenance" order={order} close={close}>
      <Choice name={t("Scope", "范围")} value={scope} choose={setScope} options={scopes} />
      {names.length > 0 && <Choice name={t("Plan", "预案")} value={plan} choose={setPlan} options={[["", t("none", "不使用")], ...names]} />}
      <h3>{t("What it would do", "执行内容")}</h3>
      <ol class="steps">
        <li>{t("The primaries are switched over, and other replicas become the synchronous standbys.", "切走主库，并由其他副本接替同步备库。")}</li>
        <li>{t("Names and divided workloads move to other clusters.", "将域名和按份额分配的工作负载迁到其他集群。")}</li>
        {wholeCenter && <li>{t("The hub's leadership moves to another center.", "将 Hub 主节点迁到其他数据中心。")}</li>}
        <li>{t(`The run shows when ${name} may be switched off.`, `任务会提示何时可以关闭 ${name}。`)}</li>
      </ol>
      <Facts
        of={[
          [t("Applications that move", "需切换的应用"), moved.length > 0 ? `${moved.length}: ${some(moved, 5)}` : t("none", "无")],
          [t("Data loss", "数据损失"), t("None", "零丢失")],
        ]}
      />
    </Ordering>
  );
}

export const endLabel = ({ spec }: RecoveryRun): string =>
  spec.action === "Evacuate" ? t("Bring the region back", "恢复该区域") : t("End the maintenance", "结束维护");

export function EndDialog({ run, close }: { run: RecoveryRun; close: () => void }) {
  const [say, name] = [useWord(run), placeName(run.spec.from)];
  const evacuation = run.spec.action === "Evacuate";
  return (
    <Dialog
      title={evacuation ? t(`Bring region ${name} back`, `恢复区域 ${name}`) : t(`End the maintenance of ${name}`, `结束 ${name} 的维护`)}
      confirm={endLabel(run)}
      act={({ comment }) => say("approve", { step: "end", comment })}
      close={close}
    >
      <p>
        {t(
          `When ${name} is connected, its workloads, names and standbys return, and its primaries are switched back.`,
          `${name} 恢复连接后，其工作负载、域名和备库将恢复，主库将切回。`,
        )}
      </p>
      {evacuation && <p>{t("The region's hub members rejoin, and vote again.", "该区域的 Hub 成员将重新加入并恢复投票权。")}</p>}
      {run.spec.regionLoss && (
        <p>
          {t(
            "A database with writes that the current primary lacks is saved on its volume, and then re-cloned.",
            "如果数据库含有当前主库缺少的写入，其数据将先保存在存储卷上，再重新复制。",
          )}
        </p>
      )}
      <Comment />
    </Dialog>
  );
}

export function MaintenanceFindings({ run }: { run: RecoveryRun }) {
  const { blockers, warnings } = run.status?.maintenance ?? {};
  return (
    <>
      <Findings title={t("What the run waits for", "任务正在等待")} of={blockers} />
      <Findings title={t("Affected while the power is off", "断电期间受影响的对象")} of={warnings} />
    </>
  );
}
