/** The guards of a logged entry whose result depends on which account of their branch was opened first. */
import { assert } from "../../../core/assert.ts";
import { levelOfSides } from "../../../core/format-level.ts";
import { EntryView, expectWords } from "../../../protocol/books/entry.ts";
import { entryAt, itemEnd } from "../../../protocol/books/envelope.ts";
import { ExpectFlag, expectLayout } from "../../../protocol/books/format.ts";
import { sideMarks } from "../../../protocol/books/marks.ts";
import { textAt, type Words } from "../../../protocol/books/words.ts";
import { prepareLevel } from "../../../wire/upgrade.ts";
import type { Item } from "./watched-books.ts";

const view = new EntryView();

/** Whether the guards of this op can be marked with a side. */
export const takesSides = ({ words }: Words): boolean =>
  prepareLevel(words, 0) >= levelOfSides.number;

/** A booked entry with its marks. Valid until the next call. */
export function asSent(logged: Words, { at }: Item): EntryView {
  const { words } = logged;
  assert(view.open(logged, entryAt(words, at), itemEnd(words, at)), "a booked entry is sound");
  return view;
}

export interface SidelessGuard {
  /** The word of the prepare that has its flags. */
  readonly flagsAt: number;
  readonly name: string;
  readonly currency: number;
}

export function sidelessGuards(logged: Words, item: Item): SidelessGuard[] {
  const entry = asSent(logged, item);
  const { words } = logged;
  const guards: SidelessGuard[] = [];
  for (let at = entry.expectationsAt; at < entry.expectationsEnd; at += expectWords) {
    const flagsAt = at + expectLayout.word.flags;
    const flags = words[flagsAt]!;
    if ((flags & (ExpectFlag.branch | sideMarks)) !== ExpectFlag.branch) continue;
    if ((flags & (ExpectFlag.min | ExpectFlag.max)) === 0) continue;
    const account = words[at + expectLayout.word.account]!;
    const name = textAt(logged, entry.moves.nameAt(account));
    guards.push({ flagsAt, name, currency: entry.moves.currency(account) });
  }
  return guards;
}
