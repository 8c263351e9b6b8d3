// The continuous archives of an application's databases.
import type { BackupPolicy } from "api-types";
import { backupPolicies } from "../hub/fleet";
import { duration, moment, t } from "../language";
import type { Health } from "../model/health";
import type { ApplicationRow } from "../model/survey";
import { Card, Facts, Table, type Column } from "../parts/layout";
import { Notice, Said, State } from "../parts/state";
import { useBackUpNow } from "./backups";

export type Archive = NonNullable<NonNullable<BackupPolicy["status"]>["archives"]>[number];

function archiveHealth({ reason }: Archive): Health {
  const states: Record<string, Health> = {
    Archiving: { tone: "good", label: t("Archiving", "归档中") },
    SidecarPending: { tone: "busy", label: t("Starting", "启动中") },
    NoBaseBackup: { tone: "busy", label: t("No base backup yet", "尚无基础备份") },
    ArchiveLagging: { tone: "bad", label: t("Lagging", "归档滞后") },
    ArchiveGap: { tone: "bad", label: t("Gap", "存在缺口") },
    LogBudgetExceeded: { tone: "bad", label: t("Budget exceeded", "超出日志预算") },
    BaseBackupFailed: { tone: "warn", label: t("Base backup failed", "基础备份失败") },
    BaseBackupTooOld: { tone: "warn", label: t("Base backup too old", "基础备份过旧") },
    StoreUnreadable: { tone: "bad", label: t("Store unreadable", "存储不可读") },
  };
  return states[reason] ?? { tone: "bad", label: t("Not archiving", "未在归档") };
}

export const archiveColumns = (): Column<Archive>[] => [
  [t("Dataset", "数据集"), (archive) => <span class="name">{archive.dataset}</span>],
  [t("Store", "存储"), (archive) => <span class="name">{archive.store}</span>],
  [t("State", "状态"), (archive) => [<State of={archiveHealth(archive)} />, <Said text={archive.message} />]],
  [
    t("Restorable", "可恢复区间"),
    ({ intervals = [] }) =>
      intervals.length === 0
        ? "–"
        : intervals.toReversed().map(({ from, to, gap }) => (
            <div>
              <time>{moment(from)}</time> – <time>{moment(to)}</time>
              <Said text={gap} />
            </div>
          )),
  ],
  [t("Newest base backup", "最新基础备份"), ({ lastBackup }) => (lastBackup ? <time>{moment(lastBackup.finishedAt)}</time> : "–")],
  [t("Object lock", "对象锁"), ({ lockedDays }) => (lockedDays ? t(`${lockedDays} d`, `${lockedDays} 天`) : "–")],
];

export function Archives({ policy }: { policy: BackupPolicy }) {
  const { button, problem } = useBackUpNow(policy);
  const { archives = [], conditions = [] } = policy.status ?? {};
  const { windowHours = 0, maxLagSeconds = 0 } = policy.spec.continuous ?? {};
  const unmet = new Set(conditions.filter(({ status }) => status !== "True").map(({ message }) => message));
  return (
    <Card title={t("Continuous archive", "持续归档")} aside={button}>
      {problem}
      {[...unmet]
        .filter((text) => !archives.some(({ message }) => message === text))
        .map((text) => (
          <Notice tone="warn">
            <Said text={text} />
          </Notice>
        ))}
      <Facts
        of={[
          [t("Window", "恢复窗口"), duration(windowHours * 3600)],
          [t("Allowed lag", "允许的滞后"), `≤ ${duration(maxLagSeconds)}`],
        ]}
      />
      <Table rows={archives} columns={archiveColumns()} keyOf={({ dataset, store }) => `${dataset}/${store}`} />
    </Card>
  );
}

/** Warns of a database without any backup. It shows nothing while the policies are unknown. */
export function NoBackup({ row }: { row: ApplicationRow }) {
  const hasDatabase = row.datasets.some(({ spec }) => ["postgresql", "mysql", "mariadb"].includes(spec.driver));
  const backedUp = backupPolicies.all.some(
    ({ metadata, spec, status }) => `${metadata.namespace}/${spec.application}` === row.key && status?.lastGood,
  );
  if (!hasDatabase || backedUp || !backupPolicies.items || backupPolicies.problem) return null;
  return (
    <Notice tone="warn">
      {t(
        "Tripod has no backup of this application's databases, so it cannot undo a dropped table. A BackupPolicy with spec.continuous archives them.",
        "Tripod 没有此应用数据库的备份，因此无法找回被删除的表。带 spec.continuous 的 BackupPolicy 可对其持续归档。",
      )}
    </Notice>
  );
}
