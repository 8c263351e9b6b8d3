// The charts of an application's replication lag and RTO.
import type { RecoveryRun } from "api-types";
import { t } from "../language";
import { holdsNoCopies } from "../model/health";
import { rtoOf, secondsOf } from "../model/measured";
import type { ApplicationRow } from "../model/survey";
import { Chart, type Series } from "../parts/chart";
import { Card } from "../parts/layout";

function lagSeries({ datasets }: ApplicationRow): Series[] {
  return datasets.flatMap(({ metadata, status }) =>
    (status?.members ?? []).flatMap(({ cluster, lagHistory }) => {
      if (!lagHistory) return [];
      const at = (i: number) => Date.parse(lagHistory.start) + i * lagHistory.intervalSeconds * 1000;
      const points = lagHistory.maxSeconds.map((seconds, i) => ({ at: at(i), seconds: seconds < 0 ? undefined : seconds }));
      const recent = points.filter((point) => point.at > Date.now() - 24 * 3_600_000); // a primary keeps its history as a replica
      return recent.length > 0 ? { name: datasets.length > 1 ? `${metadata.name}: ${cluster}` : cluster, points: recent, line: true } : [];
    }),
  );
}

export function History({ row, runs }: { row: ApplicationRow; runs: RecoveryRun[] }) {
  const { rtoSeconds, rpoSeconds } = row.app.spec.objectives ?? {};
  const pointsOf = (name: string, value: (run: RecoveryRun) => number | undefined): Series => ({
    name,
    line: false,
    points: runs.map((run) => ({ at: Date.parse(run.metadata.creationTimestamp), seconds: value(run) })),
  });
  const recoveries = [
    pointsOf(t("Measured in a move", "切换实测"), rtoOf),
    pointsOf(t("Estimated by a drill", "演练估算"), (run) => secondsOf(run.status?.measured?.estimatedRTOSeconds)),
  ];
  const [lag, rto] = [t("Replication lag in the last day", "最近一天的复制延迟"), t("RTO over time", "RTO 变化趋势")];
  return (
    <div class="halves">
      {!row.datasets.every(holdsNoCopies) && (
        <Card title={lag}>
          <Chart
            name={lag}
            series={lagSeries(row)}
            objective={rpoSeconds || undefined}
            empty={t("No lag has been reported yet.", "尚无延迟数据。")}
          />
        </Card>
      )}
      <Card title={rto}>
        <Chart
          name={rto}
          series={recoveries}
          objective={rtoSeconds}
          empty={t("No move or drill has been measured yet.", "尚无切换或演练的测量结果。")}
        />
      </Card>
    </div>
  );
}
