/**
 * A *bundle* carries several requests to books, its *sections*, in one. A session has few requests in flight, so without
 * bundles its books would wait for each other. Request and reply have the same form:
 *
 *     sections   (cells | operation << 16 | follows << 24)…   zeros up to a cell   the body of each section
 *
 * A section that was not executed has no cells in the reply. One that `follows` is executed only if the section before it
 * has left nothing to send again, which keeps the order of a caller's writes. Each section begins a nanosecond after the
 * one before, like the requests of a group.
 *
 * Invariants of a valid bundle:
 * - It only writes or only reads, and every section names a book.
 * - The rooms of its writes and its table together fit the largest room. So no section has that room, and no item is
 *   refused as too large because of its neighbours.
 * - It has no more items than one request may have. Items take the ledger's time even if they are not executed.
 */
import { bundleFor, isBundle, Operation } from "../operations.ts";
import { Envelope, itemEnd, itemsMax, roomMax } from "./envelope.ts";
import { BookStatus, cellWords } from "./format.ts";
import { noWords, type Words } from "./words.ts";

export const sectionsMax = 511;

export const tableCells = (sections: number): number => Math.ceil((1 + sections) / cellWords);

export const sectionWord = (cells: number, operation: number, follows = false): number =>
  cells | (operation << 16) | (Number(follows) << 24);

/** Walks the table of a request or a reply that was checked. Any other operation of books has one section. */
export class SectionCursor {
  count = 0;
  /** 0 if it is no bundle. */
  tableCells = 0;
  /** The rest describes the current section. `at` is its first word. */
  index = 0;
  operation = 0;
  follows = false;
  at = 0;
  cells = 0;
  words = noWords.words;
  private bodyAt = 0;
  private bodyCells = 0;

  begin(operation: number, words: Uint32Array, byteAt: number, byteLength: number): this {
    this.words = words;
    this.bodyAt = byteAt / 4;
    this.bodyCells = byteLength / (4 * cellWords);
    this.count = isBundle(operation) ? words[this.bodyAt]! : 1;
    this.tableCells = isBundle(operation) ? tableCells(this.count) : 0;
    this.index = -1;
    this.operation = operation;
    this.at = this.bodyAt;
    this.cells = this.tableCells;
    return this;
  }

  next(): boolean {
    if (this.index + 1 === this.count) return false;
    this.index += 1;
    this.at += this.cells * cellWords;
    const word =
      this.tableCells === 0
        ? sectionWord(this.bodyCells, this.operation)
        : this.words[this.bodyAt + 1 + this.index]!;
    this.cells = word & 0xffff;
    this.operation = (word >>> 16) & 0xff;
    this.follows = word >>> 24 === 1;
    return true;
  }

  /** Reads the current section of a request. Returns false if its framing is wrong. */
  open(envelope: Envelope, { words, bytes }: Words): boolean {
    return envelope.open(words, bytes, 4 * this.at, 4 * cellWords * this.cells);
  }
}

/** Whether the reply at this word leaves none of a write's items to send again. */
export function finishesItems(reply: Uint32Array, replyAt: number, items: number): boolean {
  if (reply[replyAt] !== items) return false;
  for (let left = items, at = replyAt + 1; left > 0; left -= 1, at = itemEnd(reply, at))
    if (reply[at] === BookStatus.outdated) return false;
  return true;
}

/** The same for all sections. Both cursors are at their beginning. */
export function finishesSections(request: SectionCursor, reply: SectionCursor): boolean {
  while (request.next() && reply.next()) {
    // A request begins with its rows and its items.
    const items = request.words[request.at + 1]!;
    if (reply.cells === 0 || !finishesItems(reply.words, reply.at, items)) return false;
  }
  return true;
}

/** Whether an untrusted body begins with a table that describes all the rest of it. */
export function hasSoundTable(words: Uint32Array, byteAt: number, byteLength: number): boolean {
  const at = byteAt / 4;
  const count = byteLength < 4 * cellWords ? 0 : words[at]!;
  let cells = tableCells(count);
  if (count === 0 || count > sectionsMax || 4 * cellWords * cells > byteLength) return false;
  for (let index = 1; index < tableCells(count) * cellWords; index += 1) {
    const word = words[at + index]!;
    if (index > count ? word !== 0 : word >>> 24 > (index === 1 ? 0 : 1)) return false;
    cells += word & 0xffff;
  }
  return 4 * cellWords * cells === byteLength;
}

/** What a replica must know about a bundle before it enters the log. The fields are those of an `Envelope`. */
export class BundleFraming {
  rows = 0;
  span = 0;
  claimsIdentity = false;
  private readonly sections = new SectionCursor();
  private readonly envelope = new Envelope();

  /** Reads an untrusted body. Returns false if its framing, or that of a section, is wrong. */
  open(operation: number, memory: Words, byteAt: number, byteLength: number): boolean {
    if (!hasSoundTable(memory.words, byteAt, byteLength)) return false;
    const { envelope } = this;
    const writes = operation === Operation.writeBundle;
    const sections = this.sections.begin(operation, memory.words, byteAt, byteLength);
    this.rows = writes ? sections.tableCells : roomMax;
    this.span = 0;
    this.claimsIdentity = false;
    let items = 0;
    while (sections.next()) {
      if (bundleFor(sections.operation) !== operation || (sections.follows && !writes))
        return false;
      if (!sections.open(envelope, memory) || memory.words[envelope.bookAt] === 0) return false;
      if (writes) this.rows += envelope.rows;
      items += envelope.items;
      this.span += 1 + envelope.span;
      this.claimsIdentity ||= envelope.claimsIdentity;
    }
    return this.rows <= roomMax && items <= itemsMax;
  }
}
