// The backups of an application, and the order to restore one.
import type { BackupPolicy } from "api-types";
import { useState } from "preact/hooks";
import { second } from "../hub/fleet";
import { useAction } from "../hub/hooks";
import { mayEdit, mayMove } from "../hub/permissions";
import { request, tripod } from "../hub/request";
import { duration, moment, t } from "../language";
import { condition, movesByRestore, type Health } from "../model/health";
import type { ApplicationRow } from "../model/survey";
import { Choice } from "../parts/form";
import { Card, Facts, Table, type Column } from "../parts/layout";
import { Notice, Problem, Said, State } from "../parts/state";
import { Ordering } from "./order";

export type Backup = NonNullable<NonNullable<BackupPolicy["status"]>["backups"]>[number] & { unreadyTargets: string[] };

/** Returns a policy's backups, each with the clusters that do not meet its requirements. */
export function backupsOf(status: BackupPolicy["status"]): Backup[] {
  const unmet = (status?.requirements ?? []).flatMap((requirement) =>
    Object.entries(requirement.targets ?? {}).flatMap(([target, problem]) => (problem ? [{ ...requirement, target }] : [])),
  );
  return (status?.backups ?? []).map((backup) => {
    const own = unmet.filter(({ takenIn, from, until }) => takenIn === backup.cluster && from <= backup.startedAt && backup.startedAt <= until);
    return { ...backup, unreadyTargets: [...new Set(own.map(({ target }) => target))].sort() };
  });
}

function backupHealth({ phase, unreadyTargets }: Backup): Health {
  if (phase === "Good" && unreadyTargets.length > 0) {
    const clusters = unreadyTargets.join(", ");
    return { tone: "warn", label: t(`Not fully restorable in ${clusters}`, `无法在 ${clusters} 完整恢复`) };
  }
  const states: Record<string, Health> = {
    Taking: { tone: "busy", label: t("Being taken", "备份中") },
    Taken: { tone: "busy", label: t("Awaiting check", "等待校验") },
    Checking: { tone: "busy", label: t("Being checked", "校验中") },
    Good: { tone: "good", label: t("Restored and checked", "已恢复验证") },
    Failed: { tone: "bad", label: t("Failed", "失败") },
  };
  return states[phase] ?? { tone: "unknown", label: phase };
}

export const backupColumns = (): Column<Backup>[] => [
  [t("Backup", "备份"), (backup) => backup.name],
  [t("State", "状态"), (backup) => [<State of={backupHealth(backup)} />, backup.message && <Said text={backup.message} />]],
  [t("Taken", "备份时间"), (backup) => <time>{moment(backup.startedAt)}</time>],
  [t("Store", "存储"), (backup) => <span class="name">{backup.store}</span>],
  [t("Kept until", "保留至"), (backup) => <time>{moment(backup.expiresAt)}</time>],
];

/** Returns the button that requests a backup, and the error of that request. */
export function useBackUpNow(policy: BackupPolicy) {
  const asking = useAction();
  const backUp = () =>
    request(`${tripod}/namespaces/${policy.metadata.namespace}/backuppolicies/${policy.metadata.name}`, {
      method: "PATCH",
      body: { metadata: { annotations: { "tripod.dev/backup-request": new Date().toISOString() } } },
    });
  return {
    button: mayEdit("backuppolicies", policy.metadata) && <button onClick={() => asking.run(backUp)}>{t("Back up now", "立即备份")}</button>,
    problem: <Problem error={asking.error} />,
  };
}

export function Backups({ policy, row }: { policy: BackupPolicy; row: ApplicationRow }) {
  const [restoring, setRestoring] = useState<Backup>();
  const { button, problem } = useBackUpNow(policy);
  const { lastGood, stores = [], hookWarning } = policy.status ?? {};
  const restorable = row.datasets.some(movesByRestore) && mayMove(row.app.metadata);
  const age: Health = {
    tone: condition(policy, "Fresh")?.status === "True" ? "good" : "warn",
    label: lastGood ? duration(Math.max(0, Math.round((second.value - Date.parse(lastGood)) / 1000))) : t("There is none", "暂无"),
  };
  const unmet = [condition(policy, "Restorable"), condition(policy, "Stored")].filter((one) => one?.status === "False");
  const warnings = [...unmet.map((one) => one?.message), hookWarning].filter(Boolean);
  const columns = backupColumns();
  if (restorable) {
    columns.push([
      t("Action", "操作"),
      (backup) => backup.phase === "Good" && <button onClick={() => setRestoring(backup)}>{t("Restore", "恢复")}</button>,
    ]);
  }
  return (
    <Card title={t("Backups", "备份")} aside={button}>
      {problem}
      {warnings.map((text) => (
        <Notice tone="warn">
          <Said text={text} />
        </Notice>
      ))}
      <Facts
        of={[
          [t("Age of the newest verified backup in another center", "异地最新可用备份距今"), <State of={age} />],
          [t("Objective", "目标"), `≤ ${duration(policy.spec.maxAgeSeconds ?? 0)}`],
          [
            t("Stores", "存储"),
            stores.map(({ name, center = "–", message }) => (
              <div>
                {`${name} (${center})`}
                <Said text={message} />
              </div>
            )),
          ],
        ]}
      />
      <Table rows={backupsOf(policy.status).toReversed()} columns={columns} keyOf={(backup) => backup.name} pageSize={6} />
      {restoring && <RestoreDialog row={row} backup={restoring} close={() => setRestoring(undefined)} />}
    </Card>
  );
}

function RestoreDialog({ row, backup, close }: { row: ApplicationRow; backup: Backup; close: () => void }) {
  const clusters = row.datasets[0]?.spec.members.map((member) => member.cluster) ?? [];
  const [target, setTarget] = useState(row.datasets[0]?.status?.primary ?? clusters[0] ?? "");
  const order = { application: `namespaces/${row.key.replace("/", "/applications/")}`, backup: backup.name, to: target };
  const at = moment(backup.startedAt);
  return (
    <Ordering title={t(`Restore of ${row.key}`, `${row.key} 备份恢复`)} action="Restore" order={order} app={row.app} close={close}>
      <Choice name={t("Target", "目标集群")} value={target} choose={setTarget} options={clusters.map((one) => [one, one])} />
      <p>
        {t(`The application is stopped, and comes back in ${target} as it was at ${at}.`, `应用将先停止，再在 ${target} 恢复到 ${at} 时的状态。`)}
      </p>
      <Notice tone="warn">
        {t("All later writes are lost. The run waits until another user approves that loss.", "此后的写入将丢失。任务将等待另一人确认接受。")}
      </Notice>
    </Ordering>
  );
}
