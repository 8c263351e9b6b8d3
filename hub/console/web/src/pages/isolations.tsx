// The isolated pods and nodes, with the dialogs that isolate and release them.
import type { Isolation } from "api-types";
import { useState } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { isolations } from "../hub/fleet";
import { mayEdit } from "../hub/permissions";
import { request, tripod } from "../hub/request";
import { moment, t } from "../language";
import type { Health } from "../model/health";
import { Choice, Dialog, Field } from "../parts/form";
import { FilteredTable, Page } from "../parts/layout";
import { Said, State } from "../parts/state";

const pathOf = (namespace = "") => `${tripod}/namespaces/${encodeURIComponent(namespace)}/isolations`;

function healthOf({ status }: Isolation): Health {
  const phases: Record<string, Health> = {
    Isolated: { tone: "held", label: t("Isolated", "已摘除") },
    Withheld: { tone: "bad", label: t("Faulty, not isolated", "故障，未摘除") },
    Refused: { tone: "warn", label: t("Refused", "已拒绝") },
    Ended: { tone: "good", label: t("Ended", "已结束") },
  };
  return phases[status?.phase ?? ""] ?? { tone: "busy", label: t("Waiting for the agent", "等待代理") };
}

export function Isolations() {
  const [isolating, setIsolating] = useState(false);
  const [releasing, setReleasing] = useState<Isolation>();
  const ended = (o: Isolation) => Number(Boolean(o.status?.endedAt));
  const created = (o: Isolation) => Date.parse(o.metadata.creationTimestamp);
  const releasable = (o: Isolation) => o.status?.phase === "Isolated" && o.spec.state !== "Released" && mayEdit("isolations", o.metadata);
  return (
    <Page title={t("Isolations", "摘除")} actions={<button onClick={() => setIsolating(true)}>{t("Isolate", "摘除")}</button>}>
      <FilteredTable
        from={isolations}
        rows={isolations.all.sort((a, b) => ended(a) - ended(b) || created(b) - created(a))}
        keyOf={keyOf}
        words={(o) => [keyOf(o), o.spec.cluster, o.spec.name, o.spec.cause, healthOf(o).label].join(" ")}
        empty={t("No pod or node has been isolated.", "尚未摘除任何 Pod 或节点。")}
        columns={[
          [t("Pod or node", "Pod 或节点"), ({ metadata, spec }) => (spec.kind === "Pod" ? `${metadata.namespace}/${spec.name}` : spec.name)],
          [t("Cluster", "集群"), (o) => o.spec.cluster],
          [t("State", "状态"), (o) => <State of={healthOf(o)} />],
          [t("Cause", "原因"), (o) => o.spec.cause],
          [t("Details", "详情"), (o) => <Said text={o.status?.message} />],
          [t("Evidence", "现场证据"), (o) => o.status?.evidence ?? "–"],
          [t("Created", "创建时间"), (o) => <time>{moment(o.metadata.creationTimestamp)}</time>],
          [t("Actions", "操作"), (o) => releasable(o) && <button onClick={() => setReleasing(o)}>{t("Release", "解除")}</button>],
        ]}
      />
      {isolating && <IsolateDialog close={() => setIsolating(false)} />}
      {releasing && <ReleaseDialog isolation={releasing} close={() => setReleasing(undefined)} />}
    </Page>
  );
}

function IsolateDialog({ close }: { close: () => void }) {
  const [kind, setKind] = useState("Pod");
  const kinds = Object.entries({ Pod: "Pod", Node: t("Node", "节点") });
  const isolate = ({ namespace = "tripod-system", ...spec }: Record<string, string>) => {
    const metadata = { generateName: `${kind.toLowerCase()}-` };
    const body = { apiVersion: "tripod.dev/v1alpha1", kind: "Isolation", metadata, spec: { ...spec, kind } };
    return request(pathOf(namespace), { body, once: true });
  };
  const field = (label: string, name: string) => (
    <Field key={name} name={label}>
      <input name={name} required />
    </Field>
  );
  return (
    <Dialog title={t("Take out of service", "移出服务")} confirm={t("Isolate now", "立即摘除")} danger act={isolate} close={close}>
      <Choice name={t("Kind", "类型")} value={kind} options={kinds} choose={setKind} />
      {field(t("Cluster", "集群"), "cluster")}
      {kind === "Pod" && field(t("Namespace", "命名空间"), "namespace")}
      {field(t("Name", "名称"), "name")}
      {field(t("Cause", "原因"), "cause")}
    </Dialog>
  );
}

function ReleaseDialog({ isolation: { metadata, spec }, close }: { isolation: Isolation; close: () => void }) {
  const release = () => request(`${pathOf(metadata.namespace)}/${metadata.name}`, { method: "PATCH", body: { spec: { state: "Released" } } });
  const effects = {
    Pod: t("The pod and its evidence are deleted.", "将删除该 Pod 及其现场证据。"),
    Node: t("The node accepts pods again.", "该节点将重新接收 Pod。"),
  };
  return (
    <Dialog title={spec.name} confirm={t("Release", "解除")} danger act={release} close={close}>
      <p>{spec.kind === "Pod" ? effects.Pod : effects.Node}</p>
    </Dialog>
  );
}
