import type { ComponentChildren } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import { t } from "../language";
import type { Condition, Health } from "../model/health";
import { conditionName } from "../model/words";
import { to } from "../route";
import { Problem, Said, State, Waiting } from "./state";

type PageProps = { title: string; up?: [name: string, address: string]; state?: Health; actions?: ComponentChildren; children: ComponentChildren };

export function Page({ title, up, state, actions, children }: PageProps) {
  useEffect(() => void (document.title = `${title} · Tripod`), [title]);
  return (
    <>
      <header class="title">
        <div>
          {up && (
            <a class="up" href={up[1]}>
              {up[0]}
            </a>
          )}
          <div class="row">
            <h1>{title}</h1>
            {state && <State of={state} />}
          </div>
        </div>
        {actions && <div class="actions">{actions}</div>}
      </header>
      {children}
    </>
  );
}

/** The page of an object that a collection does not have. */
export function Missing({ name, among }: { name: string; among: { items: unknown; problem: unknown } }) {
  const absent = t("The hub has nothing of this name that you may see.", "Hub 中没有您可查看的同名对象。");
  return <Page title={name}>{among.problem ? <Problem error={among.problem} /> : among.items ? <p>{absent}</p> : <Waiting />}</Page>;
}

export function Card({ title, aside, children }: { title: string; aside?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** A fact without a value is left out. */
export function Facts({ of }: { of: [name: string, value: ComponentChildren][] }) {
  return (
    <dl class="facts">
      {of.map(
        ([name, value]) =>
          Boolean(value) && (
            <div>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export function Figure({ name, value, children }: { name: string; value: ComponentChildren; children?: ComponentChildren }) {
  return (
    <div class="figure">
      <span>{name}</span>
      <strong>{value}</strong>
      {children && <small>{children}</small>}
    </div>
  );
}

export type Column<T> = [name: string, cell: (row: T) => ComponentChildren];
type TableProps<T> = { rows: readonly T[]; columns: Column<T>[]; keyOf?: (row: T) => string; empty?: string; pageSize?: number };

/** Shows one page of the rows, however many there are. On a narrow screen each row is a block. */
export function Table<T>({ rows, columns, keyOf, empty, pageSize = 50 }: TableProps<T>) {
  const [wanted, setWanted] = useState(0);
  const first = wanted < rows.length ? wanted : 0;
  if (rows.length === 0) return <p class="quiet">{empty ?? t("There are none.", "暂无。")}</p>;
  return (
    <>
      <table>
        <thead>
          <tr>
            {columns.map(([name]) => (
              <th scope="col">{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(first, first + pageSize).map((row, i) => (
            <tr key={keyOf?.(row) ?? i}>
              {columns.map(([name, cell]) => (
                <td data-name={name}>
                  <div>{cell(row)}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <Pager first={first} size={pageSize} total={rows.length} turn={setWanted} />
    </>
  );
}

export function Pager({ first, size, total, turn }: { first: number; size: number; total: number; turn: (first: number) => void }) {
  const last = Math.min(first + size, total);
  return total > size ? (
    <div class="pager">
      <span role="status">{t(`${first + 1} to ${last} of ${total}`, `第 ${first + 1}–${last} 条，共 ${total} 条`)}</span>
      <button aria-disabled={first === 0} onClick={() => first > 0 && turn(first - size)}>
        {t("Previous", "上一页")}
      </button>
      <button aria-disabled={last === total} onClick={() => last < total && turn(last)}>
        {t("Next", "下一页")}
      </button>
    </div>
  ) : null;
}

/** A table with a field that keeps the rows whose words hold all that was typed. */
export function FilteredTable<T>({
  words,
  from,
  ...table
}: TableProps<T> & { words: (row: T) => string; from: { items: unknown; problem: unknown } }) {
  const [typed, setTyped] = useState("");
  const id = useId();
  const wanted = typed.toLowerCase().split(/\s+/).filter(Boolean);
  const rows = wanted.length > 0 ? table.rows.filter((row) => wanted.every((word) => words(row).toLowerCase().includes(word))) : table.rows;
  if (table.rows.length === 0 && (!from.items || from.problem)) return <Waiting error={from.problem} />;
  return (
    <div class="card">
      <div class="filter">
        <label for={id}>{t("Filter", "筛选")}</label>
        <input id={id} type="search" value={typed} onInput={(event) => setTyped(event.currentTarget.value)} />
      </div>
      <Table key={typed} {...table} rows={rows} empty={typed ? t("Nothing matches.", "没有匹配项。") : table.empty} />
    </div>
  );
}

/** These conditions are there to say that something is wrong. */
const warnings = ["Conflict", "NamesTaken", "LeftBehind", "Notice", "Diverged", "Reconciling", "Stalled", "RegionEvacuated"];

export function Conditions({ of = [] }: { of: Condition[] | undefined }) {
  const state = ({ type, status }: Condition): Health => {
    if (status === "Unknown") return { tone: "unknown", label: t("Not known", "未知") };
    return { tone: (status === "True") === warnings.includes(type) ? "warn" : "good", label: status === "True" ? t("Yes", "是") : t("No", "否") };
  };
  const columns: Column<Condition>[] = [
    [t("Condition", "条件"), (c) => conditionName(c.type)],
    [t("State", "状态"), (c) => <State of={state(c)} />],
    [t("Message", "Hub 说明"), (c) => <Said text={c.message} />],
  ];
  return <Table rows={of} columns={columns} empty={t("Not assessed yet.", "尚未评估。")} />;
}

/** key is NAME or NAMESPACE/NAME. */
export const Link = ({ page, name }: { page: string; name: string | undefined }) =>
  name ? <a href={to([page, ...name.split("/")])}>{name}</a> : null;

export function Links({ page, names }: { page: string; names: string[] | undefined }) {
  return <>{names?.map((name, i) => [i > 0 && ", ", <Link page={page} name={name} />])}</>;
}

export function Tabs({ name, tabs }: { name: string; tabs: [label: string, address: string, current: boolean][] }) {
  return (
    <nav class="tabs" aria-label={name}>
      {tabs.map(([label, address, current]) => (
        <a href={address} aria-current={current ? "page" : undefined}>
          {label}
        </a>
      ))}
    </nav>
  );
}
