// The fleet at one moment, and the verdict on it. "All is well" is said only of what is known to be current.
import type { Application, Cluster, Dataset, KeySpace, Placement, RecoveryRun, TerminalSession } from "api-types";
import { clock, many, some, t } from "../language";
import { keySpaceProblems } from "./cells";
import { translation } from "./diagnosis";
import {
  applicationHealth,
  clusterHealth,
  evacuatedRegions,
  isDeclaredLost,
  isDrained,
  isLost,
  isOpen,
  placementHealth,
  runHealth,
  waitsForPerson,
  worstFirst,
  type Health,
} from "./health";
import { runTitle } from "./words";

export type Member = {
  name: string;
  region: string;
  center: string;
  reachable: boolean;
  leader: boolean;
  voter: boolean;
  address: string;
  version: string;
  dbSizeBytes: string;
  error: string;
  problems: string[];
};
export type Members = { member: string; sealed: boolean; members: Member[] };

export type Facts = {
  clusters: Cluster[];
  applications: Application[];
  datasets: ReadonlyMap<string, Dataset>;
  runs: RecoveryRun[];
  placements: Placement[];
  keySpaces: KeySpace[];
  /** The open terminal sessions, if the user may list them. */
  sessions: TerminalSession[];
  members: Members | undefined;
  led: boolean;
  silentSince: number | undefined;
  /** Some kind has not been read yet, cannot be read now, or applications may not be read at all. */
  loading: boolean;
  failing: boolean;
  allowed: boolean;
  now: number;
};

export type ClusterRow = Health & { name: string; cluster: Cluster };
export type ApplicationRow = Health & { key: string; app: Application; datasets: Dataset[]; move: RecoveryRun | undefined };
export type Center = { name: string; region: string; lost: boolean; clusters: ClusterRow[]; members: Member[] };
/** page is where a person goes on. A consequence is expected after another finding, and needs no action of its own. */
export type Finding = Health & { page?: string[] | undefined; consequence?: boolean; translation?: string | undefined };

export type Survey = {
  centers: Center[];
  clusters: ReadonlyMap<string, ClusterRow>;
  /** The worst first, as the findings. */
  applications: ApplicationRow[];
  findings: Finding[];
  verdict: Health;
  /** False when what is shown may be old. */
  current: boolean;
};

export const byName = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
export const newestFirst = (a: { metadata: { creationTimestamp: string } }, b: typeof a): number =>
  byName(b.metadata.creationTimestamp, a.metadata.creationTimestamp);
/** A move of slots belongs to its KeySpace, and is not a recovery of the application that its spec names. */
export const applicationOf = ({ spec: { application, slots } }: RecoveryRun): string =>
  application && !slots ? `${application.namespace}/${application.name}` : "";

export function groupBy<T>(items: Iterable<T>, key: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) groups.get(key(item))?.push(item) ?? groups.set(key(item), [item]);
  return groups;
}

export function survey(facts: Facts): Survey {
  const members = facts.members?.members ?? [];
  const down = members.filter((m) => !m.reachable).map((m) => m.name);
  const evacuated = evacuatedRegions(facts.runs);
  const clusters = facts.clusters.map((cluster) => ({ name: cluster.metadata.name, cluster, ...clusterHealth(cluster, down, evacuated, facts.now) }));
  const [centers, applications] = [centersOf(clusters, members), applicationsOf(facts)];
  const findings = [
    ...ofHub(facts),
    ...(facts.led ? [] : ofMembers(centers).map((finding): Finding => ({ ...finding, tone: "bad", consequence: false }))),
    ...ofRegions(centers),
    ...ofPlaces(centers),
    ...[...ofApplications(applications), ...ofPlacements(facts), ...ofKeySpaces(facts.keySpaces)].map((finding) => ({
      ...finding,
      consequence: finding.tone !== "bad" && finding.tone !== "ask" && centers.some((center) => center.lost),
    })),
    ...ofSessions(facts.sessions),
    ...ofRuns(facts.runs),
    ...(facts.led ? ofMembers(centers) : []),
  ].sort(worstFirst);
  const doubt = doubtOf(facts);
  const verdict = doubt ?? verdictOf(findings, clusters.length + applications.length);
  return { centers, clusters: new Map(clusters.map((row) => [row.name, row])), applications, findings, verdict, current: !doubt };
}

function centersOf(clusters: ClusterRow[], members: Member[]): Center[] {
  const centers = new Map<string, Center>();
  const at = ({ region, center: name }: { region: string; center: string }) => {
    const key = `${region}\n${name}`;
    return centers.get(key) ?? centers.set(key, { name, region, lost: false, clusters: [], members: [] }).get(key)!;
  };
  for (const row of clusters.sort((a, b) => worstFirst(a, b) || byName(a.name, b.name))) at(row.cluster.spec).clusters.push(row);
  for (const member of members) at(member).members.push(member);
  for (const center of centers.values()) {
    const joined = center.clusters.filter((row) => row.tone !== "unknown");
    center.lost = joined.length > 0 && joined.every((row) => isLost(row.cluster) && !isDrained(row.cluster));
  }
  return [...centers].sort(([a], [b]) => byName(a, b)).map(([, center]) => center);
}

