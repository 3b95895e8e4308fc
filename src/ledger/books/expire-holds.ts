/**
 * Ends the holds of books, in a pulse or in the expiry step of an op. Each ends as a whole, by a record that releases it.
 * Its transfers have no timeout of their own, because the plain pulse would expire them one by one.
 *
 * Deadlines stay in their index when a hold is settled. `bookTimes` has the position of the walk: no open hold's
 * deadline is before it.
 */

import { assert } from "../../core/assert.ts";
import { u64CompareAt } from "../../core/u128.ts";
import { movedAccountsMax, writeEmptyEntry } from "../../protocol/books/entry.ts";
import {
  bookLimits,
  EntryFlag,
  Outcome,
  RecordKind,
  recordLayout,
} from "../../protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../protocol/books/words.ts";
import { pulseExpiryMax } from "../../protocol/operations.ts";
import type { Booking } from "./booking.ts";
import { none, type Work } from "./disk.ts";
import type { Draft } from "./draft.ts";
import { Chain, keyWords, termFirst, writeChainKey } from "./keys.ts";
import type { Links } from "./links.ts";
import type { BookParts } from "./parts.ts";
import { writeTime } from "./plain-rows.ts";
import { TermWalk } from "./term-walk.ts";

/** Deadlines that one run examines. */
const deadlinesMax = 4096;
/** Of those, the ones in the future. Passing settled holds early saves a pulse for each. */
const aheadMax = 64;

const noPoster = new Uint32Array(1);

export class ExpireHolds {
  /** The last run has stopped before a deadline that had passed. */
  fellShort = false;
  /** The deadlines that it has listed and not passed are from `next` to before `listed`. Both are 0 during a run. */
  private next = 0;
  private listed = 0;
  private readonly walk: TermWalk;
  private readonly rows = new Float64Array(deadlinesMax + 1);
  private readonly deadlines = new Uint32Array(2 * (deadlinesMax + 1));
  private readonly keys = new Uint32Array(deadlinesMax * keyWords);
  private readonly followers = new Float64Array(deadlinesMax);
  private readonly content = allocateWords(16 + bookLimits.keyBytes / 4);
  private readonly writer = new WordWriter();
  /** The time before the run's first nanosecond. */
  private readonly now = new Uint32Array(2);

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
    private readonly links: Links,
    private readonly booking: Booking,
  ) {
    this.walk = new TermWalk(parts.disk, parts.disk.books.terms);
  }

  /** @param reserved - The pulse's last nanoseconds, which plain expiries take. */
  *run(end: Uint32Array, reserved: number, rowsMax: number): Work {
    const { rows, deadlines, draft } = this;
    const { index, room, disk } = this.parts;
    writeTime(this.now, 0, end, pulseExpiryMax);
    room.begin(rowsMax);
    this.next = this.listed = 0;
    const count = yield* this.gather();
    yield* index.findAll(this.keys, count, this.followers);
    let next = 0;
    for (let back = pulseExpiryMax; next < count; next += 1) {
      if (this.followers[next] !== none) continue;
      if (room.isSpent || u64CompareAt(deadlines, 2 * next, this.now, 0) > 0) break;
      yield* this.links.loadTarget(rows[next]!);
      back -= draft.link.target.moves.lines;
      if (back < reserved) break;
      writeTime(draft.time, 0, end, back);
      if (!(yield* this.expire())) break;
    }
    disk.state.bookTimes.nextDeadline.set(deadlines.subarray(2 * next, 2 * next + 2));
    disk.state.bookTimes.nextRow = rows[next]!;
    this.fellShort = u64CompareAt(deadlines, 2 * next, this.now, 0) <= 0;
    this.next = next;
    this.listed = count;
  }

  /**
   * Whether a run at `through` would probably get further than one at `after`. It knows only the deadlines that the last
   * run has listed, so it decides no result.
   */
  expects(after: Uint32Array, through: Uint32Array): boolean {
    const { deadlines, listed } = this;
    if (this.fellShort || listed === 0 || u64CompareAt(through, 0, after, 0) <= 0) return false;
    for (let next = this.next; u64CompareAt(deadlines, 2 * next, through, 0) <= 0; next += 1) {
      if (next === listed) return true;
      if (this.followers[next] === none && u64CompareAt(deadlines, 2 * next, after, 0) > 0)
        return true;
    }
    return false;
  }

  /** Lists the next deadlines, and after them the position at which the walk goes on. */
  private *gather(): Work<number> {
    const { walk, rows, deadlines } = this;
    const { nextDeadline, nextRow } = this.parts.disk.state.bookTimes;
    yield* walk.seekTime(nextDeadline, nextRow);
    for (let count = 0, ahead = 0; ; count += 1) {
      if (walk.term >= termFirst) {
        deadlines.fill(0xffff_ffff, 2 * count, 2 * count + 2);
        rows[count] = 0;
        return count;
      }
      walk.copyTime(deadlines, 2 * count);
      rows[count] = walk.row;
      if (count === deadlinesMax || ahead === aheadMax) return count;
      if (u64CompareAt(deadlines, 2 * count, this.now, 0) > 0) ahead += 1;
      writeChainKey(this.keys, count * keyWords, Chain.followers, walk.row, 1);
      yield* walk.seek(walk.term, walk.day, walk.row + 1);
    }
  }

  /** Returns false if the hold has to wait for the next run. */
  private *expire(): Work<boolean> {
    const { draft, booking, links } = this;
    const { accounts, disk, directory } = this.parts;
    const { target } = draft.link;
    assert(target.has(EntryFlag.hold), "only a hold has a deadline");
    const writer = this.writer.open(this.content);
    writeEmptyEntry(writer, EntryFlag.settles, 0, target.memory.words, none, target.keyAt);
    assert(draft.entry.open(this.content, 0, writer.at), "an expiry has the form of a release");
    draft.begin(movedAccountsMax);
    draft.day = 0;
    yield* links.endHold(Outcome.expired);
    const book = directory.numbered(links.record.word(recordLayout.word.book));
    draft.apply(accounts, disk.state);
    if (booking.gatherSums(book)) yield* draft.sums!.find(book);
    assert(draft.opens + (draft.sums?.opens ?? 0) === 0, "the accounts of a hold are open");
    draft.sums?.apply();
    // No rule may keep a hold from expiring.
    draft.accept();
    if (!booking.fits(noPoster.length) || !(yield* booking.idsAreFree())) return false;
    booking.write(RecordKind.expiry, book, noPoster, 0);
    return true;
  }
}
