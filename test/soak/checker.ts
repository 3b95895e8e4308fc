/**
 * Decides whether a history is strictly serializable: one order of all calls must give every result on the reference
 * ledger, and must put a call that ended before another began first.
 *
 * No search is needed. Timestamps give the order of the writes, and the change feed adds the expiries. A read has no
 * timestamp and need not be in the log. It goes to the first state that gives its result once all calls that ended
 * before its start are placed. A read changes nothing, so no later place could serve the other calls better.
 *
 * Invariant: only what clients saw is used, never a log, an op number or a server's opinion of itself.
 */
import { expireHolds } from "../reference/books/writes.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { type ChangeEvent, ChangeEventType, created } from "../reference/records.ts";
import { isOfBook, postToModel, readFromModel, spanOfWrite } from "./entries.ts";
import {
  type Call,
  isWrite,
  lookupOf,
  type Read,
  type Row,
  toJson,
  type Write,
  witnessOf,
} from "./history.ts";

/** The cluster has broken a guarantee. */
export class Anomaly extends Error {
  override name = "Anomaly";
}

type Pulse = { timestamp: bigint; expiries: number };
type Step = Pulse | { readonly timestamp: bigint; readonly write: Call<Write> };

export class Checker {
  readonly model = new ReferenceLedger();
  /** Of the last step. */
  private timestamp = 0n;
  /** Of the client that fills its window, by method. */
  private readonly lastBurst = new Map<string, Call>();

  /**
   * Continues the history with calls that began after all earlier ones had ended. None may execute later. They must end
   * with lookups of the unanswered writes' witnesses, and then with reads of the change feed up to its end.
   * @returns How many holds expired.
   */
  check(calls: readonly Call[]): number {
    const writes = writesOf(calls);
    const pulses = pulsesOf(calls, this.timestamp);
    for (const timestamp of this.bookPulses(calls, writes)) {
      if (!pulses.some((pulse) => pulse.timestamp === timestamp))
        pulses.push({ timestamp, expiries: 0 });
    }
    const steps = [...writes, ...pulses].sort((a, b) => Number(a.timestamp - b.timestamp));
    const order = new Order(calls, this.model);
    for (const step of steps) {
      order.placeReads();
      if (step.timestamp <= this.timestamp) {
        const what = "write" in step ? nameOf(step.write) : "an expiry";
        throw new Anomaly(`wrong order: the timestamp of ${what} is not after ${this.timestamp}`);
      }
      this.timestamp = step.timestamp;
      if ("write" in step) {
        order.placeWrite(step.write);
        this.checkCallOrder(step.write);
        this.execute(step.write);
      } else {
        this.expire(step);
      }
    }
    order.placeReads();
    order.assertComplete();
    this.model.checkInvariants();
    return pulses.reduce((sum, { expiries }) => sum + expiries, 0);
  }

  /** A void in a book that no write has made is an expiry. Those take the first of their pulse's 8,190 nanoseconds. */
  private bookPulses(calls: readonly Call[], writes: readonly Step[]): bigint[] {
    const spans = writes.flatMap((step) =>
      "write" in step && step.write.method === "postEntries"
        ? [{ after: step.timestamp - spanOfWrite(step.write), last: step.timestamp }]
        : [],
    );
    const voids = eventsOf(calls).filter(
      ({ type, ledger }) =>
        type === ChangeEventType.voided && this.model.books.claimedLedgers.has(ledger),
    );
    const times = new Set(voids.map(({ timestamp }) => timestamp));
    return [...times]
      .filter((time) => time > this.timestamp && !times.has(time - 1n))
      .filter((time) => !spans.some(({ after, last }) => after < time && time <= last))
      .map((first) => first + 8189n);
  }

  /** Each write of entries opens its book anew, so only plain ones have an order. */
  private checkCallOrder(write: Call<Write>): void {
    if (write.client !== "bursts" || write.method === "postEntries") return;
    const last = this.lastBurst.get(write.method);
    this.lastBurst.set(write.method, write);
    if (last !== undefined && last.startMs > write.startMs)
      throw new Anomaly(`wrong order: ${nameOf(last)} executed before ${nameOf(write)}`);
  }

  private execute(write: Call<Write>): void {
    const [expected] =
      write.method === "postEntries"
        ? [postToModel(this.model, write, this.timestamp)]
        : write.method === "createAccounts"
          ? this.model.createAccounts([write.argument], this.timestamp)
          : this.model.createTransfers([write.argument], this.timestamp);
    const wrong = write.outcome === "answered" ? difference(write.result, expected!) : null;
    if (wrong !== null) throw new Anomaly(`wrong result: ${nameOf(write)} ${wrong}`);
  }

  private expire({ timestamp, expiries }: Pulse): void {
    // Any op may end the holds of books, and leave plain ones to a pulse.
    if (expiries === 0) {
      expireHolds(this.model.books, timestamp, 0);
      return;
    }
    const due = this.model.pulse(timestamp);
    if (due === expiries) return;
    throw new Anomaly(`wrong expiry: ${expiries} holds expired at ${timestamp}, ${due} were due`);
  }
}

