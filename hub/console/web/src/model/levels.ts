// The level of a standard that a measured recovery reaches (../../levels.yaml).
export type Level = { name: string; rtoSeconds?: number; rpoSeconds?: number };
export type Standard = { name: string; levels: Level[] };

/**
 * Reads the bound from the RPO of a run's evidence. Any form but the two that the engine writes for a
 * sure bound is no bound: a report must not claim a level by a guess.
 */
export function lossSeconds(rpo: string): number | undefined {
  const found = rpo === "0" ? "0" : /^at most (\d+) s\b/.exec(rpo)?.[1];
  return found === undefined ? undefined : Number(found);
}

export const levelReached = (standard: Standard, rto: number, rpo: number): Level | undefined =>
  standard.levels.find((level) => rto <= (level.rtoSeconds ?? Infinity) && rpo <= (level.rpoSeconds ?? Infinity));
