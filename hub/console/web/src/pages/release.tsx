import type { Placement } from "api-types";
import { some, t } from "../language";
import type { Health } from "../model/health";
import { Card, Table } from "../parts/layout";
import { Said, State } from "../parts/state";

function phaseHealth(phase: string): Health {
  const known: Record<string, Health> = {
    Pending: { tone: "unknown", label: t("Pending", "等待中") },
    Progressing: { tone: "busy", label: t("In progress", "进行中") },
    Paused: { tone: "warn", label: t("Paused", "已暂停") },
    Succeeded: { tone: "good", label: t("Succeeded", "成功") },
    Failed: { tone: "bad", label: t("Failed", "失败") },
    Aborted: { tone: "warn", label: t("Aborted", "已中止") },
    Skipped: { tone: "warn", label: t("Skipped", "已跳过") },
  };
  return known[phase] ?? { tone: "unknown", label: phase };
}

/** Shows the stages and revisions of a staged Placement. It reads only the status, never a revision's content. */
export function Release({ placement }: { placement: Placement }) {
  const release = placement.status?.release;
  if (!release) return null;
  const clustersWith = (revision: number) => (release.clusters ?? []).filter((c) => c.revision === revision).map((c) => c.cluster);
  return (
    <>
      <Card title={t(`Release of revision ${release.targetRevision}`, `修订版本 ${release.targetRevision} 的发布`)}>
        <State of={phaseHealth(release.phase)} />
        <Said text={release.message} />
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
            [t("State", "状态"), (revision) => <State of={phaseHealth(revision.phase)} />],
            [t("Clusters", "集群"), (revision) => some(clustersWith(revision.number), 5)],
            [t("Changes", "变更"), (revision) => [<Said text={revision.changes} />, <Said text={revision.warning} />]],
          ]}
        />
      </Card>
    </>
  );
}
