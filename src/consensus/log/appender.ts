/**
 * Writes prepares to the journal. Holds a reference to each until it is durable, even if the view changes meanwhile.
 * The owner decides what a completed write means in the current view.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { type Journal, journalWritesMax } from "../../wal/journal.ts";
import type { Meter } from "../meter.ts";

class Append {
  message: Message | null = null;
  /** Called by the journal. */
  readonly onDurable: () => void;
  constructor(
    readonly index: number,
    onDone: (append: Append) => void,
  ) {
    this.onDurable = () => onDone(this);
  }
}

export class Appender {
  private readonly free: Append[] = [];
  private readonly journal: Journal;
  private readonly onDurable: (prepare: Message) => void;

  /** @param onDurable - The prepare is on stable storage here; valid during the call. */
  constructor(
    journal: Journal,
    onDurable: (prepare: Message) => void,
    private readonly meter: Meter | null = null,
  ) {
    this.journal = journal;
    this.onDurable = onDurable;
    for (let count = 0; count < journalWritesMax; count += 1) {
      this.free.push(new Append(count, (append) => this.onDone(append)));
    }
  }

  /** Journals a sealed prepare; the journal said that it can write it. Takes a reference. */
  append(prepare: Message): void {
    const append = this.free.pop();
    assert(append !== undefined, "there are as many as the journal writes at once");
    assert(append.message === null, "a free write holds no prepare");
    prepare.pool.ref(prepare);
    append.message = prepare;
    this.meter?.writeStarted(append.index);
    this.journal.writePrepare(prepare.buffer, append.onDurable);
  }

  private onDone(append: Append): void {
    const prepare = append.message;
    assert(prepare !== null, "a prepare was written");
    append.message = null;
    this.meter?.writeEnded(append.index);
    this.free.push(append);
    assert(this.free.length <= journalWritesMax, "a write completes once");
    this.onDurable(prepare);
    prepare.pool.unref(prepare);
  }
}
