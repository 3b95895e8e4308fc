/** Counts the entries of books by their result, from the replies that a primary sends. Dry runs do not count. */
import type { Message } from "../../bus/message-pool.ts";
import { headerWords } from "../../core/limits.ts";
import { type Envelope, itemEnd } from "../../protocol/books/envelope.ts";
import { BookStatus, ItemKind } from "../../protocol/books/format.ts";

export class EntryCounts {
  readonly byResult = { booked: 0, replayed: 0, refused: 0 };
  /** By session slot: 1 for each dry run of its latest request, if that has any. A reply does not tell. */
  private readonly dryRuns = new Map<number, Uint8Array>();

  requested({ memory: { words }, items, itemsAt }: Envelope, slot: number): void {
    let marks: Uint8Array | null = null;
    for (let item = 0, at = itemsAt; item < items; item += 1, at = itemEnd(words, at)) {
      if (words[at] !== ItemKind.dryRun) continue;
      marks ??= new Uint8Array(items);
      marks[item] = 1;
    }
    if (marks === null) this.dryRuns.delete(slot);
    else this.dryRuns.set(slot, marks);
  }

  /** @param reply - To the slot's latest request. Results are framed like items. */
  replied({ words }: Message, slot: number): void {
    const { byResult } = this;
    const marks = this.dryRuns.get(slot);
    const count = words[headerWords]!;
    for (let item = 0, at = headerWords + 1; item < count; item += 1, at = itemEnd(words, at)) {
      // The library sends an outdated entry again.
      if (marks?.[item] === 1 || words[at] === BookStatus.outdated) continue;
      if (words[at] === BookStatus.ok) byResult.booked += 1;
      else if (words[at] === BookStatus.exists) byResult.replayed += 1;
      else byResult.refused += 1;
    }
  }
}
