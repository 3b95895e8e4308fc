/**
 * Timestamps are nanoseconds since 1970. Users read and write them as `2026-12-20T21:04:05.123456789Z`, with all
 * digits, so a printed value can be pasted into a filter. The zone is required: without it, the same text would mean
 * different moments in different places.
 */

const nsPerMs = 1_000_000n;

export function formatTimestamp(ns: bigint): string {
  const text = new Date(Number(ns / nsPerMs)).toISOString().slice(0, -1);
  return `${text}${String(ns % nsPerMs).padStart(6, "0")}Z`;
}

const pattern = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?(Z|[+-]\d\d:\d\d)$/i;

/** Whether it was meant as a date, and not as a number. */
export function looksLikeTime(text: string): boolean {
  return /^\d{1,4}[-./]\d{1,2}[-./]\d{1,4}|^\d{1,2}:\d\d/.test(text);
}

/** Undefined unless the text is a complete time with a zone. */
export function readTimestamp(text: string): bigint | undefined {
  const match = pattern.exec(text);
  if (match === null) return undefined;
  const [, date, time, seconds = "00", fraction = "", zone] = match;
  const local = Date.parse(`${date}T${time}:${seconds}Z`);
  // A day that the month does not have would roll over into the next month.
  if (Number.isNaN(local) || !new Date(local).toISOString().startsWith(date!)) return undefined;
  const ms = Date.parse(`${date}T${time}:${seconds}${zone!.toUpperCase()}`);
  if (Number.isNaN(ms) || ms < 0) return undefined;
  return BigInt(ms) * nsPerMs + BigInt(fraction.padEnd(9, "0"));
}
