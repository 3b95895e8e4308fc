/**
 * An entry without lines of its own takes its amounts from its target, but has no memos. Its *origin* is the nearest entry
 * above it that has its own lines.
 *
 * If only holds without parts lead there, it has exactly the lines of its origin, and so it has those items. Parts and
 * reversals change the lines, and no record says by how much of each item. The items are then *lost*: a line that names one
 * is refused, because nothing could keep it to that item.
 */
import { assert } from "../../core/assert.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import {
  bookLimits,
  EntryFlag,
  linkFlags,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { none, type Work } from "./disk.ts";
import { type ItemLine, Items, itemLinesOf } from "./items.ts";
import { Chain } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, type LoadedRecords } from "./records.ts";

const head = recordLayout.word;

export interface Inherited {
  /** With the memos of the origin, unless its items are lost. */
  readonly lines: readonly ItemLine[];
  readonly isLost: (memo: string) => boolean;
}

const derivesLines = (flags: number): boolean =>
  (flags & linkFlags) !== 0 && (flags & EntryFlag.hasLines) === 0;

/** A test that allocates nothing. */
export const mayInherit = ({ flags, moves }: EntryView): boolean =>
  derivesLines(flags) && moves.lines > 1;

export class ItemOrigins {
  private readonly origin = new EntryView();

  constructor(private readonly parts: BookParts) {}

  /** For any loaded entry. It may replace `parts.loaded`, even if that is the record. */
  *find(record: LoadedRecords, entry: EntryView): Work<Inherited> {
    const { index, loaded, room } = this.parts;
    const lines = itemLinesOf(entry);
    const plain = { lines, isLost: () => false };
    if (!mayInherit(entry) || new Set(lines.map(({ pair }) => pair)).size === lines.length)
      return plain;
    let isExact = !entry.has(EntryFlag.reverses);
    let row = record.row(head.target);
    for (let depth = 0; ; depth += 1) {
      if (depth === bookLimits.changedEntries) return { lines, isLost: (memo) => memo !== "" };
      yield* loaded.load(row, 1);
      room.spend(1);
      const flags = loaded.word(recordHeadWords);
      const next = loaded.row(head.target);
      isExact &&= (yield* index.inChain(Chain.parts, row, 1)) === none;
      if (!derivesLines(flags)) break;
      row = next;
    }
    yield* loaded.load(row);
    assert(this.origin.openRecord(loaded.memory, 0), "a stored entry was checked");
    room.spend(cellsFor(loaded.word(head.words)));
    const stated = itemLinesOf(this.origin);
    if (!new Items(stated).areSeveral) return plain;
    if (isExact) {
      assert(stated.length === lines.length, "a hold without parts passes on all its lines");
      return { ...plain, lines: lines.map((line, at) => ({ ...line, memo: stated[at]!.memo })) };
    }
    const memos = new Set(stated.map(({ memo }) => memo));
    return { lines, isLost: (memo) => memo !== "" && memos.has(memo) };
  }
}
