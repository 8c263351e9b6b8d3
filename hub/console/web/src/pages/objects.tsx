// Search over all clusters: now, as of a moment, or what has changed since.
import { second } from "../hub/fleet";
import { useRead } from "../hub/hooks";
import { duration, many, moment, some, t } from "../language";
import type { Health } from "../model/health";
import { instant, QueryField, QueryForm } from "../parts/form";
import { Page, Pager, Table, Tabs, type Column } from "../parts/layout";
import { Notice, State, Waiting } from "../parts/state";
import { queryOf, route, to, withQuery, type Query } from "../route";

/** As hub/api/search. */
export type Hit = {
  cluster: string;
  apiVersion: string;
  kind: string;
  resource: string;
  namespace?: string;
  name: string;
  created?: string;
  status?: string;
  owners?: string[];
  now?: { cluster: string; status?: string; ageSeconds?: number }[];
};
type Freshness = { name: string; whole?: boolean; ageSeconds?: number; reason?: string };
type Group = { by: string; values?: { value: string; count: number }[] };
type Result = { total?: number; items?: Hit[]; groups?: Group[]; clusters?: Freshness[] };
type Change = { change: "Added" | "Removed" | "Changed"; before?: Hit; after?: Hit; fields?: string[] };
type Difference = { added?: number; removed?: number; changed?: number; items?: Change[]; clusters?: Freshness[] };

const pageSize = 50;
const askEvery = 5000;
/** These kinds come first in their facet, although others have more objects. */
const usualKinds = ["Pod", "Deployment", "StatefulSet", "Service", "Node"];

/** The parameters that are behind a click, with their names and an example. */
const furtherFilters = (): [parameter: string, name: string, hint?: string][] => [
  ["name", t("Name", "名称"), "ledger-*"],
  ["status", t("Status", "状态"), "CrashLoopBackOff"],
  ["condition", t("Condition", "状况"), "Ready=False"],
  ["image", t("Image", "镜像"), "postgres"],
  ["node", t("Node", "节点")],
  ["owner", t("Owner", "属主"), "StatefulSet/db"],
  ["region", t("Region", "区域")],
  ["center", t("Center", "数据中心")],
  ["fieldSelector", t("Fields", "字段"), "spec.replicas=0"],
  ["olderThan", t("Older than", "存在时长大于"), "7d"],
  ["youngerThan", t("Younger than", "存在时长小于"), "10m"],
  ["sort", t("Sort by", "排序"), "-age"],
  ["groupBy", t("Count by", "分组计数"), "node,image"],
];
const filters = ["q", "kind", "cluster", "namespace", "labelSelector", "offset", ...furtherFilters().map(([parameter]) => parameter)];

export function Objects() {
  const query = route.value.query;
  const asOf = instant(query.get("at"));
  const asked = { ...Object.fromEntries(filters.map((name) => [name, query.get(name) ?? undefined])), limit: String(pageSize) };
  const changes = asOf !== undefined && query.has("changes");
  return (
    <Page title={t("Objects", "对象")}>
      <QueryForm>
        <QueryField name={t("Keywords", "关键词")} parameter="q" hint={t("name, image, node, IP…", "名称、镜像、节点、IP…")} />
        <QueryField name={t("Kind", "类型")} parameter="kind" hint="Pod" />
        <QueryField name={t("Cluster", "集群")} parameter="cluster" />
        <QueryField name={t("Namespace", "命名空间")} parameter="namespace" />
        <QueryField name={t("Labels", "标签")} parameter="labelSelector" hint="app=web" />
        <QueryField name={t("As of", "历史时刻")} parameter="at" type="datetime-local" />
        <details class="further" open={furtherFilters().some(([parameter]) => query.has(parameter))}>
          <summary>{t("More filters", "更多条件")}</summary>
          <div class="query">
            {furtherFilters().map(([parameter, name, hint]) => (
              <QueryField name={name} parameter={parameter} hint={hint} />
            ))}
          </div>
        </details>
      </QueryForm>
      {asOf && (
        <Tabs
          name={t("History", "历史")}
          tabs={[
            [t(`As of ${moment(asOf)}`, `${moment(asOf)} 的状态`), withQuery({ changes: "", offset: "" }), !changes],
            [t("What has changed since", "此后的变化"), withQuery({ changes: "true", offset: "" }), changes],
          ]}
        />
      )}
      {changes ? (
        <Changes path={`/fleet/difference${queryOf({ ...asked, from: asOf, sort: undefined, groupBy: undefined })}`} since={asOf} />
      ) : (
        <Hits
          asked={{ ...asked, asOf, groupBy: query.get("groupBy") ?? "kind,cluster,namespace" }}
          unfiltered={filters.every((name) => name === "offset" || !query.has(name))}
        />
      )}
    </Page>
  );
}

const ObjectLink = ({ hit: { cluster, apiVersion, kind, resource, namespace, name }, asOf }: { hit: Hit; asOf: string | undefined }) => (
  <a href={to(["objects", cluster, name], { apiVersion, kind, resource, namespace, asOf })}>{name}</a>
);

