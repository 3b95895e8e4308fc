/** What both sides of a reconciliation consist of: the rows of a statement, and the entries of an account. */
import { dayMs } from "../../protocol/books/texts.ts";
import type { Day } from "../../protocol/books/values.ts";

/** A number in a text, a key, a tag or a reference column. */
export interface Mention {
  /** Such as `cheque`, the letters before the number, or the name of its tag. Empty if nothing tells. */
  readonly kind: string;
  readonly value: string;
  /** A `word` may be anything, such as a year. A `counter` is a short number in a key, such as that of `payout-1`. */
  readonly weight: "reference" | "counter" | "word";
}

export interface Item {
  /** Since 1970. */
  readonly day: number;
  /** What it adds to the account's balance, in the currency's smallest unit. */
  units: bigint;
  readonly memo: string;
  /** Texts that identify it, as `referenceKey` gives them: reference columns, or a key and the values of tags. */
  readonly references: readonly string[];
  readonly mentions: readonly Mention[];
}

export interface StatementItem extends Item {
  readonly line: number;
  /** As it is written. */
  readonly reference: string;
}

export interface BookItem extends Item {
  readonly key: string;
  readonly reverses: string | undefined;
  /** The amounts of its lines on the account, if it has several. */
  readonly parts?: readonly bigint[] | undefined;
}

/** Each side is in the order of its days. */
export interface Group {
  readonly rows: StatementItem[];
  readonly entries: BookItem[];
}

/** Both ends are included. */
export interface Span {
  readonly from: number;
  readonly through: number;
}

/** Characters of a memo that are shown and searched, and of a reference. */
export const textMax = 256;
/** Saves an array for each item. */
export const none: readonly never[] = [];

export const dayNumber = (date: Day): number => Date.parse(date) / dayMs;
export const dateOf = (day: number): Day => new Date(day * dayMs).toISOString().slice(0, 10);
export const isWithin = ({ day }: Pick<Item, "day">, span: Span): boolean =>
  day >= span.from && day <= span.through;
export const byDay = (a: Item, b: Item): number => a.day - b.day;
export const sumOf = (items: readonly Item[]): bigint =>
  items.reduce((sum, { units }) => sum + units, 0n);
/** What the statement has more than the books. */
export const excessOf = ({ rows, entries }: Group): bigint => sumOf(rows) - sumOf(entries);

/** Always a copy, because even a short slice would keep its whole part of the file in memory. */
export const shortened = (text: string): string =>
  text && Buffer.from(text.length <= textMax ? text : `${text.slice(0, textMax)}…`).toString();

/** Banks change the case, and spreadsheets drop leading zeros. */
export const referenceKey = (text: string): string =>
  text.toLowerCase().replace(/^#?0*(?=\d+$)/, "");

/** Text, because a `Map` hashes only the low bits of a bigint. */
export const amountKey = ({ units }: Item): string => String(units);
export const withAmount = (item: Item, texts: readonly string[]): string[] =>
  texts.map((text) => `${item.units} ${text}`);
export const isPair = ({ rows, entries }: Group): boolean =>
  rows.length === 1 && entries.length === 1;

/** One group for each key that both sides have. An item is in a group once, even if it repeats the key. */
export function groupsBy(
  { rows, entries }: Group,
  keysOfRow: (row: Item) => readonly string[],
  keysOfEntry = keysOfRow,
): Group[] {
  if (entries.length === 0) return [];
  const groups = new Map<string, Group>();
  for (const row of rows) {
    for (const key of keysOfRow(row)) {
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { rows: [row], entries: [] });
      else if (group.rows.at(-1) !== row) group.rows.push(row);
    }
  }
  if (groups.size === 0) return [];
  for (const entry of entries) {
    for (const key of keysOfEntry(entry)) {
      const group = groups.get(key);
      if (group === undefined || group.entries.at(-1) === entry) continue;
      // `push` would make room for 17 entries, and most groups get one.
      if (group.entries.length === 0) groups.set(key, { rows: group.rows, entries: [entry] });
      else group.entries.push(entry);
    }
  }
  return [...groups.values()].filter((group) => group.entries.length > 0);
}

export function filtered({ rows, entries }: Group, keeps: (item: Item) => boolean): Group {
  return { rows: rows.filter(keeps), entries: entries.filter(keeps) };
}
