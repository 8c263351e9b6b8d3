import { some, t } from "../language";
import { worstFirst, type Health } from "../model/health";
import type { Node } from "../model/waves";
import { Graph } from "./graph";
import { State } from "./state";

/** Of a longer column the worst are drawn. */
const mostInColumn = 12;

type Drawn = { name: string | undefined; parallelism: number | undefined; columns: (Node & Health & { address: string })[][] };

/** Waves from left to right, with an arrow from each application to those that wait for it. */
export function Waves({ waves }: { waves: Drawn[] }) {
  const drawn = (column: Drawn["columns"][number]) => (column.length > mostInColumn ? column.toSorted(worstFirst).slice(0, mostInColumn) : column);
  const edges = waves.flatMap((wave) => wave.columns.flatMap(drawn)).flatMap((node) => node.after.map((from) => ({ from, to: node.key })));
  return (
    <Graph name={t("Waves and dependencies", "批次与依赖")} edges={edges}>
      {waves.map(({ name, parallelism, columns }, i) => (
        <div class="wave">
          <h3>
            <span class="number">{i + 1}</span> {name === undefined || name === "rest" ? t("All others", "其余应用") : name}{" "}
            <span class="quiet">{parallelism ? t(`${parallelism} at a time`, `每次 ${parallelism} 个`) : ""}</span>
          </h3>
          <div class="layers">
            {columns.length === 0 && <p class="quiet">{t("No application", "没有应用")}</p>}
            {columns.map((column) => (
              <ul class="layer">
                {drawn(column).map((node) => (
                  <li key={node.key} class={`node ${node.tone}`} data-node={node.key}>
                    <a href={node.address}>{node.key}</a>
                    <State of={node} />
                    {node.after.length > 0 && <small>{t(`after ${some(node.after, 2)}`, `依赖 ${some(node.after, 2)}`)}</small>}
                  </li>
                ))}
                {column.length > mostInColumn && (
                  <li class="quiet">{t(`and ${column.length - mostInColumn} more`, `另有 ${column.length - mostInColumn} 个`)}</li>
                )}
              </ul>
            ))}
          </div>
        </div>
      ))}
    </Graph>
  );
}
