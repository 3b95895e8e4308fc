/**
 * Reads what the next items of a `read_book` will need, one step of all items at a time. Each item would otherwise wait
 * for the disk several times by itself. Only speed depends on it.
 *
 *   accounts      keys ─▶ records ─▶ the first key of each chain ─▶ its record      the postings of entries
 */
import { u128Copy } from "../../core/u128.ts";
import { itemEnd } from "../../protocol/books/envelope.ts";
import { ItemKind, RecordKind, recordLayout } from "../../protocol/books/format.ts";
import { listBits } from "../../protocol/books/marks.ts";
import { togetherMax } from "../read-turn.ts";
import { writeAccountKey } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { Chain, Domain, keyWords, writeChainKey } from "./keys.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";

const head = recordLayout.word;

/** Cells and postings of one record. The rest of a longer one lies behind them, and takes one more wait. */
const rowsEach = 16;

export class ItemsAhead {
  /** Items have waited lately. While the caches have everything, reading ahead would only take time. */
  isWanted = false;
  private readonly accountKeys = new Uint32Array(togetherMax * keyWords);
  private readonly keys = new Uint32Array(togetherMax * keyWords);
  private readonly key = new Uint32Array(keyWords);
  private readonly rows = new Float64Array(togetherMax);
  private readonly postings = new Float64Array(togetherMax * rowsEach);

  /** @param page - It has no query in progress while this reads. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
  ) {}

  /** Reads for the first of the items from `first` on. Returns for how many. */
  *read(book: Book, first: number, itemsLeft: number): Work<number> {
    const { page } = this;
    const { envelope, index, accounts, disk } = this.parts;
    const { memory } = envelope;
    const { waits } = disk;
    const items = Math.min(itemsLeft, disk.chunkRows(disk.turn.together));
    let [accountCount, keyCount] = [0, 0];
    for (let item = 0, at = first; item < items; item += 1, at = itemEnd(memory.words, at)) {
      const kind = memory.words[at]!;
      const namesAccount = kind === ItemKind.listTotals || kind === ItemKind.listPostings;
      const namesRecord = kind === ItemKind.readEntry || kind === ItemKind.readSettings;
      if (!(namesAccount || namesRecord) || !page.open(at)) continue;
      const domain = kind === ItemKind.readEntry ? Domain.entry : Domain.name;
      const key = index.hash.of(book.number, domain, memory, page.textAt);
      if (namesAccount) {
        writeAccountKey(this.accountKeys, accountCount * keyWords, key, page.currency);
        accountCount += 1;
      } else {
        u128Copy(this.keys, keyCount * keyWords, key, 0);
        keyCount += 1;
      }
    }
    yield* accounts.load(this.accountKeys, 0, accountCount);
    if (keyCount > 0) yield* this.readRecords(keyCount);
    this.isWanted = disk.waits > waits;
    return items;
  }

  private *readRecords(keyCount: number): Work {
    const { rows, postings } = this;
    const { loaded, disk } = this.parts;
    const count = yield* loaded.loadAll(rows, yield* this.findRows(keyCount), rowsEach);
    let postingCount = 0;
    for (let item = 0; item < count; item += 1) {
      const isEntry = loaded.word(head.kind, item) === RecordKind.entry;
      const chain = isEntry ? Chain.followers : Chain.settings;
      writeChainKey(this.keys, item * keyWords, chain, rows[item]!, 1);
      const own = isEntry ? Math.min(rowsEach, loaded.word(head.postings, item) & ~listBits) : 0;
      for (let row = 0; row < own; row += 1, postingCount += 1)
        postings[postingCount] = loaded.row(head.postingsBefore, item) + row;
    }
    yield* disk.fetch(disk.books.postings, postings, postingCount, loaded.memory.words);
    // A follower's key lies on its second cell, which is nearly always read with the first.
    yield* loaded.warm(rows, yield* this.findRows(count));
  }

  /** Fills `rows` with the cells of those keys that exist, which the index remembers. Returns their number. */
  private *findRows(keyCount: number): Work<number> {
    const { key, keys, rows } = this;
    const { index } = this.parts;
    for (let at = 0; at < keyCount * keyWords; at += keyWords) {
      u128Copy(key, 0, keys, at);
      index.want(key);
    }
    yield* index.findWanted();
    let count = 0;
    for (let at = 0; at < keyCount * keyWords; at += keyWords) {
      u128Copy(key, 0, keys, at);
      rows[count] = yield* index.find(key);
      if (rows[count] !== none) count += 1;
    }
    return count;
  }
}
