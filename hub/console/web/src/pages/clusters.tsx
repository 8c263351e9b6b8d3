import type { Cluster } from "api-types";
import { useState } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { clusters, datasets, fleet, placements, runs, second } from "../hub/fleet";
import { mayEdit } from "../hub/permissions";
import { request, tripod } from "../hub/request";
import { duration, moment, t } from "../language";
import { condition, copiesOf, evacuatedRegions, evacuationReason, isHeld, isLost, worstFirst } from "../model/health";
import type { ClusterRow } from "../model/survey";
import { Capacity } from "../parts/capacity";
import { Choice, Dialog, Field } from "../parts/form";
import { Card, Conditions, Facts, FilteredTable, Link, Missing, Page, Table, type Column } from "../parts/layout";
import { State } from "../parts/state";
import { route, to } from "../route";
import { applicationColumns } from "./applications";
import { MaintenanceButton } from "./maintenance";

export function Clusters() {
  const center = route.value.query.get("center");
  const rows = [...fleet.value.clusters.values()].filter((row) => !center || row.cluster.spec.center === center).sort(worstFirst);
  const heard = ({ status }: Cluster) => `${status?.vantages?.filter((v) => v.connected).length ?? 0} / ${status?.vantages?.length ?? 0}`;
  const columns: Column<ClusterRow>[] = [
    [t("Cluster", "集群"), (row) => <Link page="clusters" name={row.name} />],
    [t("State", "状态"), (row) => <State of={row} />],
    [t("Region", "区域"), (row) => row.cluster.spec.region],
    [t("Center", "数据中心"), (row) => row.cluster.spec.center],
    [t("Lease", "租约"), (row) => (condition(row.cluster, "Leased")?.status === "True" ? t("Yes", "有") : t("No", "无"))],
    [t("Connected hub members", "连通成员"), (row) => heard(row.cluster)],
    [t("Nodes ready", "就绪节点"), (row) => nodesOf(row.cluster) ?? "–"],
  ];
  const words = ({ name, label, cluster }: ClusterRow) => `${name} ${label} ${cluster.spec.region} ${cluster.spec.center}`;
  return (
    <Page title={center ? t(`Clusters in ${center}`, `${center} 的集群`) : t("Clusters", "集群")}>
      <FilteredTable from={clusters} rows={rows} columns={columns} keyOf={(row) => row.name} words={words} />
    </Page>
  );
}

/** What a lost cluster has last said of its nodes is not shown. */
function nodesOf(cluster: Cluster) {
  const said = isLost(cluster) ? undefined : cluster.status?.kubernetes;
  return said && `${said.readyNodes} / ${said.nodes}`;
}

/** Omits SurvivesRegionLoss, which describes the fleet and is on the Regions page, and the Maintenance that an evacuation implies. */
function ownConditions(cluster: Cluster) {
  const evacuated = evacuationReason(cluster) || evacuatedRegions(runs.all).includes(cluster.spec.region);
  return cluster.status?.conditions?.filter(({ type }) => type !== "SurvivesRegionLoss" && !(evacuated && type === "Maintenance"));
}

export function ClusterPage({ name }: { name: string }) {
  const [holding, setHolding] = useState(false);
  const row = fleet.value.clusters.get(name);
  if (!row) return <Missing name={name} among={clusters} />;
  const { spec, status } = row.cluster;
  const held = isHeld(row.cluster, second.peek());
  const actions = (
    <>
      <a class="button" href={to(["objects"], { cluster: name })}>
        {t("Objects", "查看对象")}
      </a>
      {mayEdit("clusters", { name }) && <button onClick={() => setHolding(true)}>{held ? t("End the hold", "解除锁定") : t("Hold", "锁定")}</button>}
      <MaintenanceButton cluster={row.cluster} />
    </>
  );
  return (
    <Page title={name} up={[t("Clusters", "集群"), "#/clusters"]} state={row} actions={actions}>
      {holding && <HoldDialog among={[name]} close={() => setHolding(false)} />}
      <div class="halves">
        <Card title={t("Cluster", "集群")}>
          <Facts
            of={[
              [t("Region", "区域"), <a href="#/regions">{spec.region}</a>],
              [t("Center", "数据中心"), spec.center],
              ["Kubernetes", status?.kubernetes?.version],
              [t("Nodes ready", "就绪节点"), nodesOf(row.cluster)],
              [t("Held until", "锁定至"), held && (spec.hold?.until ? moment(spec.hold.until) : t("removed manually", "人工解除"))],
              [t("Reason", "原因"), held && spec.hold?.reason],
            ]}
          />
        </Card>
        <Card title={t("Connections to hub members", "与 Hub 成员的连通")}>
          <Table
            rows={status?.vantages ?? []}
            columns={[
              [t("Member", "成员"), (v) => v.member],
              [t("Center", "数据中心"), (v) => v.center],
              [
                t("State", "状态"),
                (v) => (
                  <State
                    of={
                      v.connected
                        ? { tone: "good", label: t("Connected", "连通") }
                        : { tone: "bad", label: t(`Disconnected since ${moment(v.lastHeard)}`, `${moment(v.lastHeard)} 起中断`) }
                    }
                  />
                ),
              ],
            ]}
          />
        </Card>
      </div>
      <Card title={t("Conditions", "状况")}>
        <Conditions of={ownConditions(row.cluster)} />
      </Card>
      <Capacity of={row.cluster} />
      <Card title={t("Applications active here", "在此运行的应用")}>
        <Table
          rows={fleet.value.applications.filter(({ app }) => app.status?.active?.includes(name))}
          columns={applicationColumns()}
          keyOf={(one) => one.key}
        />
      </Card>
      <Contents cluster={name} />
    </Page>
  );
}