/** As Application.DatasetNames in hub/api/v1alpha1. */
function datasetNames({ metadata: { name, uid }, spec: { datasets = [], standby } }: Application): string[] {
  return standby && datasets.length === 0 ? [`${name.slice(0, 40).replace(/[.-]+$/, "")}-place-${uid.slice(0, 5)}`] : datasets;
}

function applicationsOf({ applications, datasets, runs }: Facts): ApplicationRow[] {
  const moves = new Map(runs.filter((run) => isOpen(run) && run.spec.action !== "Drill").map((run) => [applicationOf(run), run]));
  const rows = applications.map((app) => {
    const key = `${app.metadata.namespace}/${app.metadata.name}`;
    const own = datasetNames(app).flatMap((name) => datasets.get(`${app.metadata.namespace}/${name}`) ?? []);
    return { key, app, datasets: own, move: moves.get(key), ...applicationHealth(app) };
  });
  return rows.sort((a, b) => worstFirst(a, b) || byName(a.key, b.key));
}

const noLeader = (): Health => ({ tone: "bad", label: t("The hub has no leader, so no failover can happen", "Hub 没有主节点，暂时无法决策") });

function doubtOf({ silentSince, led, loading, failing, allowed }: Facts): Health | undefined {
  const tone = "unknown";
  if (silentSince !== undefined)
    return { tone, label: t(`No contact with the hub since ${clock(silentSince)}`, `自 ${clock(silentSince)} 起与 Hub 失去联系`) };
  if (!led) return noLeader();
  if (failing) return { tone, label: t("The hub's state cannot be read", "Hub 无法提供最新状态") };
  if (loading) return { tone, label: t("Reading the fleet…", "正在读取…") };
  return allowed
    ? undefined
    : { tone, label: t("You may not read applications: ask for the role tripod:viewer", "您无权查看应用，请申请 tripod:viewer 角色") };
}

function verdictOf(findings: Finding[], things: number): Health {
  const worst = findings.find(({ tone, page }) => tone !== "held" && (tone !== "unknown" || page?.[0] === "applications"));
  if (worst) return { tone: worst.tone, label: worst.label };
  return things > 0
    ? { tone: "good", label: t("All is well", "一切正常") }
    : { tone: "unknown", label: t("No cluster has joined yet", "尚无集群加入") };
}

function ofHub({ led, members }: Facts): Finding[] {
  const findings: Finding[] = [];
  if (!led) findings.push({ ...noLeader(), page: ["regions"] });
  if (members?.sealed)
    findings.push({
      tone: "ask",
      label: t("The restored hub waits for an approval", "已恢复的 Hub 等待批准"),
      message: "`tripodctl hub restore diff`",
    });
  return findings;
}

function ofMembers(centers: Center[]): Finding[] {
  const finding = ({ name, reachable, problems }: Member): Finding[] =>
    reachable
      ? problems.map((message) => ({ tone: "warn", label: t(`Hub member ${name} has a problem`, `Hub 成员 ${name} 存在问题`), message }))
      : [{ tone: "warn", label: t(`Hub member ${name} is not responding`, `Hub 成员 ${name} 无应答`) }];
  return centers.flatMap((center) => center.members.flatMap(finding).map((found) => (center.lost ? { ...found, consequence: true } : found)));
}

/** One finding for all things in the same state, so that a thousand of them fit on the screen. */
function together<T extends Health>(rows: T[], one: (row: T) => Finding, all: (rows: T[], label: string) => Finding): Finding[] {
  const troubled = groupBy(
    rows.filter((row) => row.tone !== "good"),
    (row) => row.label,
  );
  return [...troubled].flatMap(([label, same]) => (same.length > 2 ? all(same, label) : same.map(one)));
}

/** Reports the regions that are declared lost, or whose centers are all lost. ofPlaces reports a single center. */
function ofRegions(centers: Center[]): Finding[] {
  const withClusters = centers.filter((center) => center.clusters.length > 0);
  return [...groupBy(withClusters, (center) => center.region)].flatMap(([region, own]): Finding[] => {
    const finding = (label: string): Finding[] => [{ tone: "bad", label, page: ["regions"] }];
    if (own.some((center) => center.clusters.some((row) => isDeclaredLost(row.cluster))))
      return finding(t(`Region ${region} is declared lost`, `区域 ${region} 已声明故障`));
    return own.length > 1 && own.every((center) => center.lost) ? finding(t(`Region ${region} is not responding`, `区域 ${region} 无应答`)) : [];
  });
}

