// The pods of an application's namespace that are not ready, with links to their logs. They come from the view.
import { second } from "../hub/fleet";
import { useRead } from "../hub/hooks";
import { t } from "../language";
import type { Hit } from "../pages/objects";
import { queryOf, to, type Query } from "../route";
import { Card, Table } from "./layout";
import { State } from "./state";

const askEvery = 5000;
const mostPods = 50;

/** It shows nothing while all pods are ready, or if the user may not list them. */
export function FailingPods({ namespace }: { namespace: string | undefined }) {
  const usePods = (filter: Query) =>
    useRead<{ items?: Hit[] }>(
      `/fleet/search${queryOf({ ...filter, kind: "Pod", namespace, limit: String(mostPods) })}`,
      Math.floor(second.value / askEvery),
    ).value?.items ?? [];
  // An unscheduled pod has no condition Ready.
  const pods = [
    ...usePods({ condition: "Ready=False", fieldSelector: "status.phase!=Succeeded,status.phase!=Pending" }),
    ...usePods({ fieldSelector: "status.phase=Pending" }),
  ];
  if (pods.length === 0) return null;
  const page = ({ cluster, name, apiVersion, kind, resource }: Hit, tab?: string) =>
    to(["objects", cluster, name], { apiVersion, kind, resource, namespace, tab });
  return (
    <Card title={t(`Pods that are not ready in namespace ${namespace}`, `命名空间 ${namespace} 中未就绪的 Pod`)}>
      <Table
        rows={pods}
        pageSize={5}
        columns={[
          ["Pod", (pod) => <a href={page(pod)}>{pod.name}</a>],
          [t("Cluster", "集群"), (pod) => pod.cluster],
          [t("Owner", "属主"), (pod) => pod.owners?.[0] ?? "–"],
          [t("Status", "状态"), (pod) => <State of={{ tone: "warn", label: pod.status ?? "" }} />],
          [t("Logs", "日志"), (pod) => <a href={page(pod, "logs")}>{t("Read the log", "查看日志")}</a>],
          [t("Events", "事件"), (pod) => <a href={page(pod, "events")}>{t("Show Events", "查看事件")}</a>],
        ]}
      />
    </Card>
  );
}
