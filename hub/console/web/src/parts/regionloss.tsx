// The statement that a region is lost, as the Regions page, a run and its report show it.
import type { ComponentChildren } from "preact";
import { moment, some, t, zone } from "../language";
import { datasetLoss, greatestLossFirst, type RegionDataset, type RegionLoss } from "../model/regions";
import { Card, Facts, Link, Table, type Column } from "./layout";
import { Said, State } from "./state";

/** Operators compare these times with those of tripodctl, which prints UTC. */
export const zonedTime = (at: string): string => `${moment(at)} ${zone(at)}`;

export const statementFacts = (loss: RegionLoss): [name: string, value: ComponentChildren][] => [
  [t("Declared by", "声明人"), loss.declaredBy],
  [t("Reason", "原因"), loss.reason],
  [t("Had stopped by", "停止时间不晚于"), zonedTime(loss.stoppedAt)],
  [t("Clusters without power", "已断电的集群"), some(loss.stoppedClusters ?? [], 20)],
  [t("Excluded hub members", "被排除的 Hub 成员"), loss.excludedMembers?.map(({ name }) => name).join(", ")],
  [t("Ignored addresses", "忽略的地址"), some(loss.ignoredAddresses ?? [], 20)],
  [t("Plan", "预案"), loss.plan],
];

export function LossTable({ of, pageSize = 20 }: { of: RegionDataset[]; pageSize?: number }) {
  const columns: Column<RegionDataset>[] = [
    [t("Application", "应用"), (d) => (d.application ? <Link page="applications" name={`${d.namespace}/${d.application}`} /> : "–")],
    [t("Dataset", "数据集"), (d) => `${d.namespace}/${d.name}`],
    [t("Primary before the loss", "故障前的主库"), (d) => d.primary || "–"],
    [t("Continues in", "接管集群"), (d) => d.target || "–"],
    [t("May lose", "可能丢失"), (d) => [<State of={datasetLoss(d)} />, <Said text={datasetLoss(d).message} />]],
  ];
  const empty = t("No dataset has a replica in the region.", "没有数据集在该区域有副本。");
  return <Table rows={[...of].sort(greatestLossFirst)} columns={columns} pageSize={pageSize} empty={empty} />;
}

export function SignedStatement({ of: loss, pageSize }: { of: RegionLoss; pageSize?: number }) {
  const datasets = (loss.datasets ?? []).map((d) => ({ application: "", target: "", problem: "", ...d, lossSeconds: d.seconds?.toString() }));
  return (
    <Card title={t("Signed statement", "已签署的声明")}>
      <Facts of={statementFacts(loss)} />
      <LossTable of={datasets} pageSize={pageSize} />
    </Card>
  );
}
