/**
 * Requests to books that travel as one (protocol/books/bundle.ts). Each waits in a batch of its own until the session has
 * room, and keeps it, so that it can be sent again in other company.
 *
 * Invariants:
 * - A bundle begins with the oldest batch. Later ones may pass a batch that does not fit, which then is the next to go.
 * - The sections of one call stay together, and each follows the one before.
 * - Each item takes at least four rows, so the limit on rows also keeps a bundle within its limit on items.
 */
import { headerSize, headerWords } from "../core/limits.ts";
import {
  hasSoundTable,
  SectionCursor,
  sectionsMax,
  sectionWord,
  tableCells,
} from "../protocol/books/bundle.ts";
import { roomMax } from "../protocol/books/envelope.ts";
import { cellWords } from "../protocol/books/format.ts";
import { bundleFor } from "../protocol/operations.ts";
import type { Batch, BatchCall, Section } from "./batch.ts";
import { allocateMemory, type Memory } from "./fields.ts";
import type { Rejection } from "./link.ts";

const cellSize = 4 * cellWords;

const sectionsOf = ({ calls }: Batch): readonly Section[] => calls[0]!.sections!;

export const mayShare = (batch: Batch): boolean =>
  !batch.isSuspect && batch.calls[0]!.sections !== undefined;

/** The table that a call needs even if it travels alone. */
export const ownTableCells = ({ sections }: BatchCall): number =>
  sections === undefined || sections.length === 1 ? 0 : tableCells(sections.length);

/** Returns `first`, and behind it those of `waiting` that can travel with it. */
export function gather(first: Batch, waiting: readonly Batch[], sizeLimit: number): Batch[] {
  const operation = bundleFor(first.operation);
  let [count, cells, rows] = [0, 0, 0];
  const admits = (batch: Batch): boolean => {
    if (!mayShare(batch) || bundleFor(batch.operation) !== operation) return false;
    const sections = sectionsOf(batch);
    const table = tableCells(count + sections.length);
    const allRows = sections.reduce((sum, section) => sum + section.rows, rows);
    if (count + sections.length > sectionsMax || table + allRows > roomMax) return false;
    if (cellSize * (table + cells + batch.events) > sizeLimit) return false;
    count += sections.length;
    cells += batch.events;
    rows = allRows;
    return true;
  };
  if (!admits(first)) return [first];
  return [first, ...waiting.filter((batch) => batch !== first && admits(batch))];
}

/** The size of the message for these batches, or a little more. */
export function packedSize(members: readonly Batch[]): number {
  const sections = members.reduce((sum, { calls }) => sum + (calls[0]!.sections?.length ?? 0), 0);
  return members.reduce(
    (sum, { size }) => sum + size,
    headerSize + cellSize * tableCells(sections),
  );
}

/** The message for these batches, which were gathered. */
export function pack(members: readonly Batch[]): Batch | Bundle {
  const first = members[0]!;
  if (members.length > 1 || ownTableCells(first.calls[0]!) > 0) return new Bundle(members);
  first.seal();
  return first;
}

/** Whether the server has named each call. If it named none, all count, or the request would be rejected forever. */
export function namedIn(rejection: Rejection, calls: readonly BatchCall[]): boolean[] {
  let part = 0;
  const named = calls.map((call) => (call.sections ?? [call]).map(() => rejection.marks(part++)));
  const namesAny = named.flat().includes(true);
  return named.map((parts) => !namesAny || parts.includes(true));
}

export class Bundle {
  readonly operation: number;
  readonly memory: Memory;
  readonly bodySize: number;
  /** One for each member. */
  readonly calls: readonly BatchCall[];
  readonly events: number;
  /** The word of a reply at which the results begin. */
  readonly resultsAt: number;

  constructor(readonly members: readonly Batch[]) {
    const count = members.reduce((sum, batch) => sum + sectionsOf(batch).length, 0);
    this.operation = bundleFor(members[0]!.operation);
    this.calls = members.map(({ calls }) => calls[0]!);
    this.events = members.reduce((sum, { events }) => sum + events, 0);
    this.resultsAt = headerWords + cellWords * tableCells(count);
    this.bodySize = cellSize * (tableCells(count) + this.events);
    this.memory = allocateMemory(headerSize + this.bodySize);
    const { words } = this.memory;
    let [tableAt, at] = [headerWords, this.resultsAt];
    words.fill(0, tableAt, at);
    words[tableAt++] = count;
    for (const batch of members) {
      for (const [index, { cells, operation }] of sectionsOf(batch).entries())
        words[tableAt++] = sectionWord(cells, operation, index > 0);
      const length = cellWords * batch.events;
      words.set(batch.memory.words.subarray(headerWords, headerWords + length), at);
      at += length;
    }
  }

  /** The cells that a reply has for each call: 0 if it was not executed. Null if the reply does not match the calls. */
  countResults({ words }: Memory, length: number): number[] | null {
    if (!hasSoundTable(words, headerSize, length)) return null;
    if (words[headerWords] !== this.memory.words[headerWords]) return null;
    const replies = new SectionCursor().begin(this.operation, words, headerSize, length);
    const counts: number[] = [];
    for (const { sections, results } of this.calls) {
      let cells = 0;
      let hasEnded = false;
      for (const { operation } of sections!) {
        replies.next();
        if (replies.cells > 0 && (hasEnded || replies.operation !== operation)) return null;
        hasEnded = replies.cells === 0;
        cells += replies.cells;
      }
      if (cells > results) return null;
      counts.push(cells);
    }
    return counts[0] === 0 ? null : counts;
  }
}