/** Places the answered calls one by one, none before a call that had ended when it began. */
class Order {
  /** The calls without a place, by end. */
  private readonly open: Set<Call>;
  /** The reads among them, by start, and how each differs from the first state that it may show. */
  private readonly reads = new Map<Call<Read>, string | null>();

  constructor(
    calls: readonly Call[],
    private readonly model: ReferenceLedger,
  ) {
    const answered = calls.filter(({ outcome }) => outcome === "answered");
    this.open = new Set(answered.sort((a, b) => a.endMs - b.endMs));
    for (const call of answered.sort((a, b) => a.startMs - b.startMs)) {
      if (!isWrite(call)) this.reads.set(call, null);
    }
  }

  /** One pass is enough, because a read waits only for calls that began before it. */
  placeReads(): void {
    for (const [read, first] of this.reads) {
      if (this.openBefore(read.startMs) !== null) return;
      const expected = isOfBook(read)
        ? readFromModel(this.model, read)
        : this.model[read.method](read.argument as never);
      const wrong = difference(read.result, expected);
      if (wrong === null) {
        this.reads.delete(read);
        this.open.delete(read);
      } else if (first === null) {
        this.reads.set(read, wrong);
      }
    }
  }

  placeWrite(write: Call<Write>): void {
    const earlier = this.openBefore(write.startMs);
    this.open.delete(write);
    if (earlier === null) return;
    if (!isWrite(earlier)) throw this.wrongRead(earlier);
    throw new Anomaly(`wrong order: ${nameOf(write)} executed before ${nameOf(earlier)}`);
  }

  assertComplete(): void {
    for (const read of this.reads.keys()) throw this.wrongRead(read);
  }

  private openBefore(timeMs: number): Call | null {
    const [first] = this.open;
    return first !== undefined && first.endMs < timeMs ? first : null;
  }

  private wrongRead(read: Call<Read>): Anomaly {
    return new Anomaly(
      `stale or wrong read: ${nameOf(read)} fits no state between its start and end; ` +
        `against the first, it ${this.reads.get(read)}`,
    );
  }
}

/**
 * Throws if a lookup misses the witness of a write that was acknowledged before. `check` finds that too, but needs all
 * calls to end, and a client whose write was lost may never be served again.
 */
export function checkNothingLost(calls: readonly Call[], lookup: Call): void {
  const missing = new Set(lookup.argument as readonly bigint[]);
  for (const { id } of lookup.result) missing.delete(id!);
  for (const call of calls) {
    if (!isWrite(call) || call.endMs >= lookup.startMs || !missing.has(witnessOf(call))) continue;
    if (Reflect.get(call.result.at(-1) ?? {}, "status") !== created) continue;
    throw new Anomaly(`lost write: ${nameOf(call)} created ${witnessOf(call)}, which is gone`);
  }
}

/** The writes that have executed: the answered ones, and those of unknown outcome whose witness a lookup has found. */
function writesOf(calls: readonly Call[]): Step[] {
  return calls.filter(isWrite).flatMap((write) => {
    if (write.outcome === "none") return [];
    if (write.outcome === "answered") {
      return [{ timestamp: write.result.at(-1)?.timestamp ?? 0n, write }];
    }
    const witness = calls
      .flatMap(({ method, result }) => (method === lookupOf[write.method] ? result : []))
      .find(({ id }) => id === witnessOf(write));
    return witness === undefined ? [] : [{ timestamp: witness.timestamp, write }];
  });
}

function eventsOf(calls: readonly Call[]): ChangeEvent[] {
  return calls.flatMap(({ method, result }) =>
    method === "getChangeEvents" ? (result as ChangeEvent[]) : [],
  );
}

/** Expiries of one pulse have consecutive timestamps; two pulses lie thousands apart. */
function pulsesOf(calls: readonly Call[], after: bigint): Pulse[] {
  const times = eventsOf(calls)
    .filter(({ type, timestamp }) => type === ChangeEventType.expired && timestamp > after)
    .map(({ timestamp }) => timestamp);
  const pulses: Pulse[] = [];
  for (const timestamp of [...new Set(times)].sort((a, b) => Number(a - b))) {
    const before = pulses.at(-1)?.timestamp === timestamp - 1n ? pulses.pop()!.expiries : 0;
    pulses.push({ timestamp, expiries: before + 1 });
  }
  return pulses;
}

/** The first difference as a clause, or null. Clients do not return the reserved field of a result. */
function difference(actual: readonly Row[], expected: readonly Row[]): string | null {
  if (actual.length !== expected.length) {
    return `has ${actual.length} rows instead of ${expected.length}`;
  }
  for (const [index, row] of expected.entries()) {
    for (const field in row) {
      const [got, wanted] = [Reflect.get(actual[index]!, field), Reflect.get(row, field)];
      if (got === wanted || (field === "reserved" && got === undefined)) continue;
      return `has ${field} ${got} in row ${index} instead of ${toJson(row)}`;
    }
  }
  return null;
}

function nameOf({ method, client, startMs, endMs }: Call): string {
  return `${method} of client '${client}' (${startMs} to ${endMs} ms)`;
}
