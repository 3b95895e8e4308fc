/** Items of requests to books, for tests that build one situation on a rig. */
import {
  type AccountKey,
  accountsOf,
  BookOperation,
  blankEntry,
  type Entry,
  encodeEntry,
  type Item,
  Kind,
  type Line,
  listWord,
  text,
} from "../reference/books/wire.ts";
import { Rig } from "./rig.ts";

export const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index));

export function chartItem(currencies = 1, accounts: object = { "*": { type: "asset" } }): Item {
  const chart = {
    zone: "UTC",
    currencies: Object.fromEntries(times(currencies, (index) => [`C${index}`, 0])),
    accounts,
  };
  return { kind: Kind.chart, content: [0].concat(text(JSON.stringify(chart))) };
}

export function entryItem(key: string, lines: Line[], fields: Partial<Entry> = {}): Item {
  const entry = {
    ...blankEntry,
    key,
    lines,
    hasLines: lines.length > 0,
    accounts: accountsOf(lines),
    ...fields,
  };
  return { kind: Kind.entry, content: encodeEntry(entry) };
}

/** Marks the entries as one list. */
export function listOf(...entries: Item[]): Item[] {
  return entries.map(({ kind, content }, position) => {
    const mark = listWord({ ...blankEntry, position, size: entries.length });
    return { kind, content: content.with(0, content[0]! + mark) };
  });
}

/** The fields of an entry with these lines that expects a branch to have between `min` and `max` available. */
export function guarded(lines: Line[], account: AccountKey, min: bigint, max = min) {
  return {
    accounts: [...new Set([...accountsOf(lines), account])],
    expectations: [{ account, flags: 8 + 3, version: 0n, min, max }],
  };
}

export function openRig(): Rig {
  const rig = new Rig(1, { cutRows: 4000 });
  rig.send(BookOperation.change, chartItem());
  return rig;
}

export const one: Line = { debit: "0 a", credit: "0 b", amount: 1n };
