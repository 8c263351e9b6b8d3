import type { Placement } from "api-types";
import { some, t } from "../language";
import type { Health } from "../model/health";
import { Card, Table } from "./layout";
import { Said, State } from "./state";

function trustOf({ trust, blocked }: { trust?: string; blocked?: boolean }): Health {
  if (blocked) return { tone: "bad", label: t("Blocked", "已拦截") };
  if (!trust) return { tone: "unknown", label: t("Not required", "无需验证") };
  return trust === "Verified" ? { tone: "good", label: t("Verified", "已验证") } : { tone: "warn", label: t("Not verified", "未通过验证") };
}

function stateOf(state: string): Health {
  const states: Record<string, Health> = {
    Available: { tone: "good", label: t("Available", "可拉取") },
    Pulled: { tone: "good", label: t("Pulled ahead", "已预拉取") },
    Pulling: { tone: "busy", label: t("Pulling ahead", "预拉取中") },
    AtRisk: { tone: "bad", label: t("Registry would be lost", "镜像仓库可能随故障丢失") },
    Differs: { tone: "warn", label: t("Digest differs", "摘要不一致") },
    Missing: { tone: "bad", label: t("Missing", "缺失") },
    NotChecked: { tone: "unknown", label: t("Not checked", "未检查") },
  };
  return states[state] ?? { tone: "unknown", label: t("Unknown", "未知") };
}

/** Shows nothing unless an ImagePolicy applies to the Placement. */
export function Images({ placement }: { placement: Placement }) {
  const images = placement.status?.images ?? [];
  if (!images.length) return null;
  return (
    <Card title={t("Images", "镜像")}>
      <Table
        rows={images}
        pageSize={20}
        columns={[
          [t("Image", "镜像"), (row) => [row.image, <Said text={row.digest?.slice(0, 19)} />]],
          [t("Usage", "用途"), (row) => (row.usage === "Current" ? t("Current", "当前使用") : t("Stored revision", "已保存的修订版本"))],
          [t("Signature and scan", "签名与扫描"), (row) => [<State of={trustOf(row)} />, <Said text={row.message} />]],
          [
            t("Clusters", "集群"),
            (row) =>
              row.targets?.map(({ state, clusters, message }) => (
                <div>
                  <State of={stateOf(state)} /> {some(clusters, 5)}
                  <Said text={message} />
                </div>
              )),
          ],
        ]}
      />
    </Card>
  );
}
