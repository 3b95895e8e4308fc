/**
 * Judges the calls of a seed by the ledger's own records, after the seed has ended. It knows what docs/client.md promises
 * under "Order of calls", "Evictions" and "Errors", and the orders in the head of src/client/order.ts.
 *
 * Each entry adds one unit to some balances. So a read shows exactly which of the entries to its account it has seen.
 */
import type { Calls, History, Read, Span, Write } from "./calls.ts";

function check(holds: boolean, objection: () => string): void {
  if (!holds) throw new Error(objection());
}

const spanOf = (...calls: readonly (Read | Write)[]): Span => ({
  from: Math.min(...calls.map(({ calledAt }) => calledAt)),
  to: Math.max(...calls.map(({ endedAt }) => endedAt)),
});
const overlap = (a: Span, b: Span): boolean => a.from < b.to && b.from < a.to;
const within = (inner: Span, outer: Span): boolean =>
  outer.from < inner.from && inner.to < outer.to;
const isOpenAt = ({ calledAt, endedAt }: Read | Write, at: number): boolean =>
  calledAt < at && at < endedAt;
const sameClient = (a: Read | Write, b: Read | Write): boolean =>
  a.caller.client === b.caller.client;
const named = ({ balance, calledAt }: Read): string => `the read of ${balance} at ${calledAt}`;

/** The read has seen at least `least` records of its history, and at most `most`. */
interface Seen {
  readonly read: Read;
  readonly least: number;
  readonly most: number;
}

/** Returns how often each rule has applied, so that a test can tell whether the seeds reach it. */
export function checkCalls(calls: Calls): Map<string, number> {
  const applied = new Map<string, number>();
  const checkers = calls.histories.map((history) => new Checker(calls, history, applied));
  for (const [index, checker] of checkers.entries()) {
    checker.checkWrites(checkers[index - 1]);
    checker.checkReads();
  }
  return applied;
}

class Checker {
  private readonly places: ReadonlyMap<string, number>;

  constructor(
    private readonly calls: Calls,
    private readonly history: History,
    private readonly applied: Map<string, number>,
  ) {
    this.places = new Map(history.records.map(({ key }, place) => [key, place]));
    check(this.places.size === history.records.length, () => "a write has executed twice");
  }

  private rule(name: string, holds: boolean, objection: () => string): void {
    this.applied.set(name, (this.applied.get(name) ?? 0) + 1);
    check(holds, () => `${name}: ${objection()}`);
  }

  private meetsEviction(...calls: readonly (Read | Write)[]): boolean {
    const { from, to } = spanOf(...calls);
    return this.calls.evictions.some(
      ({ client, at }) => client === calls[0]!.caller.client && from < at && at < to,
    );
  }

  checkWrites(before: Checker | undefined): void {
    const last = new Map<unknown, Write>();
    for (const write of this.calls.writes) {
      const { key, caller, outcome, status, list } = write;
      const place = this.places.get(key);
      const isBooked = place !== undefined;
      if (outcome === "none") this.rule("none", !isBooked, () => `${key} has executed`);
      if (outcome === "ok" && within(spanOf(write), this.history))
        this.rule("success", isBooked === (status !== "refused"), () => `${key} is not ${status}`);
      if (status === "replayed")
        this.rule("replay", this.meetsEviction(write), () => `${key} was new`);
      if (list !== undefined)
        this.rule(
          "atomic",
          isBooked === this.places.has(list),
          () => `${key} is apart from its list`,
        );
      if (!isBooked) continue;
      const { adds } = this.history.records[place]!;
      this.rule("amounts", `${adds}` === `${write.adds}`, () => `${key} has booked ${adds}`);
      const earlier = last.get(caller);
      last.set(caller, write);
      if (earlier !== undefined) {
        const isLater = this.places.get(earlier.key)! < place;
        this.rule("write, write", isLater, () => `${key} has passed ${earlier.key}`);
      }
    }
    if (before !== undefined) this.checkRestore(before);
  }

  /** What a restore has lost must not come back in a new session. */
  private checkRestore(before: Checker): void {
    const { from } = this.history;
    for (const { key, requests } of this.calls.writes) {
      const old = requests.findLast(({ sentAt }) => sentAt < from);
      if (old === undefined || !before.places.has(key)) continue;
      const isRepeated = requests.some(
        ({ sentAt, session }) => sentAt > from && session !== old.session,
      );
      this.rule("restore", !isRepeated, () => `${key} was repeated in the restored ledger`);
    }
  }

