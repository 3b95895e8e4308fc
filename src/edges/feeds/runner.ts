/**
 * Moves batches from a source to a sink, for `pacioli feed` and `pacioli amqp`.
 *
 * Invariants:
 * - The sink owns the cursor. After any failure the runner opens the sink again and asks. So it needs no special case
 *   for a commit whose answer was lost, or for a sink that went back to an earlier state.
 * - A batch is written only after the one before it has succeeded. The runner skips nothing.
 * - Two batches are in memory at most: one is written while the next is read.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { InvariantError } from "../../core/assert.ts";
import type { Log } from "../../core/log.ts";
import { UserError } from "../../core/user-error.ts";

export interface Batch<Cursor> {
  /** Behind its last event. */
  readonly cursor: Cursor;
  /** Undefined if it is empty. Nanoseconds. */
  readonly firstTimestamp: bigint | undefined;
  /** The ledger had no further event. */
  readonly isLast: boolean;
}

export type Source<Cursor, B> = (after: Cursor | undefined, signal: AbortSignal) => Promise<B>;

export interface Sink<Cursor, B> {
  /** For the log, so without secrets. */
  readonly name: string;
  /** After a failure: the events that it has not accepted, if it can tell. */
  readonly stuckAt?: string | undefined;
  /** @param signal - Ends the session, which must then drop its connections. */
  open(signal: AbortSignal): Promise<Session<Cursor, B>>;
}

export interface Session<Cursor, B> {
  /** Behind what the sink has. Undefined if it is new. */
  readonly cursor: Cursor | undefined;
  /**
   * Delivers the batch that follows `cursor`, which may be empty. Afterwards `cursor` is the batch's, unless another
   * process has moved it.
   */
  write(batch: B, onDelivered: (events: number) => void): Promise<void>;
}

/** A failure that may pass. A `UserError` ends the run instead. */
export class Setback extends Error {
  constructor(
    message: string,
    readonly side: "ledger" | "sink",
    readonly pauseMsMin = 0,
  ) {
    super(message);
  }
}

export class FeedStatus {
  events = 0;
  readonly failures = { ledger: 0, sink: 0 };
  /** Null while events flow. */
  problem: string | null = "starting";
  /** The sink has everything from before this Unix time. */
  completeMs: number | undefined;

  get lagSeconds(): number {
    return Math.max(0, Date.now() - (this.completeMs ?? performance.timeOrigin)) / 1000;
  }
}

export interface Job<Cursor, B> {
  readonly source: Source<Cursor, B>;
  readonly sink: Sink<Cursor, B>;
  /** The longest wait for the sink to make progress. Undefined: no limit. */
  readonly timeoutMs: number | undefined;
  /** The pause at the end of the feed. */
  readonly idleMs: number;
  /** So many failures in a row end the run. */
  readonly failuresMax: number;
  /** Ends the run at the end of the feed. */
  readonly once: boolean;
}

const retryMsMin = 100;
const retryMsMax = 30_000;
/** How long a stop waits for the write in progress, which would otherwise be repeated. */
const graceMs = 3000;

export class Runner<Cursor, B extends Batch<Cursor>> {
  private failuresInRow = 0;

  constructor(
    private readonly job: Job<Cursor, B>,
    private readonly status: FeedStatus,
    private readonly log: Log,
    private readonly stop: AbortSignal,
  ) {}

  /** Resolves when it is stopped, or with `once` when all is delivered. @throws {UserError} */
  async run(): Promise<void> {
    while (!this.stop.aborted) {
      try {
        if (await this.attempt()) return;
      } catch (error) {
        if (error instanceof UserError || error instanceof InvariantError) throw error;
        if (!this.stop.aborted) await this.pause(this.report(error));
      }
    }
    if (this.job.once) throw new UserError("stopped before the end of the feed; run it again.");
  }

