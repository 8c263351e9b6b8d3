import type { GlobalService } from "api-types";
import { keyOf } from "../hub/collection";
import { applications, services } from "../hub/fleet";
import { t } from "../language";
import { destinationsText, routeHealth, servesEverywhere, trafficHealth, trafficOf, type ClusterProof, type Flow } from "../model/traffic";
import { exclusionText, matchName, serviceModeName, targetReasonText } from "../model/words";
import { Card, Facts, FilteredTable, Link, Links, Missing, Page, Table, type Column } from "../parts/layout";
import { ShareBar } from "../parts/share";
import { Notice, Said, State } from "../parts/state";

export const trafficColumns = (): Column<GlobalService>[] => [
  [t("Name", "名称"), (g) => <Link page="traffic" name={keyOf(g)} />],
  [t("Host", "域名"), (g) => g.spec.host],
  [t("Mode", "模式"), (g) => serviceModeName(g.spec.mode)],
  [t("Route", "路由"), (g) => <State of={trafficHealth(trafficOf(g))} />],
  [t("Destinations", "流量去向"), (g) => destinationsText(trafficOf(g))],
];

export function TrafficList() {
  const words = (g: GlobalService) => `${keyOf(g)} ${g.spec.host} ${trafficHealth(trafficOf(g)).label} ${g.status?.active?.join(" ") ?? ""}`;
  const empty = t("No GlobalService is declared yet.", "尚未声明任何 GlobalService。");
  return (
    <Page title={t("Traffic", "流量")}>
      <FilteredTable
        from={services}
        rows={services.all.sort((a, b) => keyOf(a).localeCompare(keyOf(b)))}
        columns={trafficColumns()}
        keyOf={keyOf}
        words={words}
        empty={empty}
      />
    </Page>
  );
}

export function TrafficPage({ name }: { name: string }) {
  const g = services.items?.get(name);
  if (!g) return <Missing name={name} among={services} />;
  const traffic = trafficOf(g);
  const owners = applications.all.filter((app) => app.metadata.namespace === g.metadata.namespace && app.spec.services?.includes(g.metadata.name));
  return (
    <Page title={name} up={[t("Traffic", "流量"), "#/traffic"]} state={trafficHealth(traffic)}>
      {traffic.problems.map(({ tone, label, message }) => (
        <Notice tone={tone}>
          <strong>{label}</strong>
          <Said text={message} />
        </Notice>
      ))}
      <Card title={t("Where traffic goes now", "当前流量去向")}>
        <Table rows={traffic.flows} columns={flowColumns()} empty={t("No cluster has reported a route yet.", "尚无集群上报路由。")} />
        <p class="quiet">{t("The percentages come from the route, not from counting requests.", "百分比来自路由配置，并非请求统计。")}</p>
      </Card>
      <div class="halves">
        <Card title={t("Route", "路由")}>
          <Facts
            of={[
              [t("Host", "域名"), g.spec.host],
              [t("Mode", "模式"), serviceModeName(g.spec.mode)],
              [t("Traffic drivers", "流量驱动"), g.spec.drivers?.join(", ")],
              ["Epoch", g.status?.epoch],
              [t("Application", "应用"), owners.length > 0 && <Links page="applications" names={owners.map(keyOf)} />],
              [t("To shift traffic", "迁移流量"), servesEverywhere(g) && <code>{`tripodctl traffic shift ${name} --help`}</code>],
            ]}
          />
        </Card>
        {traffic.clusters.length > 0 && (
          <Card title={t("Proof in each cluster", "各集群的验证结果")}>
            <Table rows={traffic.clusters} columns={[...proofColumns(), ...(g.spec.http?.limits ? [limitsColumn()] : [])]} />
          </Card>
        )}
      </div>
    </Page>
  );
}

const outdatedText = () => t("Outdated report", "报告已过时");

const flowColumns = (): Column<Flow>[] => [
  [t("Entry", "入口"), (flow) => <span class="name">{flow.entry}</span>],
  [t("Match", "匹配"), (flow) => matchName(flow.match)],
  [
    t("Destinations", "流量去向"),
    ({ destinations, outdated }) =>
      destinations.length > 0
        ? destinations.map(({ cluster, percent }) => <ShareBar label={`${cluster} ${percent}%`} percent={percent} outdated={outdated} />)
        : t("None", "无"),
  ],
  [t("Why", "原因"), (flow) => (flow.outdated ? outdatedText() : targetReasonText(flow.reason))],
  [
    t("Excluded", "未分配流量"),
    ({ excluded }) => (excluded.length > 0 ? excluded.map((e) => <div>{e.cluster + t(": ", "：") + exclusionText(e.reason)}</div>) : "–"),
  ],
];

const proofColumns = (): Column<ClusterProof>[] => [
  [t("Cluster", "集群"), (c) => <Link page="clusters" name={c.cluster} />],
  [t("Route", "路由"), (c) => [<State of={routeHealth(c.state)} />, c.outdated && <div class="quiet">{outdatedText()}</div>]],
  [t("Proven gateway pods", "已验证的网关 Pod"), ({ report }) => (report?.gatewayPods ? `${report.provenPods ?? 0}/${report.gatewayPods}` : "–")],
  ["Epoch", (c) => c.report?.epoch ?? "–"],
];

const limitsColumn = (): Column<ClusterProof> => [
  t("Limit of each gateway pod", "每个网关 Pod 的限额"),
  ({ report }) => {
    const { concurrentRequests: concurrent, requestsPerSecond: rate } = report?.limits ?? {};
    return [concurrent && t(`${concurrent} concurrent`, `并发 ${concurrent}`), rate && `${rate}/s`].filter(Boolean).join(", ") || "–";
  },
];
