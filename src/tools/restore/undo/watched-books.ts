/** What the last op of a replay did to books: the status of each item, and the entries and expiries that it recorded. */
import { readU64 } from "../../../backup/prepares.ts";
import { listBooks } from "../../../books/reads/list-books.ts";
import { Channel, hasCode } from "../../../books/transport/channel.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import type { PrepareRequests } from "../../../consensus/log/prepare-requests.ts";
import { assert } from "../../../core/assert.ts";
import { headerSize } from "../../../core/limits.ts";
import { cellsFor } from "../../../ledger/books/records.ts";
import { timestampDelta } from "../../../protocol/body.ts";
import { SectionCursor } from "../../../protocol/books/bundle.ts";
import { placedRecordAt } from "../../../protocol/books/decode.ts";
import { EntryView } from "../../../protocol/books/entry.ts";
import {
  Envelope,
  entryAt,
  isPadded,
  itemEnd,
  itemHeadWords,
  itemSpan,
  roomMax,
} from "../../../protocol/books/envelope.ts";
import {
  BookStatus,
  cellWords,
  ItemKind,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../../protocol/books/format.ts";
import { listPosition, listSize } from "../../../protocol/books/marks.ts";
import { chartAt } from "../../../protocol/books/records.ts";
import type { BookRecord } from "../../../protocol/books/values.ts";
import { allocateWords, textAt } from "../../../protocol/books/words.ts";
import { isOfBooks, isRead } from "../../../protocol/operations.ts";
import { statusName } from "../../../protocol/status.ts";
import { headerMessageSize, type Memory } from "../../../wal/headers.ts";
import { GuardSides } from "../../copy/guard-sides.ts";
import { accountId } from "./id-set.ts";

const head = recordLayout.word;

/** In place of a status: the request ended before the item. */
export const unexecuted = 0;

export const writesBook = (operation: number): boolean =>
  isOfBooks(operation) && !isRead(operation);

/** A write to one book: a request, or a section of a bundle. */
export interface BookWrite {
  readonly operation: number;
  /** The word of the prepare at which it begins, with its room. */
  readonly at: number;
  readonly envelope: Envelope;
  /** Its first item counts from this time. */
  readonly timeBefore: bigint;
}

export function bookWritesOf(prepare: Memory, request: PrepareRequests): BookWrite[] {
  const { operation, bodyAt, bodySize, timestamp } = request;
  const sections = new SectionCursor().begin(operation, prepare.words, bodyAt, bodySize);
  const writes: BookWrite[] = [];
  let timeBefore =
    readU64(timestamp, 0) - BigInt(timestampDelta(operation, prepare.bytes, bodyAt, bodySize));
  while (sections.next()) {
    const envelope = new Envelope();
    assert(sections.open(envelope, prepare), "a committed request was validated");
    if (sections.tableCells > 0) timeBefore += 1n;
    writes.push({ operation: sections.operation, at: sections.at, envelope, timeBefore });
    timeBefore += BigInt(envelope.span);
  }
  return writes;
}

export interface Item {
  readonly book: string;
  /** The one that its request names. */
  readonly chartVersion: number;
  /** The word of the prepare at which it begins, with its kind. */
  readonly at: number;
  readonly kind: number;
  readonly time: bigint;
  readonly status: number;
  /** It is a count, and has answered that all older accounts have joined their sums. */
  readonly endsCount: boolean;
  /** The indexes in `items` of its list, or else of the item alone. Only a booked entry counts as part of a list. */
  readonly first: number;
  readonly end: number;
}

export const isEntry = (kind: number): boolean => kind === ItemKind.entry || isPadded(kind);

export const hadEffect = ({ kind, status }: Item): boolean =>
  kind !== ItemKind.dryRun && status === BookStatus.ok;

/** The word with the list's bits of the item at words[at], which may be malformed. */
export function listWordAt(words: Uint32Array, at: number): number {
  const flagsAt = entryAt(words, at);
  return isEntry(words[at]!) && flagsAt < itemEnd(words, at) ? words[flagsAt]! : 0;
}

export const statusOf = ({ status }: Item): string =>
  status === unexecuted ? "no_room" : statusName(BookStatus, status)!;

export class WatchedBooks {
  /** For each write, the word of the prepare that has its room. */
  readonly rooms: number[] = [];
  /** The room that the tables of bundles take. */
  tableRows = 0;
  readonly items: Item[] = [];
  private cells = allocateWords(roomMax * cellWords);
  private cellsEnd = 0;
  /** By its time: where an entry or an expiry begins in `cells`. */
  readonly records = new Map<bigint, number>();
  /** The times of the expiries among them. */
  readonly expiries = new Set<bigint>();
  /** By the time of an entry: where the records of the accounts that it has opened begin. */
  private readonly openings = new Map<bigint, number[]>();
  private readonly sides = new Map<string, GuardSides>();
  private readonly channels = new Map<string, Channel>();
  private readonly view = new EntryView();
  /** By number less one. A new book adds itself, so that all books are listed at most once. */
  private knownNames: string[] = [];

  constructor(private readonly send: SendRequest) {}

  begin(): void {
    this.rooms.length = 0;
    this.tableRows = 0;
    this.items.length = 0;
    this.records.clear();
    this.expiries.clear();
    this.openings.clear();
    this.cellsEnd = 0;
  }

  noteResults(prepare: Memory, request: PrepareRequests, reply: Memory): void {
    if (!writesBook(request.operation)) return;
    const size = headerMessageSize(reply.words, 0) - headerSize;
    const replies = new SectionCursor().begin(request.operation, reply.words, headerSize, size);
    this.tableRows += replies.tableCells;
    for (const write of bookWritesOf(prepare, request)) {
      assert(replies.next(), "a reply has the sections of its request");
      const { at, cells } = replies;
      this.noteWrite(prepare, write, reply.words.subarray(at, at + cellWords * cells));
    }
  }

  /** @param results - Empty if the write was not executed. */
  private noteWrite(prepare: Memory, write: BookWrite, results: Uint32Array): void {
    const { bookAt, chartVersion, items, itemsAt } = write.envelope;
    const { words } = prepare;
    const book = textAt(prepare, bookAt);
    let time = write.timeBefore;
    let result = 1;
    this.rooms.push(write.at);
    for (let index = 0, at = itemsAt; index < items; index += 1, at = itemEnd(words, at)) {
      const status = index < (results[0] ?? 0) ? results[result]! : unexecuted;
      const kind = words[at]!;
      const endsCount =
        kind === ItemKind.count &&
        status === BookStatus.ok &&
        results[result + itemHeadWords] === 1;
      if (status !== unexecuted) result = itemEnd(results, result);
      time += BigInt(itemSpan(words, at));
      const list = status === BookStatus.ok ? listWordAt(words, at) : 0;
      const first = this.items.length - listPosition(list);
      const end = first + Math.max(1, listSize(list));
      this.items.push({ book, chartVersion, at, kind, time, status, endsCount, first, end });
    }
  }

  /** The items that were booked with this one, all or none. It is among them. */
  listOf({ first, end }: Item): Item[] {
    return this.items.slice(first, end);
  }

  /** The cells that an op has added. The parts of a divided op may add more than one op can. */
  noteRecords(added: Uint32Array): void {
    const first = this.cellsEnd;
    const end = first + added.length;
    if (end > this.cells.words.length) {
      const larger = allocateWords(2 * end);
      larger.words.set(this.cells.words);
      this.cells = larger;
    }
    const { words } = this.cells;
    words.set(added, first);
    this.cellsEnd = end;
    for (let at = first; at < end; at += cellWords * cellsFor(words[at + head.words]!)) {
      const kind = words[at + head.kind];
      if (kind === RecordKind.entry || kind === RecordKind.expiry)
        this.records.set(readU64(words, at + head.time), at);
      if (kind === RecordKind.expiry) this.expiries.add(readU64(words, at + head.time));
      if (kind === RecordKind.chart)
        this.knownNames[words[at + head.book]! - 1] ??= chartAt(this.cells, at).bookName;
      if (kind !== RecordKind.account) continue;
      const time = readU64(words, at + head.time);
      if (!this.openings.has(time)) this.openings.set(time, []);
      this.openings.get(time)!.push(at);
    }
  }

  /** As `accountId`s. */
  openedBy({ book, time }: Item): string[] {
    const { cells } = this;
    return (this.openings.get(time) ?? []).map((at) =>
      accountId(book, cells.words[at + head.detail]!, textAt(cells, at + recordHeadWords)),
    );
  }

  /** For the guards of an entry that this ledger has judged. */
  async sidesAt({ book, chartVersion }: Item): Promise<GuardSides> {
    const channel = this.channel(book);
    if ((channel.chart?.version ?? 0) < chartVersion) await channel.readChart();
    if (!this.sides.has(book)) this.sides.set(book, new GuardSides(channel));
    return this.sides.get(book)!;
  }

  /** One of `records`. Valid until the next call. */
  open(time: bigint): EntryView {
    assert(this.view.openRecord(this.cells, this.records.get(time)!), "a stored entry was checked");
    return this.view;
  }

  /** The effective date of one of `records`. */
  dayOf(time: bigint): number {
    return this.cells.words[this.records.get(time)! + head.day]!;
  }

  /** The hold that one of `records` has expired. */
  async holdOf(time: bigint): Promise<{ book: string; key: string }> {
    const number = this.cells.words[this.records.get(time)! + head.book]!;
    if (this.knownNames[number - 1] === undefined) this.knownNames = await this.names();
    return { book: this.knownNames[number - 1]!, key: textAt(this.cells, this.open(time).linkAt) };
  }

  /** The one of `records` that an item has made. */
  async entryOf({ book, time }: Item): Promise<BookRecord & { type: "entry" }> {
    const record = await this.channel(book).withChart((chart) =>
      placedRecordAt(this.cells, this.records.get(time)!, chart),
    );
    assert(record.type === "entry", "an item records no expiry");
    return record;
  }

  async names(): Promise<string[]> {
    return (await listBooks(this.send)).names;
  }

  /** Null if the ledger has no such entry. */
  async timeOf(book: string, key: string): Promise<bigint | null> {
    try {
      const page = await this.channel(book).read({ kind: ItemKind.readEntry, text: key });
      const { memory, at } = page.items();
      return page.count === 0 ? null : readU64(memory.words, at + head.time);
    } catch (error) {
      if (hasCode(error, "unknown_book")) return null;
      throw error;
    }
  }

  /** For reads between two ops, of one book at a time. */
  channel(book: string): Channel {
    if (!this.channels.has(book)) this.channels.set(book, new Channel(this.send, book, ""));
    return this.channels.get(book)!;
  }
}
