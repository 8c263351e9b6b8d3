// Whether the fleet could lose each region, and how far the recovery from a loss has come.
import type { Cluster, RecoveryRun } from "api-types";
import { duration, t } from "../language";
import { condition, evacuationHealth, evacuationReason, type Health } from "./health";
import { byName, groupBy } from "./survey";

export type RegionLoss = NonNullable<RecoveryRun["spec"]["regionLoss"]>;

// These types follow proto/hub/v1/regions.proto, which has no OpenAPI schema. JSON encodes an int64 as a string.
export type RegionFinding = { object: string; message: string; command?: string };
export type RegionComponent = { kind: string; name: string; region: string; reachable: boolean; lastContactTime?: string };
export type RegionDataset = {
  namespace: string;
  name: string;
  application: string;
  primary: string;
  target: string;
  lossSeconds?: string;
  problem: string;
};
export type RegionDeclaration = { id: string; statement: string; signers: string[]; expireTime: string; error: string };
export type RegionStatus = {
  member: string;
  stale: boolean;
  currentTime?: string;
  operators: string[];
  components: RegionComponent[];
  region: string;
  stopTime?: string;
  datasets: RegionDataset[];
  blockers: RegionFinding[];
  declaration?: RegionDeclaration;
  run?: { name: string; phase: string; message: string; waitsForPerson: boolean; warnings: RegionFinding[] };
  nextCommand: string;
};

/** As statement.Required in hub/api/statement. */
export const requiredSignatures = 2;

export type RegionReadiness = Health & { region: string; clusters: string[]; risks: (RegionFinding & { check: string })[] };

/** The hub updates a region's clusters one at a time, so one False condition outweighs the others. */
export function regionReadiness(clusters: Cluster[]): RegionReadiness[] {
  const regions = [...groupBy(clusters, ({ spec }) => spec.region)].sort(([a], [b]) => byName(a, b));
  return regions.map(([region, own]) => {
    const withStatus = (status: string) => own.find((cluster) => condition(cluster, "SurvivesRegionLoss")?.status === status);
    const row = { region, clusters: own.map(({ metadata }) => metadata.name).sort(byName), risks: [] };
    const atRisk = withStatus("False");
    if (own.some(evacuationReason)) return { ...row, tone: "held", label: t("Out of service", "已停止服务") };
    if (atRisk) return { ...row, tone: "warn", label: t("Not ready for its loss", "尚不能承受其故障"), risks: atRisk.status?.regionRisks ?? [] };
    if (withStatus("True")) return { ...row, tone: "good", label: t("Ready for its loss", "可以承受其故障") };
    return { ...row, tone: "unknown", label: t("Not assessed", "尚未评估") };
  });
}

/** The state of status.region. */
export function outageHealth({ run, declaration, blockers }: RegionStatus): Health {
  if (run?.waitsForPerson) return { tone: "ask", label: t("Waiting for an operator", "等待人工处理"), message: run.message };
  if (run) return { ...evacuationHealth(run.phase, declaration !== undefined, blockers.length === 0), message: run.message };
  if (!declaration) return { tone: "bad", label: t("Not responding", "无应答") };
  if (declaration.error) return { tone: "bad", label: t("The hub's recovery has failed", "Hub 恢复失败"), message: declaration.error };
  return declaration.signers.length < requiredSignatures
    ? { tone: "ask", label: t("Waiting for a second signature", "等待第二人签名") }
    : { tone: "busy", label: t("Starting the recovery", "正在启动恢复") };
}

export function datasetLoss({ target, lossSeconds, problem }: RegionDataset): Health {
  if (!target) return { tone: "bad", label: t("Cannot be recovered", "无法恢复"), message: problem };
  if (lossSeconds === undefined) return { tone: "bad", label: t("An unknown amount of writes", "数量未知的写入") };
  const seconds = Number(lossSeconds);
  return seconds > 0
    ? { tone: "warn", label: t(`The last ${duration(seconds)} of writes`, `最后 ${duration(seconds)}的写入`) }
    : { tone: "good", label: t("Nothing", "零丢失") };
}

const lossRank = ({ target, lossSeconds }: RegionDataset) => (target ? Number(lossSeconds ?? Number.MAX_SAFE_INTEGER) : Number.MAX_VALUE);
export const greatestLossFirst = (a: RegionDataset, b: RegionDataset): number => lossRank(b) - lossRank(a);

/** Decodes the base64 of the statement's JSON. */
export const statementOf = ({ statement }: RegionDeclaration): RegionLoss =>
  JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(statement), (char) => char.charCodeAt(0)))) as RegionLoss;
