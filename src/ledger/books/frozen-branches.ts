/**
 * `frozenBelow`. A branch may have millions of accounts, so a freeze changes none of them. It only counts up the book's
 * `freezes`. An account remembers the count at which it last looked at the names above it, and looks again when an entry
 * names it after a change.
 *
 * The record of settings has `detail` 1 while it freezes its branch. If it changes that, `row` is its number among the
 * book's freezes.
 */
import { assert } from "../../core/assert.ts";
import { colon } from "../../protocol/books/entry.ts";
import { recordLayout } from "../../protocol/books/format.ts";
import { bookAccountLayout, bookAccountWords } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import type { Work } from "./disk.ts";
import { type Draft, Stage, Use } from "./draft.ts";
import { type BookParts, findSettings } from "./parts.ts";

const field = bookAccountLayout.word;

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
  const { loaded, room } = parts;
  const { memory } = draft.moves;
  assert(draft.stage === Stage.applied, "freezes reach a draft before the rules judge it");
  for (let place = 0; place < draft.count; place += 1) {
    if (!isBehind(draft, book, place)) continue;
    const nameAt = draft.moves.nameAt(place);
    const whole = memory.words[nameAt]!;
    let frozenBytes = 0;
    for (let length = 1; length <= whole && frozenBytes === 0; length += 1) {
      if (length < whole && memory.bytes[4 * nameAt + 4 + length] !== colon) continue;
      const { version, newest } = yield* findSettings(parts, book, memory, nameAt, length);
      room.spend(1);
      if (version === 0) continue;
      yield* loaded.load(newest, 1);
      if (loaded.word(recordLayout.word.detail) !== 0) frozenBytes = length;
    }
    draft.accounts[place * bookAccountWords + field.freezes] = book.freezes;
    draft.accounts[place * bookAccountWords + field.frozenBytes] = frozenBytes;
  }
}
