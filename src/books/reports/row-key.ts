/**
 * The key of a row in a window (row-window.ts). Keys sort by name, then by type, then by dimension, with `null` last. No
 * name has a control character. A tag may have any, so the two that a window forbids are replaced, in a way that keeps
 * the order.
 */
import type { Dimension } from "../reads/asked-tags.ts";

// Looking first is much faster than a replacement that finds nothing.
const escaped = (text: string): string =>
  /[\t\n\v]/.test(text)
    ? text.replace(/[\t\n\v]/g, (character) => `\v${character.charCodeAt(0).toString(16)}`)
    : text;
const unescaped = (text: string): string =>
  text.includes("\v")
    ? text.replace(/\v(.)/g, (_, digit: string) => String.fromCharCode(Number.parseInt(digit, 16)))
    : text;

/** @param rank - Of the type, below 10. @param dimension - Undefined in a report that is not divided. */
export function rowKey(account: string, rank: number, dimension: Dimension | undefined): string {
  const key = `${account}\0${rank}`;
  if (dimension === undefined) return key;
  return dimension === null ? `${key}~` : `${key}=${escaped(dimension)}`;
}

export function partsOfKey(key: string): { account: string; rank: number; dimension: Dimension } {
  const end = key.indexOf("\0");
  const dimension = key[end + 2] === "=" ? unescaped(key.slice(end + 3)) : null;
  return { account: key.slice(0, end), rank: Number(key[end + 1]), dimension };
}
