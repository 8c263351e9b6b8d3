import type { KeySpace } from "api-types";
import { useState } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { keySpaces, runs } from "../hub/fleet";
import { mayEdit, mayMove } from "../hub/permissions";
import { moment, some, t } from "../language";
import { centerShares, keySpaceHealth, keySpaceProblems, percentOf, segmentsOf, sizeOf, slotCount, spanText } from "../model/cells";
import { groupBy, newestFirst } from "../model/survey";
import { cellRoleName, keySpaceOf } from "../model/words";
import { Checks } from "../parts/checks";
import { Card, Facts, Figure, FilteredTable, Link, Missing, Page, Table, type Column } from "../parts/layout";
import { runColumns } from "../parts/runtable";
import { ShareBar } from "../parts/share";
import { SlotMap, slotMoveColumns, slotsText } from "../parts/slots";
import { Notice, Said, State } from "../parts/state";
import { to } from "../route";
import { DrainDialog, MoveDialog, RebalanceDialog } from "./moveslots";

export function KeySpaces() {
  const columns: Column<KeySpace>[] = [
    ["KeySpace", (k) => <Link page="cells" name={keyOf(k)} />],
    [t("State", "状态"), (k) => <State of={keySpaceHealth(k)} />],
    [t("Cells", "单元"), (k) => some(k.spec.cells.map((cell) => cell.name))],
    [
      t("Share of each center", "各中心占比"),
      (k) => [...centerShares(k)].map(([center, percent]) => <ShareBar label={`${center} ${percent}%`} percent={percent} />),
    ],
  ];
  return (
    <Page title={t("Cells", "单元")}>
      <FilteredTable
        from={keySpaces}
        rows={keySpaces.all.sort((a, b) => keyOf(a).localeCompare(keyOf(b)))}
        columns={columns}
        keyOf={keyOf}
        words={(k) => `${keyOf(k)} ${keySpaceHealth(k).label} ${k.spec.cells.map((cell) => cell.name).join(" ")}`}
        empty={t(
          "No KeySpace is declared yet. A KeySpace divides users among cells, so that every center accepts writes.",
          "尚未声明任何 KeySpace。KeySpace 把用户划分到多个单元，使每个数据中心都能接受写入。",
        )}
      />
    </Page>
  );
}

export function KeySpacePage({ name }: { name: string }) {
  const k = keySpaces.items?.get(name);
  if (!k) return <Missing name={name} among={keySpaces} />;
  const { move, preflight } = k.status ?? {};
  const history = runs.all.filter((run) => keySpaceOf(run) === name).sort(newestFirst);
  return (
    <Page title={name} up={[t("Cells", "单元"), "#/cells"]} state={keySpaceHealth(k)} actions={<Actions of={k} />}>
      {keySpaceProblems(k).map(({ tone, label, message }) => (
        <Notice tone={tone}>
          <strong>{label}</strong>
          <Said text={message} />
        </Notice>
      ))}
      <Findings of={k} />
      <div class="figures">
        {[...centerShares(k)].map(([center, percent]) => (
          <Figure name={t(`Slots in center ${center}`, `数据中心 ${center} 的槽位占比`)} value={`${percent}%`}>
            {some((k.status?.cells ?? []).filter((cell) => cell.center === center).map((cell) => cell.name))}
          </Figure>
        ))}
      </div>
      <Card title={t("Slot map", "槽位分布")} aside={move?.run && <a href={to(["runs", move.run])}>{t("Follow the move", "查看迁移任务")}</a>}>
        <SlotMap of={k} />
        {move && <Table rows={[move]} columns={slotMoveColumns()} />}
      </Card>
      <Card title={t("Cells", "单元")}>
        <Table rows={k.spec.cells} columns={cellColumns(k)} keyOf={(cell) => cell.name} />
      </Card>
      {preflight && (
        <Card title={t("If a center is lost", "数据中心故障预检")}>
          <Checks of={preflight} />
        </Card>
      )}
      <div class="halves">
        <Definition of={k} />
        <Cleanups of={k} />
      </div>
      <Card title={t("Runs", "任务")}>
        <Table rows={history} columns={runColumns()} pageSize={10} empty={t("No slot has moved yet.", "尚未迁移过槽位。")} />
      </Card>
    </Page>
  );
}

function Actions({ of: k }: { of: KeySpace }) {
  const [dialog, setDialog] = useState<"move" | "drain" | "rebalance">();
  const close = () => setDialog(undefined);
  const cells = k.spec.cells.filter((cell) => cell.role !== "Global");
  // The dry run in each dialog checks the permissions for all the cells involved.
  if (!k.status?.ranges || cells.length < 2 || !mayMove({ namespace: k.metadata.namespace, name: cells[0]!.name })) return null;
  return (
    <>
      {mayEdit("keyspaces", k.metadata) && <button onClick={() => setDialog("drain")}>{t("Drain a cell", "排空单元")}</button>}
      <button onClick={() => setDialog("move")}>{t("Move slots", "迁移槽位")}</button>
      <button class="primary" onClick={() => setDialog("rebalance")}>
        {t("Rebalance", "重新均衡")}
      </button>
      {dialog === "drain" && <DrainDialog of={k} close={close} />}
      {dialog === "move" && <MoveDialog of={k} close={close} />}
      {dialog === "rebalance" && <RebalanceDialog of={k} close={close} />}
    </>
  );
}

