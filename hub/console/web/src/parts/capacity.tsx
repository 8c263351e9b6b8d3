import type { Cluster } from "api-types";
import { t } from "../language";
import type { Health } from "../model/health";
import { Card, Table } from "./layout";
import { Said, State } from "./state";

function verdictState(verdict: string): Health {
  if (verdict === "Fits") return { tone: "good", label: t("Fits", "容量充足") };
  if (verdict === "DoesNotFit") return { tone: "bad", label: t("Does not fit", "容量不足") };
  if (verdict === "Unproven") return { tone: "warn", label: t("Unproven", "未能证明") };
  return { tone: "unknown", label: t("Unknown", "未知") };
}

type Freed = { pods: number; requests: { cpu?: unknown; memory?: unknown } };

function freedText({ pods, requests: { cpu = 0, memory = 0 } }: Freed): string {
  return t(`Pods: ${pods}, CPU: ${cpu}, memory: ${memory}`, `Pod：${pods}，CPU：${cpu}，内存：${memory}`);
}

/** Shows whether the pods that each outage would bring fit on a cluster's nodes. */
export function Capacity({ of }: { of: Cluster }) {
  const losses = of.status?.capacity?.losses;
  if (!losses) return null;
  return (
    <Card title={t("Capacity after an outage", "故障后的容量")}>
      <Table
        rows={losses}
        pageSize={10}
        columns={[
          [t("Outage", "故障范围"), (row) => row.loss],
          [t("Result", "结果"), (row) => <State of={verdictState(row.verdict)} />],
          [t("Additional pods", "新增 Pod"), (row) => (row.verdict === "Unknown" ? "–" : row.pods)],
          [t("Freed by reduced Placements", "缩减的 Placement 释放的容量"), ({ freed }) => (freed ? freedText(freed) : "–")],
          [t("Message", "Hub 说明"), (row) => <Said text={row.message} />],
        ]}
      />
    </Card>
  );
}
