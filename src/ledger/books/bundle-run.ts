/**
 * Executes a bundle (protocol/books/bundle.ts): each section in turn, as if it were a request of its own.
 *
 * Invariants:
 * - The first section is executed, so a client that puts its oldest request first makes progress with all.
 * - An item's time follows from the sizes of the items alone, whichever sections are executed.
 * - No section begins after the work of the largest request is done, and the reply is no longer than that request's.
 */
import { assert } from "../../core/assert.ts";
import { timestampDelta } from "../../protocol/body.ts";
import { finishesItems, SectionCursor, sectionWord } from "../../protocol/books/bundle.ts";
import { Envelope, roomMax, writeReplyCellsMax } from "../../protocol/books/envelope.ts";
import { cellWords } from "../../protocol/books/format.ts";
import { isRead } from "../../protocol/operations.ts";
import { Request } from "../request.ts";
import type { Books } from "./books.ts";
import { writeTime } from "./plain-rows.ts";

const cellSize = 4 * cellWords;

export class BundleRun {
  /** In bytes. */
  replyLength = 0;
  private readonly section = new Request();
  private readonly sections = new SectionCursor();
  private readonly envelope = new Envelope();
  /** The nanoseconds of the sections after the current one. */
  private back = 0;
  private replyCellsLeft = 0;
  /** The last section has left nothing to send again. */
  private isComplete = false;

  /** @param beginWork - Lets go of what the last request has loaded. */
  constructor(
    private readonly bundle: Request,
    private readonly beginWork: () => void,
  ) {}

  start(books: Books): void {
    const { operation, words, bytes, byteAt, byteLength, reply, replyWordAt } = this.bundle;
    const { count, tableCells } = this.sections.begin(operation, words, byteAt, byteLength);
    this.back = timestampDelta(operation, bytes, byteAt, byteLength);
    this.replyLength = cellSize * tableCells;
    this.replyCellsLeft = (isRead(operation) ? roomMax : writeReplyCellsMax) - tableCells;
    reply.fill(0, replyWordAt, replyWordAt + cellWords * tableCells);
    reply[replyWordAt] = count;
    assert(this.startNext(books), "the first section is executed");
  }

  /** Returns false if it must wait. Call it again after the callback. */
  step(books: Books): boolean {
    while (books.step()) {
      this.endSection(books.replyLength / cellSize);
      if (books.isTired || this.replyCellsLeft === 0 || !this.startNext(books)) return true;
    }
    return false;
  }

  private startNext(books: Books): boolean {
    const { bundle, section, sections, envelope } = this;
    do {
      if (!sections.next()) return false;
      assert(sections.open(envelope, bundle), "the bundle was validated");
      this.back -= 1 + envelope.span;
    } while (sections.follows && !this.isComplete);
    section.operation = sections.operation;
    section.words = bundle.words;
    section.bytes = bundle.bytes;
    section.wordAt = sections.at;
    section.byteAt = 4 * sections.at;
    section.byteLength = cellSize * sections.cells;
    section.reply = bundle.reply;
    section.replyBytes = bundle.replyBytes;
    section.replyByteAt = bundle.replyByteAt + this.replyLength;
    section.replyWordAt = section.replyByteAt / 4;
    const reads = isRead(section.operation);
    writeTime(section.timestamp, 0, bundle.timestamp, reads ? 0 : this.back);
    this.beginWork();
    books.startRequest(section, this.replyCellsLeft, sections.index > 0);
    return true;
  }

  private endSection(cells: number): void {
    const { reply, replyWordAt, operation } = this.section;
    assert(cells > 0 && cells <= this.replyCellsLeft, "a section's reply fits what is left");
    reply[this.bundle.replyWordAt + 1 + this.sections.index] = sectionWord(cells, operation);
    this.replyLength += cellSize * cells;
    this.replyCellsLeft -= cells;
    this.isComplete = finishesItems(reply, replyWordAt, this.envelope.items);
  }
}
