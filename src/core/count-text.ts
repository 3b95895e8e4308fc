/** `1,234,567`. */
export function formatCount(value: number | bigint): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: 0 });
}
