/**
 * Rights and posters of books. A request names its book and poster in its envelope, and its operation says which right
 * it needs. Of its entries, only two flags are read here: `forces` needs `force`, and `copied` needs `admin`, because it
 * turns off the check of versions.
 *
 * Invariants:
 * - A write carries a verified poster exactly if its connection has proved a name, and then it carries that name.
 * - A reply leaves only while its caller may read the book. That includes the reply to a write, which shows balances.
 * - A bundle and its reply pass only if each section would pass alone.
 * - A list of books leaves with only those that its caller may read.
 *
 * The gate cannot write the poster itself: the primary must derive the client's checksum from a forwarded request
 * (client-ids.ts). So the client asks for its name, with a read that has no items.
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { framingOf } from "../../protocol/body.ts";
import { SectionCursor } from "../../protocol/books/bundle.ts";
import {
  Envelope,
  entryAt,
  itemEnd,
  itemHeadWords,
  posterCells,
  writePoster,
} from "../../protocol/books/envelope.ts";
import {
  bookLimits,
  cellWords,
  EntryFlag,
  ItemKind,
  pageLayout,
  QueryFlag,
  queryLayout,
} from "../../protocol/books/format.ts";
import { textAt, WordReader, WordWriter } from "../../protocol/books/words.ts";
import { isBundle, isOfBooks, isRead, Operation } from "../../protocol/operations.ts";
import { frame, requestHeader } from "../../wire/header.ts";
import { type BookRight, type Caller, everyBook, hasBookRight, quoted } from "./identity.ts";
import { Filtered } from "./reply-rules.ts";

export interface BookRequest {
  readonly book: string;
  readonly needs: BookRight;
  /** The poster, if the request calls it verified. */
  readonly claim: string | null;
  readonly asksPoster: boolean;
  readonly listsOwnBooks: boolean;
  /** It shows plain rows too, so no right in books suffices. */
  readonly wholeFeed: boolean;
}

/** The ledger refuses an entry whose flags do not match its content, so the flags can be trusted. */
function rightToPost({ memory: { words }, items, itemsAt }: Envelope): BookRight {
  let flags = 0;
  for (let item = 0, at = itemsAt; item < items; item += 1, at = itemEnd(words, at)) {
    const flagsAt = entryAt(words, at);
    if (flagsAt < itemEnd(words, at)) flags |= words[flagsAt]!;
  }
  if ((flags & EntryFlag.copied) !== 0) return "admin";
  return (flags & EntryFlag.forces) !== 0 ? "force" : "post";
}

/** Without the flag, the caller relies on getting all books, as an export does. */
function asksForOwnBooks({ memory: { words }, items, itemsAt }: Envelope): boolean {
  if (items !== 1 || words[itemsAt] !== ItemKind.listBooks) return false;
  const flagsAt = itemsAt + itemHeadWords + queryLayout.word.flags;
  return flagsAt < itemEnd(words, itemsAt) && words[flagsAt] === QueryFlag.exact;
}

const sections = new SectionCursor();
const sectionEnvelope = new Envelope();

/** One for each section. Null for another operation, or an invalid body. */
export function bookRequestsOf(message: Message): BookRequest[] | null {
  const { bytes, words } = message;
  const operation = bytes[requestHeader.at.operation]!;
  const bodySize = message.size - headerSize;
  if (!isOfBooks(operation) || framingOf(operation, bytes, headerSize, bodySize) === null)
    return null;
  const requests: BookRequest[] = [];
  for (sections.begin(operation, words, headerSize, bodySize); sections.next();) {
    assert(sections.open(sectionEnvelope, message), "the framing was checked");
    requests.push(describe(sections.operation, sectionEnvelope, isBundle(operation)));
  }
  return requests;
}

function describe(operation: number, envelope: Envelope, isBundled: boolean): BookRequest {
  const reads = isRead(operation);
  const book = textAt(envelope.memory, envelope.bookAt);
  return {
    book,
    needs: reads ? "read" : operation === Operation.postEntries ? rightToPost(envelope) : "admin",
    claim: envelope.claimsIdentity ? textAt(envelope.memory, envelope.posterAt) : null,
    asksPoster: reads && !isBundled && envelope.items === 0 && envelope.rows >= posterCells,
    listsOwnBooks: operation === Operation.readBook && book === "" && asksForOwnBooks(envelope),
    wholeFeed: operation === Operation.readFeed && book === "",
  };
}

