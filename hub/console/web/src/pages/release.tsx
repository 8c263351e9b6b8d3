import type { Placement } from "api-types";
import { some, t } from "../language";
import { candidateText, phaseHealth } from "../model/releases";
import { Card, Facts, Link, Table } from "../parts/layout";
import { Notice, Said, State } from "../parts/state";

/** Shows the stages and revisions of a staged Placement. It reads only the status, never a revision's content. */
export function Release({ placement }: { placement: Placement }) {
  const release = placement.status?.release;
  if (!release) return null;
  const clustersWith = (revision: number) =>
    (release.clusters ?? []).filter((c) => c.revision === revision || c.candidate?.revision === revision).map((c) => c.cluster);
  const { order, minRevision } = release;
  return (
    <>
      <Card title={t(`Release of revision ${release.targetRevision}`, `修订版本 ${release.targetRevision} 的发布`)}>
        <State of={phaseHealth(release.phase)} />
        <Said text={release.message} />
        {release.pendingRollbacks?.map(({ cluster, message, overdue }) => (
          <Notice tone={overdue ? "bad" : "warn"}>
            {t(`The rollback is not complete in cluster ${cluster}.`, `集群 ${cluster} 的回滚尚未完成。`)} <Said text={message} />
          </Notice>
        ))}
        {release.restoredSecrets && (
          <Notice tone="warn">
            {t(
              `The rollback restored earlier values of these Secrets: ${some(release.restoredSecrets, 10)}`,
              `回滚恢复了以下 Secret 的旧值：${some(release.restoredSecrets, 10)}`,
            )}
          </Notice>
        )}
        {(order || minRevision) && (
          <Facts
            of={[
              [t("Release order", "发布单"), order && <Link page="releases" name={`${order.namespace}/${order.name}`} />],
              [t("Oldest compatible revision", "兼容的最旧修订版本"), minRevision],
            ]}
          />
        )}
        {(order || release.phase === "Halted") && (
          <Table
            rows={release.clusters ?? []}
            columns={[
              [t("Cluster", "集群"), (row) => row.cluster],
              [t("Revision", "修订版本"), (row) => [row.revision, <div class="quiet">{candidateText(row)}</div>]],
            ]}
          />
        )}
        {release.stages && (
          <Table
            rows={release.stages}
            columns={[
              [t("Stage", "阶段"), (stage) => stage.name],
              [t("Clusters", "集群"), (stage) => some(stage.clusters ?? [], 5)],
              [t("State", "状态"), (stage) => <State of={phaseHealth(stage.phase)} />],
            ]}
          />
        )}
      </Card>
      <Card title={t("Revisions", "修订版本")}>
        <Table
          rows={(release.revisions ?? []).toReversed()}
          columns={[
            [t("Revision", "修订版本"), (revision) => revision.number],
            [
              t("State", "状态"),
              ({ phase, rejectedBy }) => [
                <State of={phaseHealth(phase)} />,
                <Said text={rejectedBy && t(`Rejected by ${rejectedBy}`, `已被 ${rejectedBy} 驳回`)} />,
              ],
            ],
            [t("Clusters", "集群"), (revision) => some(clustersWith(revision.number), 5)],
            [t("Changes", "变更"), (revision) => [<Said text={revision.changes} />, <Said text={revision.warning} />]],
          ]}
        />
      </Card>
    </>
  );
}
