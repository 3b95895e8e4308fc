/** The balances on which the amounts of an entry may depend: those whose version it expects, and those of `upTo`. */
import { type EntryView, expectWords } from "../../../protocol/books/entry.ts";
import { Ask, upToFlags } from "../../../protocol/books/extensions.ts";
import { bookLimits, ExpectFlag, expectLayout } from "../../../protocol/books/format.ts";

export interface Consulted {
  /** A position in the entry's movements. */
  readonly account: number;
  /** For a branch: it is named by at most so many parts of that account. Otherwise 0. */
  readonly parts: number;
}

/** A record does not show which of its expectations were about a branch. Its item does. */
export function consultedBy(entry: EntryView): Consulted[] {
  const { memory, extensions, moves } = entry;
  const { flags, account } = expectLayout.word;
  const consulted: Consulted[] = [];
  for (let index = 0; index < entry.expectations; index += 1) {
    const at = entry.expectationsAt + index * expectWords;
    if ((memory.words[at + flags]! & ExpectFlag.version) === 0) continue;
    const parts = entry.guardsBranch(index) ? bookLimits.nameDepth : 0;
    consulted.push({ account: memory.words[at + account]!, parts });
  }
  for (let line = 0; line < moves.lines; line += 1) {
    const upTo = extensions.askOf(line) & upToFlags;
    if (upTo === 0) continue;
    const account = upTo === Ask.upToDebit ? moves.debit(line) : moves.credit(line);
    const own = extensions.isExact(line) ? 0 : bookLimits.nameDepth;
    consulted.push({ account, parts: extensions.branchOf(line) || own });
  }
  return consulted;
}
