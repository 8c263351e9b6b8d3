// The slot map, the shares and the health of a KeySpace.
import type { KeySpace, RecoveryRun } from "api-types";
import { t } from "../language";
import { condition, worstFirst, type Condition, type Health, type Tone } from "./health";
import { conditionName, slotPhaseName } from "./words";

export type SlotMove = NonNullable<NonNullable<KeySpace["status"]>["move"]>;
export type Span = { first: number; last: number };
/** Consecutive slots in one state. movingTo is set from the start of a move, and closed only during its write pause. */
export type Segment = Span & { cell: string; movingTo: string | undefined; closed: boolean };

export const slotCount = ({ spec }: KeySpace): number => spec.slots ?? 1000;
export const sizeOf = (spans: Span[]): number => spans.reduce((sum, { first, last }) => sum + last - first + 1, 0);
export const percentOf = (k: KeySpace, slots: number): number => Number(((100 * slots) / slotCount(k)).toFixed(1));
export const spanText = ({ first, last }: Span): string => (first === last ? `${first}` : `${first}-${last}`);

/** Reads a list that the hub has validated, such as "0-399,512". */
export const parseSlots = (text: string): Span[] =>
  text.split(",").map((part) => {
    const [first = 0, last = first] = part.split("-").map(Number);
    return { first, last };
  });

/** The slot map without pinned keys. */
export function segmentsOf(k: KeySpace): Segment[] {
  const { ranges = [], move } = k.status ?? {};
  const moving = move && !["Moved", "Returned"].includes(move.phase ?? "") ? parseSlots(move.slots) : [];
  // The map already shows the slots as open while the hub waits for their owner to confirm it.
  const reopening = move?.phase === "Opening" || move?.phase === "Returning";
  const segments: Segment[] = [];
  for (const range of ranges) {
    for (let slot = range.first; slot <= Math.min(range.last, slotCount(k) - 1); slot++) {
      const moves = moving.some(({ first, last }) => first <= slot && slot <= last);
      const movingTo = range.movingTo ?? (moves && !reopening ? move?.to : undefined);
      const [closed, previous] = [Boolean(range.movingTo) || (moves && reopening), segments.at(-1)];
      if (previous?.cell === range.cell && previous.movingTo === movingTo && previous.closed === closed) previous.last = slot;
      else segments.push({ first: slot, last: slot, cell: range.cell, movingTo, closed });
    }
  }
  return segments;
}

/** The percentage of the slots whose primary is in each center. */
export function centerShares(k: KeySpace): Map<string, number> {
  const slots = new Map<string, number>();
  for (const cell of k.status?.cells ?? []) if (cell.center) slots.set(cell.center, (slots.get(cell.center) ?? 0) + (cell.slots ?? 0));
  return new Map([...slots].sort(([a], [b]) => a.localeCompare(b)).map(([center, count]) => [center, percentOf(k, count)]));
}

/** Returns every condition that is not True, including those of a newer hub. The worst problem is first. */
export function keySpaceProblems(k: KeySpace): Health[] {
  const labels: Record<string, string> = {
    Ready: t("Not ready", "未就绪"),
    LossReconciled: t("Cells may disagree after lost writes", "写入丢失后各单元可能不一致"),
    SchemaValid: t("The schema has findings", "表结构存在问题"),
    TemplateApplied: t("The template is not applied", "模板未能应用"),
    SurvivesCenterLoss: t("Would not survive the loss of a center", "无法承受单个数据中心故障"),
  };
  const problem = ({ type, status, message }: Condition): Health => {
    const name = conditionName(type);
    return status === "False"
      ? { tone: "warn", label: labels[type] ?? t(`${name}: No`, `${name}：否`), message }
      : { tone: "unknown", label: t(`${name}: Not known`, `${name}：未知`), message };
  };
  const types = new Set([...Object.keys(labels), ...(k.status?.conditions ?? []).map(({ type }) => type)]);
  return [...types]
    .flatMap((type) => condition(k, type) ?? [])
    .filter(({ status }) => status !== "True")
    .map(problem)
    .sort(worstFirst);
}

export function keySpaceHealth(k: KeySpace): Health {
  const [problem] = keySpaceProblems(k);
  if (problem) return problem;
  if (condition(k, "Ready")?.status !== "True") return { tone: "unknown", label: t("Not assessed yet", "尚未评估") };
  if (k.status?.migration) return { tone: "busy", label: t("Migrating the schema", "正在变更表结构"), message: k.status.migration.message };
  return k.status?.move ? { tone: "busy", label: t("Moving slots", "正在迁移槽位") } : { tone: "good", label: t("Ready", "就绪") };
}

/** The state of each move of a run, including those that have not begun. */
export const slotMovesOf = ({ spec, status }: RecoveryRun): SlotMove[] => (spec.slots?.moves ?? []).map((move, i) => status?.slotMoves?.[i] ?? move);

export function slotMoveHealth({ phase = "Pending" }: SlotMove): Health {
  const tones: Record<string, Tone> = { Pending: "unknown", Moved: "good", Returning: "warn", Returned: "warn" };
  return { tone: tones[phase] ?? "busy", label: slotPhaseName(phase) };
}

/** The write pause in seconds, once the slots have opened again. */
export const pauseOf = ({ closedAt, openedAt }: SlotMove): number | undefined =>
  closedAt && openedAt ? Math.max(0, Date.parse(openedAt) - Date.parse(closedAt)) / 1000 : undefined;
