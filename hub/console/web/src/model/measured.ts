// The measured figures of a run, as hub/api/v1alpha1 defines them.
import type { RecoveryRun } from "api-types";

const unknownLossSeconds = 10 * 365 * 24 * 3600;

/** As Measured.RTO: runs of earlier releases have a write pause that is longer than their rtoSeconds. */
export function rtoOf({ status }: RecoveryRun): number | undefined {
  const { rtoSeconds, pauseSeconds = "0" } = status?.measured ?? {};
  return rtoSeconds ? Math.max(Number(rtoSeconds), Number(pauseSeconds)) : undefined;
}

/** The RTO, or the write pause of a planned move that has returned to its source. */
export const outageOf = (run: RecoveryRun): number | undefined => rtoOf(run) ?? secondsOf(run.status?.measured?.pauseSeconds);

/** As RecoveryRunStatus.LossBound; undefined if nothing bounds the loss. */
export function rpoOf({ status }: RecoveryRun): number | undefined {
  const { loss, datasets = [], timeline } = status ?? {};
  const lost = loss?.possible ? Math.max(0, ...datasets.map((dataset) => dataset.lossSeconds ?? loss.seconds ?? 0)) : 0;
  if (lost > 0) return lost < unknownLossSeconds ? lost : undefined;
  return timeline?.closingAt || datasets.every((dataset) => !dataset.unenforced) ? 0 : undefined;
}

/** Reads "1.5" and the API's "1.5s". */
export const secondsOf = (text: string | undefined): number | undefined => (text ? parseFloat(text) : undefined);
