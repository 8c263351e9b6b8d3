// The level of a standard that a measured recovery reaches (../../levels.yaml).
export type Level = { name: string; rtoSeconds?: number; rpoSeconds?: number };
export type Standard = { name: string; levels: Level[] };

export const levelReached = (standard: Standard, rto: number, rpo: number): Level | undefined =>
  standard.levels.find((level) => rto <= (level.rtoSeconds ?? Infinity) && rpo <= (level.rpoSeconds ?? Infinity));
