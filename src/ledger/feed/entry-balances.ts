/**
 * The balances that the entries in a chunk of the feed have left. They are in the entries' postings, which never change.
 * A record says where its postings are, so a whole chunk needs one fetch and no index.
 */
import { movedAccountsMax } from "../../protocol/books/entry.ts";
import { RecordKind, recordLayout } from "../../protocol/books/format.ts";
import { movedAccount } from "../../protocol/books/items.ts";
import { listBits } from "../../protocol/books/marks.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import { FeedKind } from "../../protocol/feed.ts";
import type { Work } from "../books/disk.ts";
import type { BookParts } from "../books/parts.ts";
import { postingWords, writeMovedAccount } from "../books/postings.ts";
import { chunkRecords } from "../books/records.ts";

const head = recordLayout.word;

export class EntryBalances {
  /** These have room for the postings of the largest entry. */
  private readonly rows = new Float64Array(movedAccountsMax);
  private readonly postings = new Uint32Array(movedAccountsMax * postingWords);
  /** By record: the number of postings before its own. */
  private readonly firsts = new Uint32Array(chunkRecords + 1);

  constructor(private readonly parts: BookParts) {}

  /** Loads the postings of the first of the loaded records. Returns for how many they fit, which is at least one. */
  *load(records: number): Work<number> {
    const { rows, firsts } = this;
    const { loaded, disk } = this.parts;
    let taken = 0;
    let count = 0;
    for (; taken < records; taken += 1) {
      const own = this.isEntry(taken) ? loaded.word(head.postings, taken) & ~listBits : 0;
      if (count + own > rows.length) break;
      const first = loaded.row(head.postingsBefore, taken);
      for (let row = first; row < first + own; row += 1, count += 1) rows[count] = row;
      firsts[taken + 1] = count;
    }
    if (count > 0) yield* disk.fetch(disk.books.postings, rows, count, this.postings);
    return taken;
  }

  /** Writes the item that follows this record, if it is an entry. */
  write(reply: WordWriter, record: number): void {
    if (!this.isEntry(record)) return;
    const first = this.firsts[record]!;
    const count = this.firsts[record + 1]! - first;
    const length = 1 + count * movedAccount.words;
    reply.word(FeedKind.balances);
    reply.word(length + (length & 1));
    reply.word(count);
    for (let posting = first; posting < first + count; posting += 1)
      writeMovedAccount(reply, this.postings, posting * postingWords);
    reply.zeros(length & 1);
  }

  private isEntry(record: number): boolean {
    return this.parts.loaded.word(head.kind, record) === RecordKind.entry;
  }
}
