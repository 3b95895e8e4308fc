/**
 * Posts a list of entries in its order, with a short result for each. Nothing is decoded or read back for an entry that
 * is booked or replayed.
 *
 * Invariants:
 * - An error that concerns one entry alone is that entry's result. Any other fails the whole call, so that no caller
 *   overlooks it. No entry is sent after that, so repeating the call books the rest in order.
 * - The call ends only when all its entries have. Its outcome is "none" only if none of them can have been booked.
 */
import { ErrorCodes, type RequestError } from "../core/request-error.ts";
import { BookStatus, EntryFlag } from "../protocol/books/format.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { Channel } from "./channel.ts";
import { EntryCall, type EntryItem } from "./entry-call.ts";
import { checkFields, elementsOf, malformed } from "./input.ts";
import { type Result, type Series, withOutcome } from "./lane.ts";
import { ListOrder } from "./list-order.ts";
import type { KeyedEntry, PostRefusal, PostResult } from "./types.ts";

/** All entries are encoded at the call, which blocks the event loop for some tens of milliseconds at this limit. */
const entriesMax = 10_000;
const keyedFields = ["key", "entry"];

/** No `instanceof`: the client may come from another copy of this package. */
const isRequestError = (error: unknown): error is RequestError =>
  (error as Error | undefined)?.name === "RequestError";

class Batch implements Series {
  stoppedBy: Error | null = null;
  private cause: unknown;
  private mayHaveBooked = false;
  private readonly results: PostResult[];

  constructor(
    private open: number,
    /** Null if no entry has a guard. */
    private readonly order: ListOrder | null,
    private readonly resolve: (results: PostResult[]) => void,
    private readonly reject: (error: unknown) => void,
  ) {
    this.results = new Array(open);
  }

  answer(index: number, result: PostResult): void {
    this.results[index] = result;
    if (result.status === "booked") this.mayHaveBooked = true;
    this.endOne(index);
  }

  fail(index: number, error: unknown): void {
    if (isRequestError(error) && error.outcome === "unknown") this.mayHaveBooked = true;
    if (this.stoppedBy === null) {
      this.cause = error;
      this.stoppedBy = new Error("another entry of the call has failed");
    }
    this.endOne(index);
  }

  private endOne(index: number): void {
    this.order?.end(index);
    this.open -= 1;
    if (this.open > 0) return;
    if (this.stoppedBy === null) this.resolve(this.results);
    else this.reject(withOutcome(this.cause, this.mayHaveBooked ? "unknown" : "none"));
  }
}

class BatchCall extends EntryCall {
  constructor(
    channel: Channel,
    private readonly batch: Batch,
    private readonly index: number,
    private readonly key: string,
    private readonly earlierEnded: Promise<void> | null,
  ) {
    super(channel, batch);
  }

  protected override async beforeChecks(): Promise<void> {
    await this.earlierEnded;
    if (this.batch.stoppedBy !== null) throw this.batch.stoppedBy;
  }

  answer(result: Result): void {
    if (result.status === BookStatus.ok) this.succeed("booked");
    else if (result.status === BookStatus.exists) this.succeed("replayed");
    else void this.answerLater(result);
  }

  private async answerLater(result: Result): Promise<void> {
    try {
      await this.requireReplay(result);
      this.succeed("replayed");
    } catch (error) {
      this.fail(error);
    }
  }

  private succeed(status: "booked" | "replayed"): void {
    this.batch.answer(this.index, { key: this.key, status });
  }

  fail(error: unknown): void {
    const refusal = this.ownRefusal(error);
    if (refusal === null) this.batch.fail(this.index, error);
    else this.batch.answer(this.index, { key: this.key, status: "refused", ...refusal });
  }

  /** Null unless the error concerns this entry alone, and nothing was booked for it. */
  private ownRefusal(error: unknown): Omit<PostRefusal, "key" | "status"> | null {
    if (error instanceof Refused && error.code !== "unknown_book") {
      const { code, message, line, account } = error;
      return {
        code,
        message,
        ...(line !== undefined && { line }),
        ...(account !== undefined && { account }),
      };
    }
    if (!isRequestError(error) || error.outcome !== "none") return null;
    const { code, message } = error;
    const flags = (this.item as EntryItem | undefined)?.flags ?? 0;
    const isOwn =
      (code === ErrorCodes.ERR_FORMAT_LEVEL && (flags & EntryFlag.extended) !== 0) ||
      (code === ErrorCodes.ERR_FORBIDDEN && (flags & EntryFlag.forces) !== 0);
    return isOwn ? { code, message } : null;
  }
}

export function postMany(channel: Channel, entries: readonly KeyedEntry[]): Promise<PostResult[]> {
  return new Promise((resolve, reject) => {
    if (entries === undefined) throw malformed("the entries", "an array", entries);
    // A result names its entry's key, so a list without keys is refused as a whole.
    const list = Array.from(elementsOf("the entries", entries, entriesMax), (keyed) => {
      checkFields("an element of the entries", keyed, keyedFields);
      const { key, entry } = keyed;
      if (typeof key !== "string") throw malformed("the key", "a string", key);
      return { key, entry };
    });
    if (list.length === 0) resolve([]);
    const order = list.some(({ entry }) => entry?.expect !== undefined) ? new ListOrder() : null;
    const waits = order && list.map(({ entry }) => order.add(entry));
    const batch = new Batch(list.length, order, resolve, reject);
    for (const [index, { key, entry }] of list.entries())
      new BatchCall(channel, batch, index, key, waits?.[index] ?? null).begin(key, entry);
  });
}
