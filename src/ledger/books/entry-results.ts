/** Writes what `post_entries` answers for one entry (protocol/books/items.ts). */
import { BookStatus } from "../../protocol/books/format.ts";
import {
  bookedHead,
  movedAccount,
  placeShift,
  refusalHead,
  refusedAccount,
} from "../../protocol/books/items.ts";
import { balanceWords } from "../../protocol/records.ts";
import { heldTotal, Total } from "./amounts.ts";
import { bookAccountLayout } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none } from "./disk.ts";
import type { Draft } from "./draft.ts";
import type { BookParts } from "./parts.ts";
import type { Reply } from "./room.ts";

/** Returns false if the request ends before this entry. */
export function answerEntry(parts: BookParts, draft: Draft, book: Book, status: number): boolean {
  const { reply, room } = parts;
  reply.beginResult();
  if (status === BookStatus.ok) writeBooked(reply, draft);
  else if (status > BookStatus.keyReused && status !== BookStatus.otherRefused)
    writeRefusal(parts, draft, book);
  // An entry that settles a huge hold may fit no reply. The client then reads it.
  if (reply.full && reply.results === 0 && room.isWhole) reply.beginResult();
  return reply.endResult(status);
}

function writeBooked(reply: Reply, draft: Draft): void {
  const { moves, after } = draft;
  const headAt = reply.reserve(bookedHead.words);
  reply.put(headAt + bookedHead.time, draft.time, 0, 2);
  reply.set(headAt + bookedHead.day, draft.day);
  if (draft.entry.derivesLines) reply.copy(moves.memory.words, moves.at, moves.end - moves.at);
  for (let place = 0; place < draft.count; place += 1) {
    if (draft.uses[place] === 0) continue;
    const type = draft.field(place, bookAccountLayout.word.type);
    const from = place * balanceWords;
    const at = reply.reserve(movedAccount.words);
    reply.set(at + movedAccount.kind, type | (place << placeShift));
    reply.put(at + movedAccount.held, after, from + heldTotal(type), 4);
    reply.put(at + movedAccount.debits, after, from + Total.debits, 4);
    reply.put(at + movedAccount.credits, after, from + Total.credits, 4);
  }
}

function writeRefusal({ reply, envelope }: BookParts, draft: Draft, book: Book): void {
  const { entry, moves, refusedLine, refusedPlace, refusedAmounts } = draft;
  const headAt = reply.reserve(refusalHead.words);
  reply.set(headAt + refusalHead.day, entry.date || envelope.today);
  reply.set(headAt + refusalHead.lockedThrough, book.lockedThrough);
  reply.set(headAt + refusalHead.line, refusedLine + 1);
  if (refusedPlace === none) return;
  const at = reply.reserve(refusedAccount.words);
  reply.put(at + refusedAccount.amount, refusedAmounts, 0, 4);
  reply.put(at + refusedAccount.bound, refusedAmounts, 4, 4);
  reply.set(at + refusedAccount.currency, moves.currency(refusedPlace));
  // A refusal without amounts must not show an earlier one's, which a restarted replica would lack.
  refusedAmounts.fill(0);
  if (draft.refusedBranch !== null) reply.text(draft.refusedBranch);
  else reply.copyText(moves.memory.words, moves.nameAt(refusedPlace));
}