/** What maintenance of a cluster would affect. */
function Contents({ cluster }: { cluster: string }) {
  const replicas = datasets.all.flatMap((dataset) =>
    copiesOf(dataset).flatMap((copy) => (copy.cluster === cluster ? { ...copy, key: keyOf(dataset) } : [])),
  );
  const shares = placements.all.flatMap((placement) =>
    (placement.status?.clusters ?? []).flatMap((share) => (share.cluster === cluster ? { ...share, placement } : [])),
  );
  const current = !isLost(clusters.items!.get(cluster)!);
  return (
    <div class="halves">
      <Card title={t("Replicas here", "本集群的副本")}>
        <Table
          rows={replicas}
          pageSize={10}
          columns={[
            [t("Dataset", "数据集"), (copy) => copy.key],
            [t("Role", "角色"), (copy) => copy.role],
            [t("State", "状态"), (copy) => <State of={copy} />],
          ]}
        />
      </Card>
      <Card title={t("Placements here", "本集群的分发")}>
        <Table
          rows={shares}
          pageSize={10}
          columns={[
            [t("Placement", "分发策略"), ({ placement }) => <Link page="placements" name={keyOf(placement)} />],
            [
              t("Healthy objects", "健康对象"),
              ({ healthy, placement }) => (current ? `${healthy} / ${placement.status?.templates ?? healthy}` : "–"),
            ],
            [t("Ready pods", "就绪 Pod"), ({ readyPods = 0 }) => (current ? readyPods : "–")],
          ]}
        />
      </Card>
    </div>
  );
}

/** Holds one of some clusters, or ends its hold. */
export function HoldDialog({ among, close }: { among: string[]; close: () => void }) {
  const [name, setName] = useState(among[0] ?? "");
  const [hours, setHours] = useState("4");
  // As it was when the dialog opened: the button must not change its meaning under the pointer.
  const [wasHeld] = useState(() => among.filter((one) => clusters.items?.has(one) && isHeld(clusters.items.get(one)!, Date.now())));
  const held = wasHeld.includes(name);
  const touched = fleet.value.applications.filter(({ datasets }) =>
    datasets.some((d) => d.status?.primary !== name && d.spec.members.some((m) => m.cluster === name)),
  );
  const act = ({ reason }: Record<string, string>) => {
    const until = hours ? new Date(Date.now() + Number(hours) * 3_600_000).toISOString().replace(/\.\d+/, "") : null;
    return request(`${tripod}/clusters/${name}`, { method: "PATCH", body: { spec: { hold: held ? null : { until, reason } } } });
  };
  const spans = ["1", "4", "24"].map((h): [string, string] => [h, duration(Number(h) * 3600)]);
  return (
    <Dialog
      title={t(`Hold of ${name}`, `锁定 ${name}`)}
      confirm={held ? t("End the hold", "解除锁定") : t("Hold the cluster", "锁定集群")}
      act={act}
      close={close}
    >
      {among.length > 1 && <Choice name={t("Cluster", "集群")} value={name} choose={setName} options={among.map((one) => [one, one])} />}
      {held ? (
        <p>{t(`${name} is held. Without the hold it can take over automatically again.`, `${name} 已锁定。解除后，它可再次自动接管。`)}</p>
      ) : (
        <>
          <p>
            {t(
              `While it is held, ${name} is not a target of automatic failovers, and a move to it requires an approval. What runs there stays. Applications with a standby there: ${touched.length}.`,
              `锁定期间，${name} 不会自动接管任何应用，切换到该集群须经审批；已在其上运行的应用不受影响。在该集群有备用副本的应用：${touched.length} 个。`,
            )}
          </p>
          <Choice
            name={t("Duration", "时长")}
            value={hours}
            choose={setHours}
            options={[...spans, ["", t("until removed manually", "直至人工解除")]]}
          />
          <Field name={t("Reason", "原因")}>
            <input name="reason" maxLength={200} />
          </Field>
        </>
      )}
    </Dialog>
  );
}
