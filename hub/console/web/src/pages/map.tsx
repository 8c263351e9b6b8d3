import { useEffect } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { clusters, fleet, keySpaces, members, runs, second } from "../hub/fleet";
import { clock, many, moment, t } from "../language";
import { centerShares } from "../model/cells";
import { condition, copiesOf, isHeld, isLost, isOpen, runHealth, worstFirst, type Copy, type Tone } from "../model/health";
import { groupBy, newestFirst, type ApplicationRow, type Center, type ClusterRow, type Finding, type Member } from "../model/survey";
import { runTitle } from "../model/words";
import { Card, Link } from "../parts/layout";
import { wayOf } from "../parts/runtable";
import { ShareBar } from "../parts/share";
import { SlotMap } from "../parts/slots";
import { Mark, Said, State } from "../parts/state";
import { to } from "../route";
import { RegionsLink } from "./regions";

// What fits on one screen. The lists have the rest.
const mostApplications = { desk: 8, wall: 5 };
const mostFindings = 7;
const mostFindingsBesideRuns = 3;
const mostClusterCards = 3;
const mostColumns = 5;
const mostKeySpaces = 3;

export function FleetMap({ on }: { on: "desk" | "wall" }) {
  const { centers, applications, findings, current } = fleet.value;
  const title = t("Map", "总览");
  useEffect(() => void (document.title = `${title} · Tripod`), [title]);
  // With few centers, each is a column in which its copies stand.
  const columns = centers.length <= mostColumns ? centers : [];
  return (
    <>
      <Verdict />
      <div class={current ? "map" : "map old"}>
        <section class={columns.length > 0 ? "card board columns" : "card board"} style={{ "--centers": columns.length }}>
          <h2 class="unseen">{t("Centers and applications", "数据中心与应用")}</h2>
          <Regions centers={centers} />
          <ul class="lanes">
            {applications.slice(0, mostApplications[on]).map((row) => (
              <Lane key={row.key} row={row} columns={columns} />
            ))}
          </ul>
          {applications.length > mostApplications[on] && (
            <a class="rest" href="#/applications">
              {t(
                `All ${many(applications.length, "application")}; the least healthy are shown above`,
                `查看全部 ${applications.length} 个应用（以上按严重程度排序）`,
              )}
            </a>
          )}
        </section>
        <div class="stack">
          <Attention />
          <MovingSlots />
          {(on === "desk" || findings.length <= mostFindingsBesideRuns) && <Lately />}
        </div>
      </div>
    </>
  );
}

function Verdict() {
  const { verdict, findings, applications, clusters, current } = fleet.value;
  const question = findings.find((finding) => finding.tone === "ask" && finding.label !== verdict.label);
  const count = <T,>(name: string, all: T[], well: (one: T) => boolean) => ({ name, all: all.length, well: all.filter(well).length });
  const counts = [
    count(t("applications available", "应用运行中"), applications, ({ app }) => condition(app, "Available")?.status === "True"),
    count(t("protected as declared", "保护符合声明"), applications, ({ app }) => condition(app, "Protected")?.status === "True"),
    count(t("clusters ready", "集群就绪"), [...clusters.values()], ({ cluster }) => condition(cluster, "Ready")?.status === "True"),
    count(t("hub members online", "Hub 成员在线"), members.value?.members ?? [], (member) => member.reachable),
  ];
  return (
    <div class={`verdict ${verdict.tone}`}>
      <Mark tone={verdict.tone} />
      <div class="words">
        <h1>{verdict.label}</h1>
        <p>
          {current ? (question?.label ?? <Clock />) : t("The data below may be stale.", "以下内容可能已过时。")} <RegionsLink />
        </p>
      </div>
      <ul class="counts">
        {counts.map(
          ({ name, all, well }) =>
            current &&
            all > 0 && (
              <li>
                <strong>
                  {well}
                  <small> / {all}</small>
                </strong>
                {name}
              </li>
            ),
        )}
      </ul>
    </div>
  );
}

/** A clock that goes shows that the screen has not frozen. */
const Clock = () => <time>{moment(second.value)}</time>;

function Regions({ centers }: { centers: Center[] }) {
  const { applications, clusters: rows } = fleet.value;
  const centerOf = (cluster: string) => rows.get(cluster)?.cluster.spec;
  const active = groupBy(
    applications,
    ({ app }) => `${centerOf(app.status?.active?.[0] ?? "")?.region}/${centerOf(app.status?.active?.[0] ?? "")?.center}`,
  );
  if (centers.length === 0)
    return clusters.items && !clusters.problem ? <p class="quiet">{t("Clusters appear here when they join.", "集群加入后将显示在这里。")}</p> : null;
  return (
    <div class="regions">
      <Legend />
      {[...groupBy(centers, (center) => center.region)].map(([region, own]) => (
        <div key={region} class="region" style={{ "--span": own.length }}>
          <h3>
            <span class="quiet">{t("Region", "区域")}</span> {region}
          </h3>
          {own.map((center) => (
            <CenterCard key={center.name} center={center} active={active.get(`${region}/${center.name}`)?.length ?? 0} />
          ))}
        </div>
      ))}
    </div>
  );
}

