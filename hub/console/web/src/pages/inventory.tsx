// Fleet-wide lists of datasets, names, backups, archives and Events.
import type { Metadata } from "api-types";
import { Collection, keyOf } from "../hub/collection";
import { backupPolicies, datasets, fleet, services } from "../hub/fleet";
import { moment, t } from "../language";
import { condition, copiesOf, type Condition, type Health } from "../model/health";
import { byName } from "../model/survey";
import { FilteredTable, Link, Page, Tabs, type Column } from "../parts/layout";
import { Said, State } from "../parts/state";
import { archiveColumns } from "./archives";
import { backupColumns, backupsOf } from "./backups";
import { CopyChip } from "./map";

export function Inventory({ part = "" }: { part: string | undefined }) {
  const tabs: [string, string][] = [
    ["", t("Datasets", "数据集")],
    ["names", t("DNS names", "域名")],
    ["backups", t("Backups", "备份")],
    ["archives", t("Archives", "归档")],
    ["events", t("Events", "事件")],
  ];
  return (
    <Page title={t("Inventory", "资源")}>
      <Tabs name={t("Inventory", "资源")} tabs={tabs.map(([name, label]) => [label, `#/inventory/${name}`, name === part])} />
      {part === "names" ? (
        <Names />
      ) : part === "backups" ? (
        <Backups />
      ) : part === "archives" ? (
        <Archives />
      ) : part === "events" ? (
        <Events />
      ) : (
        <Datasets />
      )}
    </Page>
  );
}

function Verdict({ of }: { of: Condition | undefined }) {
  const states: Record<string, Health> = { True: { tone: "good", label: t("Yes", "是") }, False: { tone: "warn", label: t("No", "否") } };
  return (
    <>
      <State of={states[of?.status ?? ""] ?? { tone: "unknown", label: t("Not known", "未知") }} />
      {of?.status === "False" && <Said text={of.message} />}
    </>
  );
}

function Datasets() {
  const owners = new Map(fleet.value.applications.flatMap((row) => row.datasets.map((dataset) => [keyOf(dataset), row.key] as const)));
  return (
    <FilteredTable
      from={datasets}
      rows={datasets.all}
      keyOf={keyOf}
      words={(dataset) => `${keyOf(dataset)} ${dataset.spec.driver} ${dataset.spec.members.map((member) => member.cluster).join(" ")}`}
      columns={[
        [t("Dataset", "数据集"), keyOf],
        [t("Application", "应用"), (dataset) => <Link page="applications" name={owners.get(keyOf(dataset))} />],
        [t("Driver", "驱动"), (dataset) => dataset.spec.driver],
        [t("Available", "服务可用"), (dataset) => <Verdict of={condition(dataset, "Available")} />],
        [t("Protected", "受保护"), (dataset) => <Verdict of={condition(dataset, "Protected")} />],
        [
          t("Replicas", "副本"),
          (dataset) => (
            <div class="copies">
              {copiesOf(dataset).map((copy) => (
                <CopyChip copy={copy} />
              ))}
            </div>
          ),
        ],
      ]}
    />
  );
}

function Names() {
  return (
    <FilteredTable
      from={services}
      rows={services.all}
      keyOf={keyOf}
      words={(service) => `${keyOf(service)} ${service.spec.host} ${service.status?.active?.join(" ") ?? ""}`}
      columns={[
        [t("Name", "域名"), (service) => service.spec.host],
        ["GlobalService", keyOf],
        [t("Ready", "就绪"), (service) => <Verdict of={condition(service, "Ready")} />],
        [t("Clusters", "集群"), (service) => service.status?.active?.join(", ") ?? "–"],
        [t("Resolves to", "解析结果"), (service) => service.status?.answers?.join(", ") ?? "–"],
        [t("Failing endpoints", "故障端点"), (service) => service.status?.silent?.join(", ") ?? "–"],
      ]}
    />
  );
}

function Backups() {
  const rows = backupPolicies.all
    .flatMap(({ metadata, spec, status }) =>
      backupsOf(status).map((backup) => ({ ...backup, application: `${metadata.namespace}/${spec.application}` })),
    )
    .sort((a, b) => byName(b.startedAt, a.startedAt));
  return (
    <FilteredTable
      from={backupPolicies}
      rows={rows}
      words={(backup) => `${backup.application} ${backup.name} ${backup.store} ${backup.phase}`}
      empty={t("No backup has been taken. A BackupPolicy schedules them.", "尚无备份。请通过 BackupPolicy 安排备份。")}
      columns={[[t("Application", "应用"), (backup) => <Link page="applications" name={backup.application} />], ...backupColumns()]}
    />
  );
}

function Archives() {
  const rows = backupPolicies.all.flatMap(({ metadata, spec, status }) =>
    (status?.archives ?? []).map((archive) => ({ ...archive, application: `${metadata.namespace}/${spec.application}` })),
  );
  return (
    <FilteredTable
      from={backupPolicies}
      rows={rows}
      words={(archive) => `${archive.application} ${archive.dataset} ${archive.store} ${archive.reason}`}
      empty={t(
        "No database is archived. A BackupPolicy with spec.continuous archives them.",
        "尚无数据库被归档。请使用带 spec.continuous 的 BackupPolicy。",
      )}
      columns={[[t("Application", "应用"), (archive) => <Link page="applications" name={archive.application} />], ...archiveColumns()]}
    />
  );
}

type HubEvent = {
  metadata: Metadata;
  involvedObject: { kind: string; namespace?: string; name: string };
  type?: string;
  reason?: string;
  message?: string;
  lastTimestamp?: string | null;
};

const events = new Collection<HubEvent>("/api/v1/events?", (namespace) => `/api/v1/namespaces/${namespace}/events?`);
const pagesByKind: Record<string, string> = {
  Application: "applications",
  Placement: "placements",
  RecoveryRun: "runs",
  RecoveryPlan: "plans",
  Cluster: "clusters",
};

function Events() {
  const timeOf = (event: HubEvent) => event.lastTimestamp ?? event.metadata.creationTimestamp;
  const nameOf = ({ involvedObject: { namespace, name } }: HubEvent) => (namespace ? `${namespace}/${name}` : name);
  const linkTo = (event: HubEvent) => {
    const page = pagesByKind[event.involvedObject.kind];
    return page ? <Link page={page} name={nameOf(event)} /> : nameOf(event);
  };
  const columns: Column<HubEvent>[] = [
    [t("When", "时间"), (event) => <time>{moment(timeOf(event))}</time>],
    [t("Event", "事件"), (event) => <State of={{ tone: event.type === "Warning" ? "warn" : "good", label: event.reason ?? "" }} />],
    [t("Kind", "类型"), (event) => <span class="name">{event.involvedObject.kind}</span>],
    [t("Object", "对象"), linkTo],
    [t("Message", "消息"), (event) => <Said text={event.message} />],
  ];
  const rows = events.all.sort((a, b) => byName(timeOf(b), timeOf(a)) || Number(b.metadata.resourceVersion) - Number(a.metadata.resourceVersion));
  const words = (event: HubEvent) => `${event.involvedObject.kind} ${nameOf(event)} ${event.type} ${event.reason} ${event.message}`;
  return <FilteredTable from={events} rows={rows} columns={columns} keyOf={keyOf} words={words} />;
}
