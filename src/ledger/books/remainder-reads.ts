/**
 * Shows an entry as its newest remainder (refunds.ts) has it at the moment of a page. No record changes after a bounce, so
 * only a read can.
 *
 * A reader without `QueryFlag.left` finds what is left at the end of the last reversal's record, and adds up all reversals
 * to tell the items apart. After a bounce, the first is outdated and the second gives too much. So that reader gets the
 * present amounts in that place, and the lines of such an entry without their memos.
 */
import { assert } from "../../core/assert.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import { absent } from "../../protocol/books/extensions.ts";
import {
  EntryFlag,
  leftMark,
  Outcome,
  QueryFlag,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import {
  remainderHead,
  remainderLine,
  remainderLineAt,
  unknownItem,
} from "../../protocol/books/remainders.ts";
import { textWords } from "../../protocol/books/words.ts";
import { none, type Work } from "./disk.ts";
import { Chain } from "./keys.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, type LoadedRecords } from "./records.ts";

const head = recordLayout.word;
/** As the length of the first memo, it makes a reader skip them all. */
const noText = 0xffff_ffff;

export class RemainderReads {
  private readonly entry = new EntryView();
  /** No later remainder follows the one that is loaded. */
  private isNewest = false;

  /** @param remainder - Memory for a record beside those of `parts.loaded`. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    private readonly remainder: LoadedRecords,
  ) {}

  /**
   * The reply has the record of the entry in this row at `recordAt`, and after it the followers from `followersAt` on.
   * Corrects their outcomes, and adds what is left.
   */
  *complete(row: number, recordAt: number, followersAt: number): Work {
    const { reply, netsRefunds } = this.parts;
    const { entry, remainder } = this;
    const { words } = reply.memory;
    if (!netsRefunds || reply.full || reply.at === followersAt) return;
    if ((words[recordAt + recordHeadWords]! & EntryFlag.hold) !== 0) return;
    if (!(yield* this.load(row))) return;
    const outcome = remainder.word(remainderHead.outcome);
    for (let at = followersAt; at < reply.at;) {
      const next = at + 1 + textWords(words, at + 1);
      const ends = next === reply.at && outcome === Outcome.reversed;
      words[at] = ends ? Outcome.reversed : Outcome.partlyReversed;
      at = next;
    }
    if (outcome === Outcome.reversed) return;
    if (this.takesLeft) {
      reply.word(leftMark);
      for (let line = 0; line < remainder.word(remainderHead.lines); line += 1)
        reply.copy(remainder.memory.words, remainderLineAt(0, line) + remainderLine.left, 4);
    } else if (remainder.word(remainderHead.hasBounced) !== 0) {
      if (outcome === Outcome.none && this.isNewest) return;
      assert(entry.openRecord(reply.memory, recordAt), "a stored entry was checked");
      // A capture may have items without having memos.
      if (entry.extensions.lineMemosAt !== absent) words[entry.extensions.lineMemosAt] = noText;
    }
  }

  /** The reply ends with the record of the first loaded entry. If that is a last reversal, renews what it has left. */
  *renewLeft(): Work {
    const { reply, loaded, index, netsRefunds } = this.parts;
    const { remainder } = this;
    if (!netsRefunds || this.takesLeft || reply.full) return;
    if ((loaded.word(recordHeadWords) & EntryFlag.reverses) === 0) return;
    const target = loaded.row(head.target);
    const next = yield* index.inChain(Chain.followers, target, loaded.word(head.sequence) + 1);
    if ((next !== none && next < this.page.cells) || !(yield* this.load(target))) return;
    const lines = remainder.word(remainderHead.lines);
    for (let line = 0, at = reply.at - 4 * lines; line < lines; line += 1, at += 4) {
      reply.put(at, remainder.memory.words, remainderLineAt(0, line) + remainderLine.left, 4);
      reply.memory.words[at + 3]! &= ~unknownItem;
    }
  }

  private get takesLeft(): boolean {
    return (this.page.flags & QueryFlag.left) !== 0;
  }

  /** Returns false if the entry had no remainder at the moment. */
  private *load(owner: number): Work<boolean> {
    const { index, room } = this.parts;
    const { cells } = this.page;
    const end = yield* index.endOfChain(Chain.remainders, owner);
    this.isNewest = end.row < cells;
    let row = this.isNewest ? end.row : none;
    for (let known = 0, later = this.isNewest ? 0 : end.length; known + 1 < later;) {
      const middle = Math.floor((known + later) / 2);
      const found = yield* index.inChain(Chain.remainders, owner, middle);
      if (found < cells) [known, row] = [middle, found];
      else later = middle;
    }
    if (row === none) return false;
    yield* this.remainder.load(row);
    room.spend(cellsFor(this.remainder.word(remainderHead.length)));
    return true;
  }
}