  checkReads(): void {
    const seen = this.calls.reads
      .filter((read) => read.outcome === "ok" && within(spanOf(read), this.history))
      .map((read) => this.seenBy(read));
    for (const one of seen) {
      for (const write of this.calls.writes) this.checkReadAndWrite(one, write);
      for (const earlier of seen) this.checkTwoReads(earlier, one);
    }
  }

  private seenBy(read: Read): Seen {
    const { records } = this.history;
    const places = records.flatMap(({ adds }, place) => (adds.includes(read.balance) ? place : []));
    const { units } = read;
    this.rule("balance", units <= places.length, () => `${named(read)} shows ${units}`);
    return { read, least: (places[units - 1] ?? -1) + 1, most: places[units] ?? records.length };
  }

  private checkReadAndWrite({ read, least }: Seen, write: Write): void {
    const place = this.places.get(write.key);
    if (place === undefined || !write.adds.includes(read.balance)) return;
    const sees = place < least;
    const misses = (): string => `${named(read)} misses ${write.key}`;
    if (write.outcome === "ok" && write.endedAt < read.calledAt)
      this.rule("answered write, read", sees, misses);
    else if (this.staysBefore(write, read)) this.rule("sent write, read", sees, misses);
    else if (read.endedAt < write.calledAt || this.staysAhead(read, write))
      this.rule(
        read.endedAt < write.calledAt ? "answered read, write" : "sent read, write",
        !sees,
        () => `${named(read)} sees ${write.key}`,
      );
  }

  private checkTwoReads(first: Seen, second: Seen): void {
    const [a, b] = [first.read, second.read];
    const holds = first.least <= second.most;
    const isOlder = (): string => `${named(b)} is older than ${named(a)}`;
    if (a.endedAt < b.calledAt) this.rule("answered read, read", holds, isOlder);
    else if (a.sentAt < b.calledAt && this.keepOrder(a, b))
      this.rule("sent read, read", holds, isOlder);
  }

  /** The orders without `await` hold for one client, and not through an eviction or a restore. */
  private keepOrder(first: Read | Write, then: Read | Write): boolean {
    if (!sameClient(first, then) || this.meetsEviction(first, then)) return false;
    return within(spanOf(first, then), this.history) && !this.findsRestore(first);
  }

  /** The first read of a `Books` after a restore starts again with the restored chart. */
  private findsRestore(call: Read | Write): boolean {
    const { from } = this.history;
    const knows = ({ caller, calledAt, endedAt, outcome }: Read): boolean =>
      caller === call.caller && outcome === "ok" && from < calledAt && endedAt < call.calledAt;
    return from > 0 && !this.calls.reads.some(knows);
  }

  private staysBefore(write: Write, read: Read): boolean {
    const isSent = write.requests.some(({ sentAt }) => sentAt < read.calledAt);
    if (!isSent || !this.keepOrder(write, read)) return false;
    const { client } = read.caller;
    if (this.calls.fullDisks.some((full) => full.client === client && overlap(full, spanOf(read))))
      return false;
    return write.requests.length === 1 || !this.mayTakeSeveral(write);
  }

  /** It may be the first post to a changed book, or an earlier write of its `Books` is unanswered. */
  private mayTakeSeveral(write: Write): boolean {
    const { caller, calledAt, endedAt } = write;
    const earlier = this.calls.writes.filter(
      (one) => one.caller === caller && one.calledAt < calledAt,
    );
    const last = earlier.findLast(({ adds }) => adds.length > 0);
    if (last?.outcome !== "ok" || earlier.some((one) => isOpenAt(one, calledAt))) return true;
    const since = { from: last.calledAt, to: endedAt };
    return this.calls.chartChanges.some((one) => one.book === caller.book && overlap(one, since));
  }

  private staysAhead(read: Read, write: Write): boolean {
    if (read.sentAt > write.calledAt || !this.keepOrder(read, write)) return false;
    const { reads, writes, ownReads } = this.calls;
    const isOpen = (one: Read | Write): boolean =>
      one.caller === read.caller && isOpenAt(one, read.calledAt);
    // A write that has begun to read holds up later reads of its `Books`, as an earlier read does.
    const isReading = ({ caller, calledAt }: Write): boolean =>
      ownReads.some(
        ({ client, at }) => client === caller.client && calledAt < at && at < read.sentAt,
      );
    const overlapped = [...reads.filter(isOpen), ...writes.filter(isOpen).filter(isReading)];
    if (overlapped.length === 0) return true;
    const isBehindWrite = writes.some(
      (one) => one.caller === write.caller && isOpenAt(one, write.calledAt),
    );
    return !isBehindWrite && overlapped.every(({ endedAt }) => endedAt < write.calledAt);
  }
}
