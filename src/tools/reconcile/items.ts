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
export const isEntry = (item: StatementItem | BookItem): item is BookItem => "key" in item;
export const isPair = ({ rows, entries }: Group): boolean =>
  rows.length === 1 && entries.length === 1;

/**
 * One group for each key that both sides have. An item is in a group once, even if it repeats the key.
 * There may be a million, so each iteration makes them anew from one short list for each key.
 */
export function groupsBy(
  { rows, entries }: Group,
  keysOfRow: (row: Item) => readonly string[],
  keysOfEntry = keysOfRow,
): Iterable<Group> {
  if (!entries.some((entry) => keysOfEntry(entry).length > 0)) return [];
  const lists = new Map<string, (StatementItem | BookItem)[]>();
  const add = (key: string, item: StatementItem | BookItem): void => {
    const list = lists.get(key);
    if (list === undefined) {
      if (!isEntry(item)) lists.set(key, [item]);
    } else if (list.at(-1) !== item) {
      // `push` would make room for 17 items, and most lists end with two.
      if (list.length === 1) lists.set(key, [list[0]!, item]);
      else list.push(item);
    }
  };
  for (const row of rows) for (const key of keysOfRow(row)) add(key, row);
  if (lists.size === 0) return [];
  for (const entry of entries) for (const key of keysOfEntry(entry)) add(key, entry);
  return {
    *[Symbol.iterator]() {
      for (const list of lists.values()) {
        const at = list.findIndex(isEntry);
        if (at > 0) yield { rows: list.slice(0, at), entries: list.slice(at) } as Group;
      }
    },
  };
}

export function filtered({ rows, entries }: Group, keeps: (item: Item) => boolean): Group {
  return { rows: rows.filter(keeps), entries: entries.filter(keeps) };
}
