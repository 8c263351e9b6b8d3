// Where the traffic of a GlobalService goes, and why. The Go package internal/traffic/routestatus has the same rules and test cases.
import type { GlobalService } from "api-types";
import { t } from "../language";
import type { Health } from "./health";
import { exclusionText, routeStateName } from "./words";

type Report = NonNullable<NonNullable<GlobalService["status"]>["clusters"]>[number];
type Target = NonNullable<Report["targets"]>[number];
type Endpoint = GlobalService["spec"]["endpoints"][number];

const stateTones = { Proven: "good", Pending: "busy", Failed: "bad", Suspended: "warn", Lost: "unknown" } as const;
export type RouteState = keyof typeof stateTones;
export const routeHealth = (state: RouteState): Health => ({ tone: stateTones[state], label: routeStateName(state) });

export type Share = { cluster: string; percent: number };
/** One class of traffic at one entry, which is a cluster or "DNS". */
export type Flow = {
  entry: string;
  match: string;
  reason: string;
  outdated: boolean;
  destinations: Share[];
  excluded: { cluster: string; reason: string }[];
};
export type ClusterProof = { cluster: string; state: RouteState; outdated: boolean; report: Report | undefined };
export type Traffic = { state: RouteState; flows: Flow[]; clusters: ClusterProof[]; problems: Health[] };

const clustersOf = (items: { cluster: string }[], more: string[] = []) => [...new Set([...items.map((item) => item.cluster), ...more])].sort();
const hasClusterDriver = (g: GlobalService) => g.spec.drivers?.some((driver) => /^(Service|Gateway|Istio)$/i.test(driver)) ?? false;
export const servesEverywhere = (g: GlobalService): boolean => g.spec.mode === "AllHealthy" || g.spec.mode === "Nearest";
const siteOf = (g: GlobalService, cluster: string) => g.status?.sites?.find((site) => site.cluster === cluster);
const reportOf = (g: GlobalService, cluster: string) => g.status?.clusters?.find((report) => report.cluster === cluster);
const switchedOf = (g: GlobalService) => g.status?.conditions?.find((c) => c.type === "Switched");
const servingIn = (g: GlobalService, cluster: string) => g.spec.endpoints.filter((e) => e.cluster === cluster && e.state !== "Drained");
const isSilent = (g: GlobalService, e: Endpoint) => g.status?.silent?.some((target) => target.replace(/[[\]]/g, "") === `${e.address}:${e.port}`);

export function trafficOf(g: GlobalService): Traffic {
  const clusters = hasClusterDriver(g) ? clustersOf(g.spec.endpoints, g.spec.clientClusters).map((cluster) => clusterProof(g, cluster)) : [];
  const flows = clusters.flatMap((c) => c.report?.targets?.map((target) => clusterFlow(g, c, target)) ?? []);
  if (!hasClusterDriver(g) || g.spec.drivers!.length > 1) flows.unshift(dnsFlow(g));
  const [state, problems] = proofOf(g, clusters);
  problems.push(...flowProblems(g, flows));
  const switched = switchedOf(g);
  if (switched?.status === "Unknown")
    problems.push({ tone: "warn", label: t("A traffic driver is off", "有流量驱动未启用"), message: switched.message });
  return { state, flows, clusters, problems };
}

function clusterProof(g: GlobalService, cluster: string): ClusterProof {
  const [report, lost] = [reportOf(g, cluster), siteOf(g, cluster)?.lost];
  const outdated =
    report !== undefined &&
    (lost ||
      report.epoch !== g.status?.epoch ||
      report.observedGeneration !== g.metadata.generation ||
      (report.keysVersion ?? 0) !== (g.status?.keys?.version ?? 0) ||
      !report.suspended !== !g.status?.suspended);
  const state = lost ? "Lost" : report?.state === "Failed" ? "Failed" : report?.state === "Proven" && !outdated ? "Proven" : "Pending";
  return { cluster, state, outdated, report };
}

export type ProxyRow = { cluster: string; health: Health; pods: string; problem: string | undefined };

