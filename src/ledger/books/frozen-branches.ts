/**
 * What the names above an account mean for it. A branch may have millions of accounts, so a freeze changes none of them. It
 * only counts up the book's `freezes`. An account remembers the count at which it last looked at the names above it, and
 * looks again when an entry names it after a change. A new account has the count 0, so it looks unless the book has too.
 *
 * From level 9, most freezes are of names without accounts below them. Those, and limits, concern only accounts that open later,
 * so they only make sure that the count is not 0.
 *
 * The record of settings has `Above` bits in its `detail`. If it counts up, `row` is the new count.
 */
import { assert } from "../../core/assert.ts";
import { coversBranch, limitsBranch } from "../../protocol/books/branch-settings.ts";
import type { StoredSettings } from "../../protocol/books/chart.ts";
import { colon } from "../../protocol/books/entry.ts";
import { recordLayout } from "../../protocol/books/format.ts";
import type { Words } from "../../protocol/books/words.ts";
import { bookAccountLayout, bookAccountWords, limitedAbove, limitedAt } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { type Draft, Stage, Use } from "./draft.ts";
import { type BookParts, findSettings } from "./parts.ts";

const field = bookAccountLayout.word;

/** What settings do to the accounts below their name. Only `frozenBelow` is also about its own account. */
export const Above = { frozenBelow: 1, frozen: 2, limits: 4 } as const;

export const aboveOf = (settings: StoredSettings): number =>
  (settings.frozenBelow === true ? Above.frozenBelow : 0) |
  (coversBranch(settings, "frozen") ? Above.frozen : 0) |
  (limitsBranch(settings) ? Above.limits : 0);

/** The `Above` bits of the name that has so many bytes of this one. */
export function* loadAbove(
  parts: BookParts,
  book: Book,
  name: Words,
  nameAt: number,
  length: number,
): Work<number> {
  const { version, newest } = yield* findSettings(parts, book, name, nameAt, length);
  if (version === 0) return 0;
  yield* parts.loaded.load(newest, 1);
  return parts.loaded.word(recordLayout.word.detail);
}

export function hasMissedFreezes(draft: Draft, book: Book): boolean {
  for (let place = 0; book.freezes > 0 && place < draft.count; place += 1)
    if (isBehind(draft, book, place)) return true;
  return false;
}

function isBehind(draft: Draft, book: Book, place: number): boolean {
  const hasLine = (draft.uses[place]! & Use.line) !== 0;
  return hasLine && draft.field(place, field.freezes) !== book.freezes;
}

/** Brings the draft's copies of the accounts up to date. */
export function* followFreezes(parts: BookParts, draft: Draft, book: Book): Work {
  const { room, coversBranches } = parts;
  const { memory } = draft.moves;
  assert(draft.stage === Stage.applied, "freezes reach a draft before the rules judge it");
  for (let place = 0; place < draft.count; place += 1) {
    if (!isBehind(draft, book, place)) continue;
    const nameAt = draft.moves.nameAt(place);
    const whole = memory.words[nameAt]!;
    // The kernel opens accounts too, and counts no such work.
    const isFree = coversBranches && draft.rows[place] === none;
    let frozenBytes = 0;
    let limited = 0;
    for (let length = 1, depth = 0; length <= whole; length += 1) {
      if (length < whole && memory.bytes[4 * nameAt + 4 + length] !== colon) continue;
      depth += 1;
      const own = length === whole ? Above.frozenBelow : -1;
      const above = own & (yield* loadAbove(parts, book, memory, nameAt, length));
      if ((above & Above.limits) !== 0) limited |= limitedAt(depth);
      if (frozenBytes > 0) continue;
      if (!isFree) room.spend(1);
      if ((above & ~Above.limits) !== 0) frozenBytes = length;
    }
    const flags = draft.field(place, field.flags);
    draft.accounts[place * bookAccountWords + field.flags] = (flags & ~limitedAbove) | limited;
    draft.accounts[place * bookAccountWords + field.freezes] = book.freezes;
    draft.accounts[place * bookAccountWords + field.frozenBytes] = frozenBytes;
  }
}
