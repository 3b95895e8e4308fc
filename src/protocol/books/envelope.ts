/**
 * The body of a request to a book, for all three operations:
 *
 *     rows   items   chart version   today   book (text)   poster (text)   then per item: kind, words, content
 *
 * `rows` is the request's *room*: it may add so many rows to each table, and its reply has at most so many cells. The
 * ledger executes items while they fit. The reply has their number, then status, words and content for each. The client
 * sends the others again.
 *
 * Only this framing is checked before a request enters the log. An item with bad content gets the status `malformed`.
 */
import { replyBodyStoredMax } from "../../core/limits.ts";
import { eventsMax } from "../operations.ts";
import { bookLimits, cellWords, dayMax, ItemKind, linkFlags, posterVerified } from "./format.ts";
import { allocateWords, noWords, WordReader, type Words, WordWriter } from "./words.ts";

export const roomMax = eventsMax;
/** The reply to a write is stored for retries, in a slot that holds so many cells. */
export const writeReplyCellsMax = Math.floor(replyBodyStoredMax / (4 * cellWords));
export const itemsMax = 4096;
export const itemHeadWords = 2;

/** A read with this room and no items asks for the caller's verified name. It follows the reply's count of 0. */
export const posterCells = Math.ceil((2 + bookLimits.posterBytes / 4) / cellWords);

export interface Poster {
  readonly by: string;
  readonly verified: boolean;
}

export function writePoster(writer: WordWriter, { by, verified }: Poster): void {
  const { at } = writer;
  writer.text(by);
  if (verified) writer.memory.words[at]! |= posterVerified;
}

export interface EnvelopeHead {
  readonly rows: number;
  readonly items: number;
  readonly book: string;
  /** The others matter only to writes. */
  readonly chartVersion?: number;
  readonly today?: number;
  readonly poster?: Poster;
}

export const noPoster: Poster = { by: "", verified: false };
export const envelopeHeadWordsMax = 6 + (bookLimits.bookNameBytes + bookLimits.posterBytes) / 4;

export function writeEnvelopeHead(writer: WordWriter, head: EnvelopeHead): void {
  const { rows, items, chartVersion = 0, today = 0, book, poster = noPoster } = head;
  for (const word of [rows, items, chartVersion, today]) writer.word(word);
  writer.text(book);
  writePoster(writer, poster);
}

/**
 * The nanoseconds that the item at words[at] takes: one for each account and transfer that it can create, or more. They
 * depend on the item alone, so leaving out one entry of a log changes the time of no other.
 */
export function itemSpan(words: Uint32Array, at: number): number {
  const size = words[at + 1]!;
  const linked = size > 0 && (words[at + itemHeadWords]! & linkFlags) !== 0;
  return 1 + size + (linked ? 2 * bookLimits.lines : 0);
}

export function itemEnd(words: Uint32Array, at: number): number {
  return at + itemHeadWords + words[at + 1]!;
}

/** A padded entry's first word has the words of its padding, itself included, from this bit on. */
export const paddingShift = 8;

/** Where the entry begins in the item at words[at]. In a malformed item, that may be beyond its end. */
export function entryAt(words: Uint32Array, at: number): number {
  const from = at + itemHeadWords;
  return isPadded(words[at]!) ? from + (words[from]! >>> paddingShift) : from;
}

export function isPadded(kind: number): boolean {
  return kind === ItemKind.paddedEntry || kind === ItemKind.entryBy;
}

/** The words that precede an entry with these flags in an item of the kind `entryBy`. */
export function posterPadding(by: string, flags: number): Uint32Array {
  const writer = new WordWriter().open(allocateWords(2 + bookLimits.posterBytes / 4), 1);
  writer.text(by);
  writer.set(0, (flags & linkFlags) | (writer.at << paddingShift));
  return writer.memory.words.subarray(0, writer.at);
}

export class Envelope {
  readonly memory: { words: Uint32Array; bytes: Uint8Array } = { ...noWords };
  rows = 0;
  items = 0;
  /** The chart by whose zone the client has found `today`. */
  chartVersion = 0;
  today = 0;
  bookAt = 0;
  posterAt = 0;
  itemsAt = 0;
  /** The sum of the items' spans. */
  span = 0;
  private readonly reader = new WordReader();

  /** Reads an untrusted body. Returns false if its framing is wrong. */
  open(words: Words["words"], bytes: Words["bytes"], byteAt: number, byteLength: number): boolean {
    if (byteLength % (4 * cellWords) !== 0) return false;
    this.memory.words = words;
    this.memory.bytes = bytes;
    const end = (byteAt + byteLength) / 4;
    const reader = this.reader.open(this.memory, byteAt / 4, end);
    this.rows = reader.word(roomMax);
    this.items = reader.word(itemsMax);
    this.chartVersion = reader.word();
    this.today = reader.word(dayMax);
    this.bookAt = reader.text(bookLimits.bookNameBytes);
    this.posterAt = reader.text(bookLimits.posterBytes, posterVerified);
    this.itemsAt = reader.at;
    this.span = 0;
    for (let item = 0; item < this.items && reader.sound; item += 1) {
      const at = reader.skip(1);
      reader.skip(reader.word());
      if (reader.sound) this.span += itemSpan(words, at);
    }
    reader.require(this.rows > 0 && end - reader.at < cellWords);
    while (reader.sound && reader.at < end) reader.word(0);
    return reader.sound;
  }

  /** The poster's text for the item at words[at]. */
  posterOf(at: number): number {
    return this.memory.words[at] === ItemKind.entryBy ? at + itemHeadWords + 1 : this.posterAt;
  }

  /** For an item of the kind `entryBy`, whose entry begins within it. A verified caller cannot name another poster. */
  hasSoundPoster(at: number): boolean {
    const from = this.posterOf(at);
    const end = entryAt(this.memory.words, at);
    if (this.claimsIdentity || from >= end) return false;
    this.reader.open(this.memory, from, end).text(bookLimits.posterBytes);
    return this.reader.sound;
  }

  /** The request says that its poster is the caller's verified identity. */
  get claimsIdentity(): boolean {
    return (this.memory.words[this.posterAt]! & posterVerified) !== 0;
  }
}
