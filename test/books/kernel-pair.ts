import { expect } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Counted } from "../../src/ledger/books/kernel-memory.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { entryAt } from "../../src/protocol/books/envelope.ts";
import { listSize } from "../../src/protocol/books/marks.ts";
import type { SortedIndex } from "../../src/storage/runs/sorted-index.ts";
import {
  BookOperation,
  type BookRequest,
  dayAt,
  decodeResults,
  type Entry,
  type Item,
  type Line,
} from "../reference/books/wire.ts";
import { chartItem, entryItem, one, times } from "./items.ts";
import { Rig } from "./rig.ts";

const addon = loadAddon()!;
const { post, change } = BookOperation;

function entriesInMemory({ active, entryWords }: SortedIndex): string[] {
  return [...active.segments, { words: active.tailWords, count: active.tailCount }]
    .flatMap(({ words, count }) =>
      times(count, (index) => words.subarray(index * entryWords, (index + 1) * entryWords).join()),
    )
    .sort();
}

export class Pair {
  readonly rig: Rig;
  /**
   * Entries that the kernel has booked: all, those after a stop for day trees or untouched pages, ends of holds, and those
   * of lists. The last count is that of the accounts that it has opened.
   */
  readonly byKernel = { all: 0, late: 0, untouched: 0, settling: 0, listed: 0, opened: 0 };
  private keys = 0;

  /** With an odd seed, the kernel's ledger is the one that has no caches and loses power. */
  constructor(seed: number, level: number) {
    this.rig = new Rig(seed, { twin: true, level, cutRows: 1000 });
    const field = (work: Float64Array, name: string) =>
      new Uint32Array(work.buffer, addon.entryWorkFields[name]!.atBytes);
    const counting: typeof addon = {
      ...addon,
      bookEntries: (...values) => {
        const [work, first, , prepared] = values;
        const isLate = field(work, "late")[0] !== 0;
        if (prepared === 1) this.byKernel[isLate ? "late" : "untouched"] += 1;
        const count = addon.bookEntries(...values);
        this.byKernel.all += count;
        for (const keys of field(work, "item_keys").subarray(first, first + count))
          this.byKernel.settling += keys - 1;
        for (const at of field(work, "item_at").subarray(first, first + count))
          if (listSize(values[18][entryAt(values[18], at)]!) > 0) this.byKernel.listed += 1;
        this.byKernel.opened += field(work, "counts")[Counted.accounts]!;
        return count;
      },
    };
    for (const [index, harness] of this.harnesses.entries()) {
      harness.kernels = (seed + index) % 2 === 1 ? counting : null;
      Object.assign(harness.machine["bookOptions"], { kernels: harness.kernels });
    }
  }

  private get harnesses() {
    return [this.rig.harness, this.rig["twins"][0]!];
  }

  get today(): number {
    return dayAt(this.rig.harness.clock);
  }

  submit(operation: number, body: Uint8Array): Uint8Array {
    const reply = this.rig.submit(operation, body);
    const [first, other] = this.harnesses.map((harness) => harness["takeSnapshot"]());
    expect(first).toEqual(other);
    return reply;
  }

  /** Returns the statuses, and how many of the entries the kernel has booked. */
  post(items: Item[], fields: Partial<BookRequest> = {}): [string[], number] {
    const before = this.byKernel.all;
    const results = decodeResults(this.submit(post, this.rig.bodyOf(items, fields)))!;
    return [results.map(({ status }) => status), this.byKernel.all - before];
  }

  entry(lines: Line[], fields: Partial<Entry> = {}): Item {
    this.keys += 1;
    return entryItem(`key ${this.keys}`, lines, fields);
  }

  /** Books as many holds, and returns for each the fields of an entry that settles it. */
  holds(count: number, lines = [one], fields: Partial<Entry> = {}): Partial<Entry>[] {
    const first = this.keys + 1;
    this.post(times(count, () => this.entry(lines, { hold: true, ...fields })));
    return times(count, (index) => ({ settles: true, link: `key ${first + index}` }));
  }

  /** Checkpoints have the index entries up to the last cut. The others are still in memory. */
  compare(): void {
    for (let op = 0; op < 48; op += 1) this.post([]);
    this.rig.compareAll();
    const [first, other] = this.harnesses.map(({ store: { books } }) =>
      [books.keys.ids, books.times, books.terms, books.postingTerms].map(entriesInMemory),
    );
    expect(first).toEqual(other);
  }
}

/** Its accounts "0 a" and "0 b" are open. */
export function openPair(level = levelLatest.number, accounts?: object): Pair {
  const pair = new Pair(2, level);
  pair.rig.send(change, chartItem(2, accounts));
  pair.post([pair.entry([{ ...one, amount: 0n }])]);
  return pair;
}

export const move = (debit: string, credit: string, amount = 1n): Line[] => [
  { debit: `0 ${debit}`, credit: `0 ${credit}`, amount },
];
