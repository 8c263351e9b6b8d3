import { duration, moment, t } from "../language";

/** A point without a value is a gap. */
export type Series = { name: string; points: { at: number; seconds: number | undefined }[]; line: boolean };

const colors = ["var(--accent)", "var(--ask)", "var(--good)", "var(--warn)", "var(--held)"];
const dashes = ["", "7 4", "2 3"];

/** The smallest of 1, 2, 5, 10, 20 and so on that is not below a value. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

/** Plots durations over time. Coordinates are percentages, so text and marks keep their size on every screen. */
export function Chart({ name, series, objective, empty }: { name: string; series: Series[]; objective: number | undefined; empty: string }) {
  const known = series.flatMap((one) => one.points).filter((point) => point.seconds !== undefined);
  if (known.length === 0) return <p class="quiet">{empty}</p>;
  const [first, last] = [Math.min(...known.map((point) => point.at)), Math.max(...known.map((point) => point.at))];
  const highest = Math.max(...known.map((point) => point.seconds!));
  const top = roundUp(Math.max(highest, objective ?? 0));
  const x = (at: number) => `${last === first ? 50 : 2 + (96 * (at - first)) / (last - first)}%`;
  const y = (seconds: number) => `${100 - (100 * seconds) / top}%`;
  const style = (i: number) => ({
    stroke: colors[i % colors.length],
    fill: colors[i % colors.length],
    "stroke-dasharray": dashes[i % dashes.length],
  });
  const marks = ({ name: label, points, line }: Series, i: number) =>
    points.map(({ at, seconds }, n) => {
      const before = points[n - 1];
      if (seconds === undefined) return null;
      return (
        <g {...style(i)}>
          {line && before?.seconds !== undefined && <line x1={x(before.at)} y1={y(before.seconds)} x2={x(at)} y2={y(seconds)} />}
          <circle cx={x(at)} cy={y(seconds)} r={line && points.length > 24 ? 1 : 4} stroke="none">
            <title>{`${label}: ${duration(seconds)}, ${moment(at)}`}</title>
          </circle>
        </g>
      );
    });
  return (
    <figure class="chart">
      <div class="scale" aria-hidden="true">
        {[top, top / 2, 0].map((seconds) => (
          <span>{duration(seconds)}</span>
        ))}
      </div>
      <svg role="img" aria-label={t(`${name}: at most ${duration(highest)}`, `${name}：最高 ${duration(highest)}`)}>
        {[0, top / 2, top].map((seconds) => (
          <line class="grid" x1="0" x2="100%" y1={y(seconds)} y2={y(seconds)} />
        ))}
        {objective !== undefined && <line class="objective" x1="0" x2="100%" y1={y(objective)} y2={y(objective)} />}
        {series.map(marks)}
      </svg>
      <div class="span">
        <time>{moment(first).slice(0, 16)}</time>
        {last > first && <time>{moment(last).slice(0, 16)}</time>}
      </div>
      <figcaption>
        {series.map((one, i) => (
          <span>
            <svg aria-hidden="true" {...style(i)}>
              {one.line ? <line x1="0" x2="100%" y1="50%" y2="50%" /> : <circle cx="50%" cy="50%" r={4} stroke="none" />}
            </svg>
            {one.name}
          </span>
        ))}
        {objective !== undefined && (
          <span>
            <svg aria-hidden="true">
              <line class="objective" x1="0" x2="100%" y1="50%" y2="50%" />
            </svg>
            {t(`Objective: ${duration(objective)}`, `目标：${duration(objective)}`)}
          </span>
        )}
      </figcaption>
    </figure>
  );
}
