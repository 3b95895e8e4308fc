/**
 * Whether the ledger's format level has marks (protocol/books/marks.ts), as far as the library knows. The level can rise
 * while the client is connected, and a restore can lower it.
 *
 * Invariants:
 * - A wrong belief books nothing wrong. A lower level answers a marked entry with `malformed`, and every level takes an
 *   entry that guards.ts has checked.
 * - It changes no order either. Until an op of this session has taken marks, no request has a write behind them that a
 *   lower level would book. After such an op, a restore to a lower level evicts the client.
 */
import { nodePlatform } from "../client/platform.ts";
import type { SendRequest } from "../client/raw-requests.ts";
import {
  type FormatLevel,
  formatLevel,
  levelLatest,
  levelOfMarks,
  levelOfSides,
} from "../core/format-level.ts";
import { expectWords } from "../protocol/books/entry.ts";
import {
  BookStatus,
  bookLimits,
  EntryFlag,
  ExpectFlag,
  ItemKind,
} from "../protocol/books/format.ts";
import { Operation } from "../protocol/operations.ts";
import { contentOf, type Item, type Result, type Waiter } from "./lane.ts";

/** An entry with a mark. It is a dry run, and its request names no chart, so it is never booked. */
export function markedNothing(): Item {
  const content = contentOf(bookLimits.entryBytes, (writer) => {
    writer.word(EntryFlag.hasLines);
    writer.zeros(2); // Date and seconds.
    writer.text("?");
    writer.zeros(4); // Memo, link, data and tags.
    writer.word(1); // One account, in the first currency.
    writer.word(0);
    writer.text("?");
    writer.word(0); // Lines.
    writer.word(1); // One expectation, on that account.
    writer.word(0);
    writer.word(ExpectFlag.version | ExpectFlag.branch);
    writer.zeros(expectWords - 2);
  })!;
  const operation = Operation.postEntries;
  return { operation, kind: ItemKind.dryRun, content, rows: 2, rowsMax: 4, dated: false };
}

/** How long a "no" is believed. Each question is an op in the log. Milliseconds. */
const lackingMs = 1000;

export class KnownLevel {
  private marks: boolean | undefined;
  /** An op has shown them, and not only a pong. */
  private isProven = false;
  private learntAtMs: number | null = null;
  /** In which it was learnt. A new one may meet a restored ledger. */
  private session: number | undefined;
  private asking: Promise<boolean> | null = null;

  constructor(private readonly send: SendRequest) {}

  /** Undefined if the ledger must be asked. Only for a book that was found, because a pong has then shown a level. */
  get hasMarks(): boolean | undefined {
    if (this.learntAtMs === null) {
      const level = this.send.levelSeen?.();
      this.learn(level === undefined ? undefined : level >= levelOfMarks.number);
    }
    const isStale = this.marks === false && nodePlatform.nowMs() >= this.learntAtMs! + lackingMs;
    return isStale || this.session !== this.send.firstEpoch?.() ? undefined : this.marks;
  }

  /** Whether guards may miss holds. A pong has shown that, which is sure enough for a warning. */
  get missesHolds(): boolean {
    return (this.send.levelSeen?.() ?? levelOfSides.number) < levelOfSides.number;
  }

  /** What a pong has shown, which is sure enough for a message. */
  get seen(): FormatLevel {
    const level = formatLevel(this.send.levelSeen?.() ?? 0);
    return level?.keepsBooks ? level : levelLatest;
  }

  /** After a sign that the ledger may have been restored. */
  doubt(): void {
    if (this.marks) this.learn(undefined);
  }

  /** How many of these writes may share a request. */
  sendable(waiters: readonly Waiter[]): number {
    const isSure = this.isProven && this.session === this.send.firstEpoch?.();
    let mayBeRefused = false;
    for (let index = 0; index < waiters.length; index += 1) {
      const { marks } = waiters[index]!;
      if (marks === "refused" || (marks === "none" && mayBeRefused)) return index;
      mayBeRefused = marks === "set" && !isSure;
    }
    return waiters.length;
  }

  /** Learns from the results of a request. */
  observe(waiters: readonly Waiter[], results: readonly Result[]): void {
    const marked = results.find((_, index) => waiters[index]!.marks === "set");
    if (marked?.status === BookStatus.malformed) this.doubt();
    else if (marked !== undefined) this.learn(true, true);
  }

  /** Concurrent callers share one question. */
  ask(question: () => Promise<boolean>): Promise<boolean> {
    this.asking ??= question()
      .then((marks) => {
        this.learn(marks, marks);
        return marks;
      })
      .finally(() => {
        this.asking = null;
      });
    return this.asking;
  }

  /** The next caller must not join a question that is being withdrawn. */
  dropQuestion(): void {
    this.asking = null;
  }

  private learn(marks: boolean | undefined, isProven = false): void {
    this.marks = marks;
    this.isProven = isProven;
    this.session = this.send.firstEpoch?.();
    this.learntAtMs = nodePlatform.nowMs();
  }
}