/** Without a filter the list shows pods, while the facets count all objects. */
function Hits({ asked, unfiltered }: { asked: Query; unfiltered: boolean }) {
  const { asOf } = asked;
  const version = asOf ? route.value.query.get("asked") : Math.floor(second.value / askEvery);
  const { value, error } = useRead<Result>(`/fleet/search${queryOf(unfiltered ? { ...asked, kind: "Pod" } : asked)}`, version);
  const overview = `/fleet/search${queryOf({ asOf, groupBy: "kind,cluster,namespace", limit: "1" })}`;
  const everything = useRead<Result>(unfiltered || (value && !value.total) ? overview : undefined, version).value;
  if (!value) return <Waiting error={error} />;
  const total = value.total ?? 0;
  const running = (hit: Hit) => hit.now?.filter((place) => !place.ageSeconds).map((place) => `${place.cluster} ${place.status ?? ""}`.trim()) ?? [];
  const columns: Column<Hit>[] = [
    [t("Name", "名称"), (hit) => <ObjectLink hit={hit} asOf={asOf} />],
    [t("Kind", "类型"), (hit) => hit.kind],
    [t("Cluster", "集群"), (hit) => <span class="name">{hit.cluster}</span>],
    [t("Namespace", "命名空间"), (hit) => hit.namespace],
    [t("Status", "状态"), (hit) => hit.status],
    asOf
      ? [t("Now in", "当前位于"), (hit) => some(running(hit)) || t("no connected cluster", "不在任何连通的集群")]
      : [t("Created", "创建时间"), (hit) => <time>{moment(hit.created)}</time>],
  ];
  return (
    <>
      <Old of={value.clusters} />
      {everything && !everything.total && (
        <Notice tone="held">
          <strong>{t("You may not read any object", "您无权读取任何对象")}</strong>
          <span class="said">
            {t(
              "Each cluster's own RBAC decides what you see here, and a role in the hub is not enough. Ask for the permission to list objects in the clusters.",
              "此处可见的内容由各集群自身的 RBAC 决定，仅有 Hub 中的角色是不够的。请申请在集群中列出对象的权限。",
            )}
          </span>
        </Notice>
      )}
      <div class="results">
        <div class="card">
          {(unfiltered ? everything : value)?.groups?.map((group) => (
            <Facet group={group} />
          ))}
        </div>
        <div class="card">
          <h2 aria-live="polite">{unfiltered ? t(many(total, "pod"), `${total} 个 Pod`) : t(many(total, "object"), `${total} 个对象`)}</h2>
          <Table rows={value.items ?? []} columns={columns} empty={t("Nothing that you may read matches.", "您有权读取的对象中没有匹配项。")} />
          <Pages total={total} />
        </div>
      </div>
    </>
  );
}

function Facet({ group: { by, values = [] } }: { group: Group }) {
  const names: Record<string, string> = { kind: t("Kinds", "类型"), cluster: t("Clusters", "集群"), namespace: t("Namespaces", "命名空间") };
  const usual = ({ value }: { value: string }) => Number(by === "kind" && usualKinds.includes(value));
  const shown = values.toSorted((a, b) => usual(b) - usual(a)).slice(0, 8);
  const only = (value: string) => (by.startsWith("label:") ? { labelSelector: `${by.slice("label:".length)}=${value}` } : { [by]: value });
  return (
    <div>
      <h2>{names[by] ?? furtherFilters().find(([parameter]) => parameter === by)?.[1] ?? by}</h2>
      <ul class="facet">
        {shown.map(
          ({ value, count }) =>
            value && (
              <li key={value}>
                <a href={withQuery({ ...only(value), offset: "" })}>{value}</a> {count}
              </li>
            ),
        )}
      </ul>
    </div>
  );
}

function Changes({ path, since }: { path: string; since: string }) {
  const { value, error } = useRead<Difference>(path, route.value.query.get("asked"));
  if (!value) return <Waiting error={error} />;
  const { added = 0, removed = 0, changed = 0 } = value;
  const states: Record<Change["change"], Health> = {
    Added: { tone: "good", label: t("Added", "新增") },
    Removed: { tone: "warn", label: t("Removed", "已删除") },
    Changed: { tone: "busy", label: t("Changed", "已变更") },
  };
  const hitOf = (change: Change) => (change.after ?? change.before)!;
  return (
    <>
      <Old of={value.clusters} />
      <div class="card">
        <h2>{t(`${added} added, ${removed} removed, ${changed} changed`, `新增 ${added}，删除 ${removed}，变更 ${changed}`)}</h2>
        <Table
          rows={value.items ?? []}
          columns={[
            [t("Change", "变化"), (change) => <State of={states[change.change]} />],
            [t("Name", "名称"), (change) => <ObjectLink hit={hitOf(change)} asOf={change.after ? undefined : since} />],
            [t("Kind", "类型"), (change) => hitOf(change).kind],
            [t("Cluster", "集群"), (change) => <span class="name">{hitOf(change).cluster}</span>],
            [t("Namespace", "命名空间"), (change) => hitOf(change).namespace],
            [t("Fields", "字段"), (change) => change.fields && <code>{some(change.fields)}</code>],
          ]}
        />
        <Pages total={added + removed + changed} />
      </div>
    </>
  );
}

function Pages({ total }: { total: number }) {
  const turn = (first: number) => (location.hash = withQuery({ offset: String(first) }));
  return <Pager first={Number(route.value.query.get("offset")) || 0} size={pageSize} total={total} turn={turn} />;
}

function Old({ of = [] }: { of: Freshness[] | undefined }) {
  const age = ({ name, whole, ageSeconds = 0 }: Freshness) => `${name} (${whole ? duration(Math.round(ageSeconds)) : t("incomplete", "不完整")})`;
  const old = of.filter((cluster) => cluster.reason || !cluster.whole).map(age);
  return old.length > 0 ? (
    <Notice tone="warn">{t(`The data of these clusters is stale: ${some(old, 5)}`, `以下集群的数据不是最新的：${some(old, 5)}`)}</Notice>
  ) : null;
}
