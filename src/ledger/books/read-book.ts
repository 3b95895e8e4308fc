/** `read_book`: answers each item of the request with a page (page.ts), until the request has done enough. */
import { assert } from "../../core/assert.ts";
import { levelLatest } from "../../core/format-level.ts";
import { itemEnd, roomMax } from "../../protocol/books/envelope.ts";
import { BookStatus, bookLimits, cellWords, ItemKind } from "../../protocol/books/format.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { ItemsAhead } from "./items-ahead.ts";
import { Domain } from "./keys.ts";
import { ListRecords } from "./list-records.ts";
import { ListTotals } from "./list-totals.ts";
import { Page } from "./page.ts";
import { type BookParts, loadSettings } from "./parts.ts";
import type { LoadedRecords } from "./records.ts";
import { writeForMerging, writeSums } from "./shared/reads.ts";

/** What opening the cursors of a read costs. */
const readWork = 64;

assert(
  levelLatest.booksMax * (1 + bookLimits.bookNameBytes / 4) <= (roomMax - 1) * cellWords,
  "the names of all books fit one page",
);

export class ReadBook {
  private readonly page: Page;
  private readonly lists: ListRecords;
  private readonly totals: ListTotals;
  private readonly ahead: ItemsAhead;

  constructor(
    private readonly parts: BookParts,
    spare: LoadedRecords,
  ) {
    this.page = new Page(parts);
    this.lists = new ListRecords(parts, this.page, spare);
    this.totals = new ListTotals(parts, this.page, spare);
    this.ahead = new ItemsAhead(parts, this.page);
  }

  *run(book: Book): Work {
    const { envelope, reply, room, disk } = this.parts;
    const { words } = envelope.memory;
    const { page, ahead, totals } = this;
    totals.beginRequest();
    // The items before `aheadEnd` were read ahead, and the request had so many waits afterwards.
    let aheadEnd = 0;
    let paidFor = none;
    for (let at = envelope.itemsAt; reply.results < envelope.items; at = itemEnd(words, at)) {
      const left = envelope.items - reply.results;
      if (ahead.isWanted && left > 1 && reply.results >= aheadEnd) {
        aheadEnd = reply.results + (yield* ahead.read(book, at, left));
        paidFor = disk.waits;
      }
      const { waits } = disk;
      const kind = words[at]!;
      const sound = this.isKnown(kind) && page.open(at);
      reply.beginResult();
      if (sound) {
        yield* page.begin();
        yield* this.read(book, kind);
        page.finish(book.chartVersion);
      }
      room.spend(readWork);
      if (disk.waits > waits) ahead.isWanted = true;
      if (!reply.endResult(sound ? BookStatus.ok : BookStatus.malformed)) return;
      if (reply.results >= aheadEnd) paidFor = none;
      if (page.isTiredAfter(Math.max(paidFor, totals.paidFor))) return;
    }
  }

  private isKnown(kind: number): boolean {
    if (kind === ItemKind.readSums) return this.parts.sharesLimits;
    return kind >= ItemKind.readBook && kind <= ItemKind.listPostings;
  }

  asksForBooks(): boolean {
    const { memory, bookAt, items, itemsAt } = this.parts.envelope;
    const { words } = memory;
    return (
      words[bookAt] === 0 &&
      items === 1 &&
      words[itemsAt] === ItemKind.listBooks &&
      this.page.open(itemsAt)
    );
  }

  /**
   * It ignores the query's limit. Release 0.4.0 asks for 1,000 names and for no further page, so its export would
   * silently lack the other books. It refuses a longer page instead.
   */
  *listBooks(): Work {
    const { directory, reply } = this.parts;
    reply.beginResult();
    yield* this.page.begin();
    for (const name of directory.names()) reply.text(name);
    this.page.count = directory.count;
    this.page.finish(0);
    reply.endResult(BookStatus.ok);
  }

  private *read(book: Book, kind: number): Work {
    const { parts, page, lists, totals } = this;
    const { loaded, reply, index } = parts;
    const { memory } = parts.envelope;
    if (kind === ItemKind.readBook) {
      yield* loaded.load(book.chartRow);
      reply.word(book.lockedThrough);
      this.writeLoaded(book);
    } else if (kind === ItemKind.readSettings) {
      if ((yield* loadSettings(parts, book, memory, page.textAt)).version > 0)
        this.writeLoaded(book);
    } else if (kind === ItemKind.readEntry) {
      const row = yield* index.find(index.hash.of(book.number, Domain.entry, memory, page.textAt));
      if (row !== none && row < page.cells) yield* lists.entry(row);
    } else if (kind === ItemKind.readSums) {
      yield* writeSums(parts, page, book);
    } else if (kind === ItemKind.listTotals) {
      yield* totals.run(book);
    } else if (kind === ItemKind.listPostings) {
      const account = yield* totals.findAccount(book);
      if (account !== none) yield* lists.statement(account);
    } else {
      yield* lists.records(book, kind);
    }
  }

  private writeLoaded(book: Book): void {
    writeForMerging(this.parts, this.page, book);
    this.page.keep();
  }
}