/** The state of a GlobalService's database proxy in each cluster. */
export const proxiesOf = (g: GlobalService): ProxyRow[] =>
  trafficOf(g).clusters.map((proof) => {
    const proxy = proof.state === "Lost" ? undefined : proof.report?.proxy;
    return { cluster: proof.cluster, health: proxyHealth(proof), pods: proxy ? `${proxy.readyPods}/${proxy.pods}` : "–", problem: proxy?.message };
  });

function proxyHealth({ state, report }: ClusterProof): Health {
  if (state === "Lost" || (state !== "Proven" && !report?.proxy)) return { tone: "unknown", label: t("Unknown", "未知") };
  if (!report?.proxy) return { tone: "warn", label: t("Bypassed: upgrade the agent", "已绕过：请升级代理") };
  if (report.proxy.readyPods === 0) return { tone: "warn", label: t("Bypassed", "已绕过") };
  return report.proxy.message ? { tone: "warn", label: t("Degraded", "已降级") } : { tone: "good", label: t("Ready", "就绪") };
}

function whyUnproven({ cluster, state, report }: ClusterProof): Health {
  const label =
    state === "Failed"
      ? t(`Cluster ${cluster} cannot apply the route`, `集群 ${cluster} 无法应用路由`)
      : t(`Cluster ${cluster} has not proven the current route`, `集群 ${cluster} 尚未验证当前路由`);
  return { tone: stateTones[state], label, message: report?.message };
}

function proofOf(g: GlobalService, clusters: ClusterProof[]): [RouteState, Health[]] {
  const [switched, generation] = [switchedOf(g), g.metadata.generation];
  if (g.status?.suspended) {
    const label = t("New clients are refused until the route points to the new primary", "路由指向新主库之前，新连接将被拒绝");
    return ["Suspended", [{ tone: "warn", label }]];
  }
  const unproven = clusters.filter((c) => c.state === "Pending" || c.state === "Failed").map(whyUnproven);
  const because = (state: RouteState, label: string, message?: string): [RouteState, Health[]] => [
    state,
    [...unproven, { tone: stateTones[state], label, message }],
  ];
  if (clusters.some((c) => c.state === "Failed")) return ["Failed", unproven];
  if (switched?.status === "False" && switched.reason !== "DriverSlow")
    return because("Failed", t("The hub cannot apply the route", "Hub 无法应用路由"), switched.message);
  if (unproven.length > 0) return ["Pending", unproven];
  if (clusters.length > 0 && clusters.every((c) => c.state === "Lost"))
    return because("Failed", t("Every cluster of the route is lost", "该路由的所有集群均已失联"));
  if (!g.status?.epoch) return because("Pending", t("The hub has not chosen a cluster yet", "Hub 尚未选定集群"));
  if (g.status.observedGeneration !== generation || !switched || switched.observedGeneration !== generation)
    return because("Pending", t("The hub has not applied the latest change yet", "Hub 尚未应用最新变更"));
  if (switched.status === "False") return because("Pending", t("A traffic driver is slow", "有流量驱动响应缓慢"), switched.message);
  return ["Proven", []];
}

function sharesOf(weighted: { cluster: string; weight?: number }[]): Share[] {
  const sum = (items: typeof weighted) => items.reduce((total, item) => total + (item.weight ?? 0), 0);
  const percent = (cluster: string) => Math.round((1000 * sum(weighted.filter((item) => item.cluster === cluster))) / sum(weighted)) / 10;
  return clustersOf(weighted.filter((item) => item.weight)).map((cluster) => ({ cluster, percent: percent(cluster) }));
}

const exclusions = (g: GlobalService, destinations: Share[], reason: (cluster: string) => string) =>
  clustersOf(g.spec.endpoints)
    .filter((cluster) => !destinations.some((d) => d.cluster === cluster))
    .map((cluster) => ({ cluster, reason: reason(cluster) }));

/** Each cluster gets the share of the answers in which one of its addresses comes first. */
function dnsFlow(g: GlobalService): Flow {
  const active = g.spec.endpoints.filter((e) => (servesEverywhere(g) && !g.status?.epoch) || g.status?.active?.includes(e.cluster));
  const flaws = (e: Endpoint) => (e.state === "Drained" ? 1 : 0) + (isSilent(g, e) ? 2 : 0);
  const fewest = Math.min(...active.map(flaws));
  const answers = active.filter((e) => flaws(e) === fewest);
  const destinations = answers.some((e) => e.weight) ? sharesOf(answers) : answers.slice(0, 1).map(({ cluster }) => ({ cluster, percent: 100 }));
  const reason = answers.length === 0 ? "NoDestination" : servesEverywhere(g) ? "Weighted" : "Active";
  const excluded = exclusions(g, destinations, (cluster) => unavailableInDNS(g, cluster) ?? "ZeroWeight");
  return { entry: "DNS", match: "default", reason, outdated: false, destinations, excluded };
}

