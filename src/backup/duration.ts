/** Reads the durations of a backup's settings, for the command and for `ledger.backup` alike. */

const unitMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

export const durationRule =
  "a whole number of seconds, minutes, hours or days, such as 5s, 10m, 6h or 30d";

/** Milliseconds, or null. */
export function readDuration(text: string): number | null {
  const match = /^([1-9]\d{0,5})(ms|s|m|h|d)$/.exec(text);
  return match && Number(match[1]) * unitMs[match[2]!]!;
}
