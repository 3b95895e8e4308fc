/**
 * Adds up and sorts the rows of a report in bounded memory. The ledger lists accounts in the order in which they were
 * opened, so no row is known to be the first until all were read.
 *
 * Rows collect in a map. A full map becomes a sorted *run* of text blocks outside the JavaScript heap, and reading merges
 * the runs. When the blocks exceed their budget, the window gives up its greatest keys, and the caller reads the ledger
 * again for a window that begins there. So a report needs no temporary file.
 *
 * Invariants:
 * - Every key from `from` up to, but without, `end` has everything that was added to it.
 * - The least key is never given up, so each window makes progress.
 */
import { setImmediate } from "node:timers/promises";

export interface WindowBudgets {
  /** Amounts in the map. Sorting them blocks the thread for some milliseconds. */
  runAmounts: number;
  /** A merge has one block of each run in the heap. */
  blockCharacters: number;
  /** Of all blocks. A row with one period takes about 20 bytes more than its name. */
  bytes: number;
}

/** Tests shrink these. */
export const windowBudgets: WindowBudgets = {
  runAmounts: 2 ** 14,
  blockCharacters: 2 ** 12,
  bytes: 2 ** 26,
};

/** By slot. An absent one is zero. */
export type Amounts = Map<number, bigint>;
export type KeyedAmounts = readonly [key: string, amounts: Amounts];

interface Block {
  readonly firstKey: string;
  /** A line for each row: its key, then slots and amounts in turn, with tabs between them. */
  readonly bytes: Buffer;
}

/** Other work gets its turn after so many rows. */
export const turnRows = 4096;
/** Runs are merged once the new ones have this share of the budget. */
const looseShare = 1 / 16;

class RunWriter {
  bytes = 0;
  private readonly run: Block[] = [];
  private firstKey = "";
  private text = "";

  constructor(private readonly blockCharacters: number) {}

  /** In the order of their keys. */
  add([key, amounts]: KeyedAmounts): void {
    if (this.text === "") this.firstKey = key;
    this.text += this.text === "" ? key : `\n${key}`;
    for (const [slot, units] of amounts) this.text += `\t${slot}\t${units}`;
    if (this.text.length >= this.blockCharacters) this.endBlock();
  }

  finish(): Block[] {
    if (this.text !== "") this.endBlock();
    return this.run;
  }

  private endBlock(): void {
    const bytes = Buffer.from(this.text);
    this.run.push({ firstKey: this.firstKey, bytes });
    this.bytes += bytes.length;
    this.text = "";
  }
}

export class RowWindow {
  /** Where the next window begins. Undefined if this one has all the rest. */
  end: string | undefined;
  private readonly recent = new Map<string, Amounts>();
  private recentAmounts = 0;
  private readonly runs = new Set<Block[]>();
  private bytes = 0;
  /** Those that `compact` has left, and those that were written since. */
  private compactBytes = 0;
  private looseBytes = 0;

  constructor(
    private readonly from: string,
    private readonly budgets = windowBudgets,
  ) {}

  /** @param key - Without tabs and line feeds. */
  add(key: string, slot: number, units: bigint): void {
    if (units === 0n || key < this.from || this.isBeyond(key)) return;
    const amounts: Amounts = this.recent.get(key) ?? new Map();
    if (amounts.size === 0) this.recent.set(key, amounts);
    if (!amounts.has(slot)) this.recentAmounts += 1;
    addTo(amounts, slot, units);
    if (this.recentAmounts < this.budgets.runAmounts) return;
    this.writeRun();
    this.shrink();
  }

  /**
   * For a caller that adds to the same keys again and again, so that each may be in every run. It merges the runs whenever
   * they have doubled, and so keeps their size in proportion to the rows. Nothing may be added meanwhile.
   */
  async compact(): Promise<void> {
    if (this.looseBytes <= Math.max(this.compactBytes, looseShare * this.budgets.bytes)) return;
    const writer = new RunWriter(this.budgets.blockCharacters);
    const lists = Array.from(this.runs, (run) => rowsOfRun(drained(run)));
    let count = 0;
    for (const row of mergedAll(lists)) {
      if (this.isBeyond(row[0])) break;
      writer.add(row);
      count += 1;
      if (count % turnRows === 0) await setImmediate();
    }
    this.runs.clear();
    this.bytes = 0;
    this.addRun(writer);
    this.compactBytes = writer.bytes;
    this.looseBytes = 0;
  }

  /** By key. It can be called again. */
  *rows(): Generator<KeyedAmounts> {
    for (const row of mergedAll([...Array.from(this.runs, rowsOfRun), this.recentRows()])) {
      if (this.isBeyond(row[0])) return;
      yield row;
    }
  }

  /** Frees its memory, even if something still refers to it. */
  clear(): void {
    this.runs.clear();
    this.recent.clear();
  }

  private isBeyond(key: string): boolean {
    return this.end !== undefined && key >= this.end;
  }

  private *recentRows(): Generator<KeyedAmounts> {
    for (const key of [...this.recent.keys()].sort()) yield [key, this.recent.get(key)!];
  }

  private writeRun(): void {
    const writer = new RunWriter(this.budgets.blockCharacters);
    for (const row of this.recentRows()) writer.add(row);
    this.addRun(writer);
    this.looseBytes += writer.bytes;
    this.recent.clear();
    this.recentAmounts = 0;
  }

  private addRun(writer: RunWriter): void {
    const run = writer.finish();
    if (run.length > 0) this.runs.add(run);
    this.bytes += writer.bytes;
  }

  private shrink(): void {
    while (this.bytes > this.budgets.bytes) {
      const runs = [...this.runs];
      const run = runs.reduce((a, b) => (a.at(-1)!.firstKey > b.at(-1)!.firstKey ? a : b));
      const { firstKey, bytes } = run.at(-1)!;
      if (runs.every(([first]) => first!.firstKey === firstKey)) return;
      this.end = firstKey;
      this.bytes -= bytes.length;
      run.pop();
      if (run.length === 0) this.runs.delete(run);
    }
  }
}

function addTo(amounts: Amounts, slot: number, units: bigint): void {
  amounts.set(slot, (amounts.get(slot) ?? 0n) + units);
}

type Rows = Generator<KeyedAmounts, undefined>;

/** Lets go of each block that it has given. */
function* drained(run: Block[]): Generator<Block> {
  for (run.reverse(); run.length > 0;) yield run.pop()!;
}

function* rowsOfRun(run: Iterable<Block>): Rows {
  for (const { bytes } of run) {
    for (const line of bytes.toString().split("\n")) {
      const cells = line.split("\t");
      const amounts: Amounts = new Map();
      for (let at = 1; at < cells.length; at += 2)
        amounts.set(Number(cells[at]), BigInt(cells[at + 1]!));
      yield [cells[0]!, amounts];
    }
  }
}

function mergedAll(lists: readonly Rows[]): Rows {
  const half = lists.length >> 1;
  if (half === 0) return lists[0]!;
  return merged(mergedAll(lists.slice(0, half)), mergedAll(lists.slice(half)));
}

/** It changes rows only of `left`. The map's own rows are always on the right. */
function* merged(left: Rows, right: Rows): Rows {
  let other = right.next().value;
  for (const row of left) {
    for (; other !== undefined && other[0] <= row[0]; other = right.next().value) {
      if (other[0] < row[0]) yield other;
      else for (const [slot, units] of other[1]) addTo(row[1], slot, units);
    }
    yield row;
  }
  for (; other !== undefined; other = right.next().value) yield other;
}
