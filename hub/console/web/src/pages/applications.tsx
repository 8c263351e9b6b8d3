import { applications, fleet } from "../hub/fleet";
import { duration, moment, t } from "../language";
import { copiesOf, holdsNoCopies, readiness } from "../model/health";
import type { ApplicationRow } from "../model/survey";
import { FilteredTable, Link, Page, type Column } from "../parts/layout";
import { State } from "../parts/state";

function worstLag({ datasets }: ApplicationRow): string {
  const standbys = datasets
    .filter((dataset) => !holdsNoCopies(dataset))
    .flatMap(copiesOf)
    .filter((copy) => !copy.primary);
  const lags = standbys.map((copy) => (copy.tone === "unknown" ? NaN : copy.inSync ? 0 : (copy.lagSeconds ?? NaN)));
  return lags.length === 0 ? "–" : lags.some(isNaN) ? t("not known", "未知") : duration(Math.max(...lags));
}

export const applicationColumns = (): Column<ApplicationRow>[] => [
  [t("Application", "应用"), (row) => <Link page="applications" name={row.key} />],
  [t("State", "状态"), (row) => <State of={row} />],
  [t("Active in", "运行于"), (row) => row.app.status?.active?.join(", ") ?? "–"],
  [t("Maximum lag", "最大延迟"), worstLag],
  [t("Recovery readiness", "故障就绪度"), (row) => <State of={readiness(row.app)} />],
  [t("Last drill", "最近演练"), (row) => <time>{moment(row.app.status?.lastDrill?.finishedAt)}</time>],
];

export function Applications() {
  const words = ({ key, label, app }: ApplicationRow) => `${key} ${label} ${app.status?.active?.join(" ") ?? ""}`;
  const empty = t("No application is declared yet.", "尚未声明任何应用。");
  return (
    <Page title={t("Applications", "应用")}>
      <FilteredTable
        from={applications}
        rows={fleet.value.applications}
        columns={applicationColumns()}
        keyOf={(row) => row.key}
        words={words}
        empty={empty}
      />
    </Page>
  );
}
