/** Nanoseconds since 1970 as `2026-12-20T21:04:05.123456789Z`. It has all digits and the zone, so options accept it. */
export function formatTimestamp(ns: bigint): string {
  const text = new Date(Number(ns / 1_000_000n)).toISOString().slice(0, -1);
  return `${text}${String(ns % 1_000_000n).padStart(6, "0")}Z`;
}