function ofPlaces(centers: Center[]): Finding[] {
  const lost = centers.filter((center) => center.lost).map((center) => center.name);
  const label = t(lost.length > 1 ? `Centers ${some(lost)} are lost` : `Center ${some(lost)} is lost`, `数据中心 ${some(lost)} 失联`);
  const rest = together(
    centers.flatMap((center) => (center.lost ? [] : center.clusters)),
    ({ tone, label, message, name }) => ({
      tone,
      message,
      label: t(`Cluster ${name}: ${label}`, `集群 ${name}：${label}`),
      page: ["clusters", name],
    }),
    (rows, label) => ({
      ...summary(rows, (row) => row.name),
      label: t(`${many(rows.length, "cluster")}: ${label}`, `${rows.length} 个集群：${label}`),
      page: ["clusters"],
    }),
  );
  return lost.length > 0 ? [{ tone: "bad", label, page: ["clusters"] }, ...rest] : rest;
}

function ofApplications(rows: ApplicationRow[]): Finding[] {
  return together(
    rows.filter((row) => !row.move || row.tone === "bad"), // a move is a finding of its own
    ({ tone, label, message, key, app }) => ({
      tone,
      message,
      translation: app.status?.health?.problems?.map(translation)[0],
      label: t(`${key}: ${label}`, `${key}：${label}`),
      page: ["applications", ...key.split("/")],
    }),
    (rows, label) => ({
      ...summary(rows, (row) => row.key),
      label: t(`${many(rows.length, "application")}: ${label}`, `${rows.length} 个应用：${label}`),
      page: ["applications"],
    }),
  );
}

/** A placement of an application counts in that application's health. */
function ofPlacements({ placements, applications }: Facts): Finding[] {
  const covered = new Set(applications.flatMap(({ metadata, spec }) => (spec.placements ?? []).map((name) => `${metadata.namespace}/${name}`)));
  const rows = placements.map((placement) => ({ key: `${placement.metadata.namespace}/${placement.metadata.name}`, ...placementHealth(placement) }));
  return together(
    rows.filter(({ key }) => !covered.has(key)),
    ({ tone, label, message, key }) => ({
      tone,
      message,
      label: t(`Placement ${key}: ${label}`, `分发策略 ${key}：${label}`),
      page: ["placements", ...key.split("/")],
    }),
    (same, label) => ({
      ...summary(same, (row) => row.key),
      label: t(`${many(same.length, "placement")}: ${label}`, `${same.length} 个分发策略：${label}`),
      page: ["placements"],
    }),
  );
}

function ofKeySpaces(keySpaces: KeySpace[]): Finding[] {
  return together(
    keySpaces.flatMap((k) =>
      keySpaceProblems(k)
        .slice(0, 1)
        .map((problem) => ({ key: `${k.metadata.namespace}/${k.metadata.name}`, ...problem })),
    ),
    ({ tone, label, message, key }) => ({
      tone,
      message,
      label: t(`KeySpace ${key}: ${label}`, `KeySpace ${key}：${label}`),
      page: ["cells", ...key.split("/")],
    }),
    (rows, label) => ({
      ...summary(rows, (row) => row.key),
      label: t(`${many(rows.length, "KeySpace")}: ${label}`, `${rows.length} 个 KeySpace：${label}`),
      page: ["cells"],
    }),
  );
}

function ofSessions(sessions: TerminalSession[]): Finding[] {
  const waiting = sessions.filter(({ status }) => status?.phase === "Pending");
  if (waiting.length === 0) return [];
  const label = t(`${many(waiting.length, "terminal session waits", "terminal sessions wait")} for approval`, `${waiting.length} 个终端会话等待审批`);
  const page = ["audit", "terminals", ...(waiting.length === 1 ? [waiting[0]!.metadata.name] : [])];
  return [{ tone: "ask", label, message: some(waiting.map(({ spec }) => spec.user)), page }];
}

function ofRuns(runs: RecoveryRun[]): Finding[] {
  return together(
    runs.filter((run) => isOpen(run) && (!run.spec.parent || waitsForPerson(run))).map((run) => ({ run, ...runHealth(run) })),
    ({ run, tone, label, message }) => ({
      tone,
      message,
      label: t(`${runTitle(run)}: ${label}`, `${runTitle(run)}：${label}`),
      page: ["runs", run.metadata.name],
    }),
    (rows, label) => ({
      ...summary(rows, (row) => applicationOf(row.run) || row.run.metadata.name),
      label: t(`${many(rows.length, "run")}: ${label}`, `${rows.length} 个任务：${label}`),
      page: ["runs"],
    }),
  );
}

const summary = <T extends Health>(rows: T[], name: (row: T) => string) => ({ tone: rows[0]!.tone, message: some(rows.map(name)) });