function cellColumns(k: KeySpace): Column<KeySpace["spec"]["cells"][number]>[] {
  const owned = groupBy(segmentsOf(k), (segment) => segment.cell);
  const status = (name: string) => k.status?.cells?.find((cell) => cell.name === name);
  const percent = (name: string) => percentOf(k, sizeOf(owned.get(name) ?? []));
  const state = (name: string) =>
    status(name) && !status(name)?.message ? (
      <State of={{ tone: "good", label: t("Ready", "就绪") }} />
    ) : (
      <State of={{ tone: "warn", label: t("Not ready", "未就绪") }} />
    );
  return [
    [t("Cell", "单元"), ({ name }) => <a href={to(["applications", k.metadata.namespace!, name])}>{name}</a>],
    [t("State", "状态"), ({ name }) => [state(name), <Said text={status(name)?.message} />]],
    [t("Role", "角色"), ({ role }) => cellRoleName(role)],
    [t("Primary", "主库"), ({ name }) => <Link page="clusters" name={status(name)?.primary} />],
    [t("Weight", "权重"), ({ role, weight }) => (role === "Keyed" ? weight : "–")],
    [t("Share", "占比"), ({ name }) => <ShareBar label={`${percent(name)}%`} percent={percent(name)} />],
    [t("Slots", "槽位"), ({ name }) => some((owned.get(name) ?? []).map(spanText), 8) || "–"],
  ];
}

function Findings({ of: { status } }: { of: KeySpace }) {
  if (!status?.findings) return null;
  return (
    <Card title={t("Schema findings", "表结构问题")}>
      <Table
        rows={status.findings}
        pageSize={10}
        columns={[
          [t("Cell", "单元"), ({ cell }) => cell],
          [t("Rule", "规则"), ({ rule }) => rule],
          [t("Problem, and SQL to review", "问题及待审核的 SQL"), ({ message, sql }) => [<Said text={message} />, sql && <pre>{sql}</pre>]],
        ]}
      />
    </Card>
  );
}

const tableName = ({ name }: { name: string }): string => name;

function Definition({ of: k }: { of: KeySpace }) {
  const { spec, status, metadata } = k;
  const ownerOf = (slot: number) => status?.ranges?.find(({ first, last }) => first <= slot && slot <= last)?.cell;
  const pins = status?.pinnedKeys?.map((key, i) => {
    const slot = slotCount(k) + i;
    return <div>{t(`${key} in ${ownerOf(slot)} (slot ${slot})`, `${key} 位于 ${ownerOf(slot)}（槽位 ${slot}）`)}</div>;
  });
  return (
    <Card title="KeySpace">
      <Facts
        of={[
          [t("Keys", "键类型"), spec.keyType === "Hashed" ? t("Hashed", "哈希") : t("Numeric", "数值")],
          [t("Database", "数据库"), spec.database],
          [
            t("Tables", "表"),
            some(
              spec.tables.map(({ name, key }) => `${name} (${key})`),
              8,
            ),
          ],
          [t("Reference tables", "参考表"), spec.referenceTables && some(spec.referenceTables.map(tableName), 8)],
          [t("Local tables", "本地表"), spec.localTables && some(spec.localTables.map(tableName), 8)],
          [t("Reference cell", "参考单元"), spec.referenceCell],
          [
            t("Managed IDs", "托管 ID"),
            spec.managedIDs && t(`For up to ${spec.managedIDs.maxCells} cells`, `最多 ${spec.managedIDs.maxCells} 个单元`),
          ],
          [t("Migration", "表结构变更"), status?.migration?.order],
          [t("Pinned keys", "固定键"), pins],
          [t("Traffic", "流量"), spec.routing && <Link page="traffic" name={`${metadata.namespace}/${spec.routing.service}`} />],
          ["Epoch", status?.epoch],
          [t("To add a cell", "添加单元"), <code>{`tripodctl cells add ${keyOf(k)} CELL`}</code>],
        ]}
      />
    </Card>
  );
}

function Cleanups({ of: { status } }: { of: KeySpace }) {
  return (
    <Card title={t("Old rows to delete", "待删除的旧数据")}>
      <Table
        rows={status?.cleanups ?? []}
        pageSize={10}
        columns={[
          [t("Cell", "单元"), ({ cell }) => cell],
          [t("Slots", "槽位"), ({ slots }) => slotsText(slots)],
          [t("Deleted after", "最早删除时间"), ({ after, message }) => [<time>{moment(after)}</time>, <Said text={message} />]],
        ]}
      />
    </Card>
  );
}
