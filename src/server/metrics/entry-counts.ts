/** Counts the entries of books by their result, from the replies that a primary sends. Dry runs do not count. */
import type { Message } from "../../bus/message-pool.ts";
import { headerSize } from "../../core/limits.ts";
import { SectionCursor } from "../../protocol/books/bundle.ts";
import { type Envelope, itemEnd } from "../../protocol/books/envelope.ts";
import { BookStatus, ItemKind } from "../../protocol/books/format.ts";
import { Operation } from "../../protocol/operations.ts";

export class EntryCounts {
  readonly byResult = { booked: 0, replayed: 0, refused: 0 };
  /** By the meter's place and section: 1 for each dry run of the latest request, if it has any. A reply does not tell. */
  private readonly dryRuns = new Map<number, (Uint8Array | undefined)[]>();
  private readonly sections = new SectionCursor();

  /** Before the sections of a request. */
  begin(place: number): void {
    this.dryRuns.delete(place);
  }

  requested({ memory: { words }, items, itemsAt }: Envelope, section: number, place: number): void {
    let marks: Uint8Array | null = null;
    for (let item = 0, at = itemsAt; item < items; item += 1, at = itemEnd(words, at)) {
      if (words[at] !== ItemKind.dryRun) continue;
      marks ??= new Uint8Array(items);
      marks[item] = 1;
    }
    if (marks === null) return;
    if (!this.dryRuns.has(place)) this.dryRuns.set(place, []);
    this.dryRuns.get(place)![section] = marks;
  }

  /** @param reply - To the place's latest request. */
  replied(operation: number, { words, size }: Message, place: number): void {
    const sections = this.sections.begin(operation, words, headerSize, size - headerSize);
    while (sections.next()) {
      if (sections.operation === Operation.postEntries)
        this.count(words, sections.at, this.dryRuns.get(place)?.[sections.index]);
    }
  }

  /** Results are framed like items. */
  private count(words: Uint32Array, from: number, dryRuns: Uint8Array | undefined): void {
    const { byResult } = this;
    for (let item = 0, at = from + 1; item < words[from]!; item += 1, at = itemEnd(words, at)) {
      // The library sends an outdated entry again.
      if (dryRuns?.[item] === 1 || words[at] === BookStatus.outdated) continue;
      if (words[at] === BookStatus.ok) byResult.booked += 1;
      else if (words[at] === BookStatus.exists) byResult.replayed += 1;
      else byResult.refused += 1;
    }
  }
}