  /** One session with the sink. Returns whether the job is done. */
  private async attempt(): Promise<boolean> {
    const { job, status, stop } = this;
    const ended = new AbortController();
    const read = (after: Cursor | undefined) => {
      const askedMs = Date.now();
      const reading = job.source(after, ended.signal).then((batch) => ({ batch, askedMs }));
      // A batch that was read ahead may never be needed.
      reading.catch(() => {});
      return reading;
    };
    try {
      const session = await this.watch(() => job.sink.open(ended.signal), job.timeoutMs, 0);
      let ahead: ReturnType<typeof read> | undefined;
      while (!stop.aborted) {
        const { batch, askedMs } = await this.watch(
          () => ahead ?? read(session.cursor),
          undefined,
          0,
        );
        ahead = batch.isLast ? undefined : read(batch.cursor);
        // An imported event has an old timestamp, but has not waited since then.
        if (batch.firstTimestamp !== undefined)
          status.completeMs = Math.max(
            status.completeMs ?? 0,
            Number(batch.firstTimestamp / 1_000_000n),
          );
        await this.write(session, batch);
        if (session.cursor !== batch.cursor) {
          this.log("debug", "another process has moved the sink's cursor; continuing from there");
          ahead = undefined;
        } else if (batch.isLast) {
          status.completeMs = askedMs;
          if (job.once) return true;
          await this.pause(job.idleMs);
        }
      }
      return false;
    } finally {
      ended.abort();
    }
  }

  private async write(session: Session<Cursor, B>, batch: B): Promise<void> {
    const work = (onProgress: () => void) =>
      session.write(batch, (events) => {
        onProgress();
        this.succeeded();
        this.status.events += events;
        this.log("debug", `events delivered: ${this.status.events}`);
      });
    await this.watch(work, this.job.timeoutMs, graceMs);
    this.succeeded();
  }

  private succeeded(): void {
    if (this.status.problem !== null) this.log("info", `delivering to ${this.job.sink.name}`);
    this.status.problem = null;
    this.failuresInRow = 0;
  }

  /** Returns the pause before the next attempt. */
  private report(error: unknown): number {
    const { side, message, pauseMsMin } =
      error instanceof Setback ? error : new Setback(reasonOf(error), "sink");
    const { name, stuckAt } = this.job.sink;
    const what =
      side === "sink" ? `deliver to ${name}${stuckAt ? `: ${stuckAt}` : ""}` : "read the ledger";
    const text = `cannot ${what}: ${message.replace(/\.$/, "")}`;
    const code = side === "sink" ? "feed_sink_failed" : "feed_ledger_failed";
    this.status.failures[side] += 1;
    this.status.problem = code;
    this.failuresInRow += 1;
    if (this.failuresInRow >= this.job.failuresMax)
      throw new UserError(`${text}; correct that and start again.`);
    const backoffMs = Math.min(retryMsMax, retryMsMin * 2 ** this.failuresInRow);
    const pauseMs = Math.max(pauseMsMin, (backoffMs * (1 + Math.random())) / 2);
    this.log("warn", `${text}; retrying in ${(pauseMs / 1000).toFixed(1)} s`, code);
    return pauseMs;
  }

  /** Gives up on the work after `timeoutMs` without progress, or `afterStopMs` after a stop. */
  private async watch<T>(
    work: (onProgress: () => void) => Promise<T>,
    timeoutMs: number | undefined,
    afterStopMs: number,
  ): Promise<T> {
    this.stop.throwIfAborted();
    let silence: NodeJS.Timeout | undefined;
    let grace: NodeJS.Timeout | undefined;
    let onStop = (): void => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        if (timeoutMs !== undefined)
          silence = setTimeout(
            () => reject(new Error(`no answer within ${timeoutMs / 1000} s`)),
            timeoutMs,
          );
        onStop = () => {
          grace = setTimeout(reject, afterStopMs, this.stop.reason);
        };
        this.stop.addEventListener("abort", onStop);
        work(() => silence?.refresh()).then(resolve, reject);
      });
    } finally {
      clearTimeout(silence);
      clearTimeout(grace);
      this.stop.removeEventListener("abort", onStop);
    }
  }

  private pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.stop }).catch(() => {});
  }
}

/** One short line, because a sink chooses the text. Failing at several addresses gives only a code. */
export function reasonOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException;
  return (message || code || String(error)).slice(0, 500).replace(/\p{Cc}+/gu, " ");
}