function clusterFlow(g: GlobalService, { cluster: entry, outdated }: ClusterProof, target: Target): Flow {
  const [{ match, reason }, destinations] = [target, sharesOf(target.destinations ?? [])];
  const explained = !outdated && !["Rule", "Suspended", "Shed"].includes(reason);
  return { entry, match, reason, outdated, destinations, excluded: explained ? exclusions(g, destinations, (c) => excludedFrom(g, target, c)) : [] };
}

function inactive(g: GlobalService, cluster: string): string | undefined {
  if (siteOf(g, cluster)?.lost) return "Lost";
  return g.status?.active?.includes(cluster) ? undefined : servesEverywhere(g) ? "OutOfService" : "Standby";
}

function unavailableInDNS(g: GlobalService, cluster: string): string | undefined {
  const serving = servingIn(g, cluster);
  return inactive(g, cluster) ?? (serving.length === 0 ? "Drained" : serving.every((e) => isSilent(g, e)) ? "ProbeFailed" : undefined);
}

const unusableBackend = (g: GlobalService, cluster: string) =>
  servingIn(g, cluster).length === 0 ? "Drained" : reportOf(g, cluster)?.backendReady ? undefined : "NoReadyBackend";
const unavailable = (g: GlobalService, cluster: string) => inactive(g, cluster) ?? unusableBackend(g, cluster);

function excludedFrom(g: GlobalService, target: Target, cluster: string): string {
  const [reads, site] = [target.reason === "WithinLag", siteOf(g, cluster)];
  const reason = !reads || site?.lost ? unavailable(g, cluster) : site?.readable ? unusableBackend(g, cluster) : "Lagging";
  if (reason) return reason;
  if (!reads && !servingIn(g, cluster).some((e) => e.weight)) return "ZeroWeight";
  if (!reportOf(g, cluster)?.addresses?.length) return "NoAddress";
  return reads || target.reason === "Nearest" ? "Farther" : "Unreachable";
}

/** Traffic can fail on a proven route, because drivers never remove the last destination. */
function flowProblems(g: GlobalService, flows: Flow[]): Health[] {
  const labels = new Set<string>();
  for (const { entry, reason, destinations } of flows.filter((flow) => !flow.outdated)) {
    if (reason === "NoDestination") labels.add(t(`Traffic that enters through ${entry} has no destination`, `经 ${entry} 进入的流量没有可用目标`));
    for (const { cluster } of destinations) {
      const fault = (entry === "DNS" ? unavailableInDNS : unavailable)(g, cluster);
      if (fault !== "Lost" && fault !== "NoReadyBackend" && fault !== "ProbeFailed") continue;
      const why = exclusionText(fault);
      labels.add(t(`Cluster ${cluster} receives traffic although it is unhealthy (${why})`, `集群 ${cluster} 不健康（${why}），但仍在接收流量`));
    }
  }
  return [...labels].map((label) => ({ tone: "bad", label }));
}

/** A proven route does not look good while it has a problem. */
export const trafficHealth = ({ state, problems }: Traffic): Health =>
  state === "Proven" && problems[0] ? { tone: problems[0].tone, label: t("Proven, with problems", "已验证，但存在问题") } : routeHealth(state);

/** The default traffic in one line. The clusters take precedence over DNS, which only selects the entry. */
export function destinationsText({ flows }: Traffic): string {
  const current = flows.filter((flow) => flow.match === "default" && !flow.outdated);
  const text = (flow: Flow) => flow.destinations.map((d) => `${d.cluster} ${d.percent}%`).join(t(", ", "、")) || t("none", "无");
  const texts = new Set(current.filter((flow) => flow.entry !== "DNS" || current.length === 1).map(text));
  return texts.size > 1 ? t("depends on the entry cluster", "因入口集群而异") : ([...texts][0] ?? "–");
}