/**
 * Null if all sections are allowed. Otherwise a bit for each that is not, and the reason of the first.
 * @param poster - See `verifiedName`.
 */
export function bookDenial(
  caller: Caller,
  poster: string | null,
  requests: readonly BookRequest[],
): { why: string; sections: Uint8Array } | null {
  let denial = null;
  for (const [index, request] of requests.entries()) {
    const why = whyDenied(caller, poster, request);
    if (why === null) continue;
    denial ??= { why, sections: new Uint8Array(Math.ceil(requests.length / 8)) };
    denial.sections[index >>> 3]! |= 1 << (index & 7);
  }
  return denial;
}

/** A clause for the caller and the log. */
function whyDenied(
  caller: Caller,
  poster: string | null,
  { book, needs, claim, wholeFeed, listsOwnBooks }: BookRequest,
): string | null {
  if (listsOwnBooks) return null;
  if (wholeFeed && !caller.read.isAll) {
    return `identity ${quoted(caller.name)} needs the right to read all ledgers for the whole feed`;
  }
  if (!hasBookRight(caller, book, needs)) {
    return `identity ${quoted(caller.name)} needs the right '${needs}' for the book ${quoted(book)}`;
  }
  if (needs === "read" || claim === poster) return null;
  return poster === null
    ? "this connection has proved no name, so it cannot post as a verified identity"
    : `identity ${quoted(caller.name)} must post under its own verified name`;
}

/** The reply is the number of results, then a status, a size in words and a page of names. */
function filterBookList(caller: Caller, reply: Message): number {
  const { words } = reply;
  const pageAt = headerWords + 3;
  const namesAt = pageAt + pageLayout.size / 4;
  const end = reply.size / 4;
  // A malformed query, or one with too little room, gets no page.
  if (words[headerWords] === 0 || words[pageAt - 1] === 0) return Filtered.unchanged;
  const reader = new WordReader().open(reply, namesAt, end);
  const names = Array.from({ length: words[pageAt + pageLayout.word.count]! }, () =>
    textAt(reply, reader.text(bookLimits.bookNameBytes)),
  ).filter((name) => hasBookRight(caller, name, "read"));
  if (!reader.sound) return Filtered.withheld;
  // The page's position goes too, because it shows when any book last changed.
  words.fill(0, pageAt, end);
  const writer = new WordWriter().open(reply, namesAt, end);
  for (const name of names) writer.text(name);
  words[pageAt + pageLayout.word.count] = names.length;
  words[pageAt - 1] = writer.at - pageAt;
  const cells = Math.ceil((writer.at - headerWords) / cellWords);
  words[frame.word.size] = headerSize + 4 * cellWords * cells;
  return Filtered.changed;
}

/** @returns A `Filtered`. */
export function filterBookReply(
  caller: Caller,
  poster: string | null,
  requests: readonly BookRequest[] | null,
  reply: Message,
): number {
  if (requests === null) return Filtered.withheld;
  // What needs a changed reply is never part of a bundle.
  const request = requests[0]!;
  if (request.listsOwnBooks && !hasBookRight(caller, everyBook, "read"))
    return filterBookList(caller, reply);
  if (!requests.every(({ book }) => hasBookRight(caller, book, "read"))) return Filtered.withheld;
  if (request.wholeFeed && !caller.read.isAll) return Filtered.withheld;
  if (!request.asksPoster || poster === null) return Filtered.unchanged;
  const end = headerWords + posterCells * cellWords;
  assert(end <= reply.words.length, "a reply has the room that its request declared");
  reply.words.fill(0, headerWords, end);
  writePoster(new WordWriter().open(reply, headerWords + 1, end), { by: poster, verified: true });
  reply.words[frame.word.size] = 4 * end;
  return Filtered.changed;
}
