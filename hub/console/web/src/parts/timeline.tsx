import type { RecoveryRun } from "api-types";
import { second } from "../hub/fleet";
import { duration, exactClock, t } from "../language";
import { isOpen } from "../model/health";
import { timelineOf } from "../model/timeline";
import { Link } from "./layout";
import { Mark, Said } from "./state";

/** The steps of a run, each with a bar on the run's own span of time. */
export function Timeline({ run }: { run: RecoveryRun }) {
  const entries = timelineOf(run, isOpen(run) ? second.value : 0);
  if (entries.length === 0) return <p class="quiet">{t("Nothing has happened yet.", "尚未开始。")}</p>;
  const begin = entries[0]!.start;
  const span = Math.max(1, ...entries.map((entry) => (entry.end ?? entry.start) - begin));
  const share = (milliseconds: number) => `${(100 * milliseconds) / span}%`;
  return (
    <ol class="timeline">
      {entries.map(({ tone, label, title, where, message, run, start, end }) => {
        const took = end === undefined ? undefined : Math.max(0, end - start);
        return (
          <li class={tone}>
            <time>{exactClock(start)}</time>
            <Mark tone={tone} />
            <div>
              <strong>{title}</strong> <span class="quiet">{where}</span> <Link page="runs" name={run} />
              <Said text={message} />
            </div>
            <span class="took">{took !== undefined && `${label} · ${duration(took / 1000)}`}</span>
            <span class="track">
              <i
                class={took === undefined ? "moment" : ""}
                style={{ left: share(start - begin), width: took === undefined ? undefined : share(took) }}
              />
            </span>
          </li>
        );
      })}
    </ol>
  );
}