function Legend() {
  const meanings: [Tone, string][] = [
    ["good", t("healthy", "正常")],
    ["busy", t("in progress", "进行中")],
    ["held", t("held", "已锁定")],
    ["ask", t("waiting for an operator", "等待人工")],
    ["warn", t("at risk", "有风险")],
    ["bad", t("lost or down", "失联或中断")],
    ["unknown", t("not known", "未知")],
  ];
  return (
    <ul class="legend" aria-hidden="true">
      {meanings.map(([tone, meaning]) => (
        <li>
          <Mark tone={tone} />
          {meaning}
        </li>
      ))}
    </ul>
  );
}

function CenterCard({ center, active }: { center: Center; active: number }) {
  return (
    <div class={center.lost ? "center bad lost" : "center"}>
      <header>
        <h4>{center.name}</h4>
        {center.lost ? (
          <State of={{ tone: "bad", label: t("Lost", "失联") }} />
        ) : (
          clusters.items && <span class="quiet">{t(`${active} active here`, `${active} 个应用在此`)}</span>
        )}
      </header>
      {center.clusters.length > 0 && <CenterShares center={center.name} />}
      {center.members.map((member) => (
        <HubMember member={member} />
      ))}
      {center.clusters.length > mostClusterCards ? (
        <Tiles rows={center.clusters} />
      ) : (
        center.clusters.map((row) => <ClusterCard key={row.name} row={row} />)
      )}
    </div>
  );
}

function CenterShares({ center }: { center: string }) {
  const assigned = keySpaces.all.filter((k) => k.status?.ranges).sort((a, b) => keyOf(a).localeCompare(keyOf(b)));
  return (
    <>
      {assigned.slice(0, mostKeySpaces).map((k) => {
        const percent = centerShares(k).get(center) ?? 0;
        return (
          <a key={keyOf(k)} class="center-share" href={to(["cells", ...keyOf(k).split("/")])}>
            <ShareBar label={t(`${percent}% of ${keyOf(k)}`, `${keyOf(k)} 的 ${percent}%`)} percent={percent} />
          </a>
        );
      })}
      {assigned.length > mostKeySpaces && <a href="#/cells">{t(`All ${assigned.length} KeySpaces`, `全部 ${assigned.length} 个 KeySpace`)}</a>}
    </>
  );
}

/** Shows only the two cells of a move, so that a KeySpace of any size fits on the screen. */
function MovingSlots() {
  const k = keySpaces.all.find(({ status }) => status?.move);
  return k?.status?.move ? (
    <Card title={t("Moving slots", "正在迁移槽位")} aside={<Link page="cells" name={keyOf(k)} />}>
      <SlotMap of={k} only={[k.status.move.from, k.status.move.to]} />
    </Card>
  ) : null;
}

function HubMember({ member }: { member: Member }) {
  const tone: Tone = !member.reachable ? "bad" : member.problems.length > 0 ? "warn" : "good";
  const role = !member.reachable ? t("not responding", "无应答") : member.leader ? t("Leader", "主节点") : t("follower", "从节点");
  return (
    <div class="member">
      <Mark tone={tone} />
      <span class="name">{member.name}</span>
      <span class={member.leader && member.reachable ? "leader" : "quiet"}>{role}</span>
    </div>
  );
}

