import type { KeySpace, RecoveryRun, v1Run } from "api-types";
import { Fragment } from "preact";
import { duration, t } from "../language";
import {
  parseSlots,
  pauseOf,
  segmentsOf,
  sizeOf,
  slotCount,
  slotMoveHealth,
  slotMovesOf,
  spanText,
  type Segment,
  type SlotMove,
} from "../model/cells";
import { Card, Table, type Column } from "./layout";
import { ShareBar } from "./share";
import { Said, State } from "./state";

const stateNames = () => ({
  owned: t("Accepts writes", "接受写入"),
  leaving: t("Being copied, still accepts writes", "正在迁出，仍接受写入"),
  arriving: t("Receives the copy", "正在迁入"),
  closed: t("Writes are paused", "写入已暂停"),
});

function stateIn(cell: string, segment: Segment) {
  if (segment.cell !== cell) return "arriving";
  return segment.closed ? "closed" : segment.movingTo ? "leaving" : "owned";
}

/** Each cell has a track of all slots, so that no color is needed to tell cells apart. */
export function SlotMap({ of, only }: { of: KeySpace; only?: string[] }) {
  const [segments, names] = [segmentsOf(of), stateNames()];
  if (segments.length === 0) return <p class="quiet">{t("The hub has not assigned the slots yet.", "Hub 尚未分配槽位。")}</p>;
  const percent = (slots: number) => `${(100 * slots) / slotCount(of)}%`;
  const track = (cell: string) => {
    const own = segments.filter((segment) => segment.cell === cell || segment.movingTo === cell);
    const describe = (segment: Segment) => `${spanText(segment)}: ${names[stateIn(cell, segment)]}`;
    return (
      <Fragment key={cell}>
        <span class="name">{cell}</span>
        <div class="slot-track" role="img" aria-label={`${cell} ${own.map(describe).join("; ")}`}>
          {own.map((segment) => (
            <i class={stateIn(cell, segment)} title={describe(segment)} style={{ left: percent(segment.first), width: percent(sizeOf([segment])) }} />
          ))}
        </div>
      </Fragment>
    );
  };
  return (
    <div class="slot-map">
      {(only ?? of.spec.cells.filter((cell) => cell.role !== "Global").map((cell) => cell.name)).map(track)}
      <div class="slot-axis quiet" aria-hidden="true">
        <span>0</span>
        <span>{slotCount(of) - 1}</span>
      </div>
      {of.status?.move && (
        <ul class="slot-legend quiet" aria-hidden="true">
          {Object.entries(names).map(([state, name]) => (
            <li>
              <i class={state} />
              {name}
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

function CopiedRows({ move: { phase, digest, rows = 0, copiedRows = 0 } }: { move: SlotMove }) {
  if (phase !== "Copying") return <>{digest ? rows.toLocaleString("en") : "–"}</>;
  const [copied, total] = [copiedRows, Math.max(rows, copiedRows)].map((count) => count.toLocaleString("en"));
  return (
    <ShareBar label={t(`${copied} of about ${total}`, `${copied} / 约 ${total}`)} percent={(100 * copiedRows) / Math.max(1, rows, copiedRows)} />
  );
}

/** The spaces let a long list wrap. */
export const slotsText = (slots: string): string => slots.replaceAll(",", ", ");

export const slotMoveColumns = (): Column<SlotMove>[] => [
  [t("Slots", "槽位"), (move) => slotsText(move.slots)],
  [t("Direction", "方向"), (move) => `${move.from} → ${move.to}`],
  [t("State", "状态"), (move) => [<State of={slotMoveHealth(move)} />, <Said text={move.message} />]],
  [t("Rows", "行数"), (move) => <CopiedRows move={move} />],
  [t("Write pause", "写入暂停"), (move) => (pauseOf(move) === undefined ? "–" : duration(pauseOf(move)!))],
];

export function SlotMoves({ run }: { run: RecoveryRun }) {
  return (
    <Card title={t("Moves", "迁移明细")}>
      <Table rows={slotMovesOf(run)} columns={slotMoveColumns()} pageSize={Infinity} />
    </Card>
  );
}

/** Shows the result of a dry run. */
export function PlannedMoves({ run }: { run: v1Run }) {
  return (
    <Table
      rows={run.slotMoves}
      pageSize={Infinity}
      columns={[
        [t("Planned move", "计划的迁移"), (move) => `${move.source} → ${move.target}`],
        [t("Slots", "槽位"), (move) => slotsText(move.slots)],
        [t("Count", "数量"), (move) => sizeOf(parseSlots(move.slots))],
      ]}
    />
  );
}