function ClusterCard({ row }: { row: ClusterRow }) {
  const lease = condition(row.cluster, "Leased")?.status;
  return (
    <div class="cluster">
      <div class="row spread">
        <Link page="clusters" name={row.name} />
        <State of={row} />
      </div>
      <div class="hearing">
        <span>
          {lease === "True" ? t("Holds a lease", "持有租约") : lease === "False" ? t("No lease", "无租约") : t("Lease not known", "租约未知")}
        </span>
        {row.tone !== "held" && isHeld(row.cluster, second.peek()) && <State of={{ tone: "held", label: t("Held", "已锁定") }} />}
      </div>
      <ul class="hearing" hidden={!row.cluster.status?.vantages} aria-label={t("Connected to the hub in", "各中心的 Hub 是否收到心跳")}>
        <li aria-hidden="true">{t("Connected to the hub in", "各中心的 Hub 是否收到心跳")}</li>
        {row.cluster.status?.vantages?.map(({ center, connected }) => (
          <li class={connected ? "" : "deaf"}>
            <Mark tone={connected ? "good" : "bad"} />
            {!connected && <span class="unseen">{t("not", "未收到")} </span>}
            {center}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** Many clusters are counted by their state, with a sign for each. */
function Tiles({ rows }: { rows: ClusterRow[] }) {
  return (
    <a class="cluster tiles" href={to(["clusters"], { center: rows[0]!.cluster.spec.center })}>
      {[...groupBy(rows, (row) => row.label)].map(([label, same]) => (
        <span key={label} class="row spread">
          <State of={same[0]!} />
          <strong>{t(many(same.length, "cluster"), `${same.length} 个集群`)}</strong>
        </span>
      ))}
      <span class="shares">
        {[...groupBy(rows, (row) => row.tone)].map(([tone, same]) => (
          <i class={tone} style={{ flexGrow: same.length }} />
        ))}
      </span>
    </a>
  );
}

/** One application across the centers. */
function Lane({ row, columns }: { row: ApplicationRow; columns: Center[] }) {
  const copies =
    row.datasets.length > 0 ? [...groupBy(row.datasets.flatMap(copiesOf), (copy) => copy.cluster).values()].map(worstCopy) : servedIn(row);
  const inCenter = (center: Center) => copies.filter((copy) => center.clusters.some((cluster) => cluster.name === copy.cluster));
  return (
    <li class="lane">
      <div class="who">
        <Link page="applications" name={row.key} />
        <State of={row} />
      </div>
      {(columns.length > 0 ? columns.map(inCenter) : [copies]).map((own, i) => (
        <div class="place" data-first={columns[i - 1]?.region !== columns[i]?.region} data-last={columns[i + 1]?.region !== columns[i]?.region}>
          {own.map((copy) => (
            <CopyChip copy={copy} />
          ))}
        </div>
      ))}
    </li>
  );
}

const worstCopy = (copies: Copy[]) => copies.sort((a, b) => worstFirst(a, b) || (b.lagSeconds ?? 0) - (a.lagSeconds ?? 0))[0]!;

/** An application without data has no copies, only places. */
const servedIn = ({ app }: ApplicationRow) =>
  (app.status?.active ?? []).map((cluster) => ({
    cluster,
    primary: true,
    role: t("Active", "运行中"),
    tone: "good" as Tone,
    label: t("serving traffic", "承载流量"),
  }));

export function CopyChip({ copy }: { copy: Pick<Copy, "cluster" | "primary" | "role" | "tone" | "label"> }) {
  const cluster = clusters.items?.get(copy.cluster);
  const { tone, label } = cluster && isLost(cluster) ? { tone: "bad" as const, label: t("cluster lost", "集群失联") } : copy;
  return (
    <div class={`copy ${tone} ${copy.primary ? "primary" : ""}`}>
      <Mark tone={tone} />
      <div>
        <strong>{copy.role}</strong> <span class="in">{copy.cluster}</span>
        <small>{label}</small>
      </div>
    </div>
  );
}

function Attention() {
  const { findings } = fleet.value;
  if (findings.length === 0) return null;
  // What a person can answer is never pushed off the screen.
  const ordered = [...findings.filter((f) => f.tone === "ask"), ...findings.filter((f) => f.tone !== "ask" && !f.consequence)];
  const list = (some: Finding[]) => (
    <ul class="findings">
      {some.map(({ tone, label, message, page, translation }) => (
        <li key={label} class={tone}>
          <Mark tone={tone} />
          <div>
            {page ? <a href={to(page)}>{label}</a> : <strong>{label}</strong>}
            {translation && <div>{translation}</div>}
            <Said text={message} />
          </div>
        </li>
      ))}
    </ul>
  );
  const rest = [...ordered.slice(mostFindings), ...findings.filter((f) => f.consequence)];
  return (
    <Card title={t("Needs attention", "需要关注")}>
      {list(ordered.slice(0, mostFindings))}
      {rest.length > 0 && (
        <details>
          <summary>{t(`${rest.length} more`, `另有 ${rest.length} 项`)}</summary>
          {list(rest)}
        </details>
      )}
    </Card>
  );
}

function Lately() {
  if (!runs.items) return null;
  const ended = runs.all.filter((run) => !isOpen(run) && !run.spec.parent).sort(newestFirst);
  const today = new Date(second.peek()).toDateString();
  const when = (at: string) => (new Date(at).toDateString() === today ? clock(at) : moment(at));
  return (
    <Card title={t("Latest runs", "最近任务")}>
      {ended.length === 0 && <p class="quiet">{t("No move or drill has ended yet.", "还没有已结束的切换或演练。")}</p>}
      <ul class="findings">
        {ended.slice(0, 4).map((run) => (
          <li key={run.metadata.uid}>
            <Mark tone={runHealth(run).tone} />
            <div>
              <a href={to(["runs", run.metadata.name])}>{runTitle(run)}</a>
              <span class="said">{[runHealth(run).label, when(run.metadata.creationTimestamp), wayOf(run)].filter(Boolean).join(" · ")}</span>
            </div>
          </li>
        ))}
      </ul>
    </Card>
  );
}
