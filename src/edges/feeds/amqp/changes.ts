/**
 * `get_change_events` as a source for the runner, without the events that following one timestamp would miss.
 *
 * Transfers ascend in time, and so do expiries. But a transfer can be imported with a time at or before an expiry that
 * was already sent. So progress has one timestamp for each kind, and while an expiry leads, every read also looks for
 * transfers between the two. It looks *after* reading the batch: if that has a transfer, no earlier one can still come.
 *
 * A read begins *at* the last timestamp. That finds an expiry with the time of the last transfer, and it shows whether
 * the ledger still has the last event.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ExtendedClient } from "../../../client/client.ts";
import { allocateMemory, type Memory } from "../../../client/fields.ts";
import { callRaw } from "../../../client/raw-results.ts";
import { ChangeEventType } from "../../../client/records.ts";
import { UserError } from "../../../core/user-error.ts";
import { changeEventRecord } from "../../../protocol/records.ts";
import type { LedgerLink } from "../ledger-link.ts";
import type { Batch, Source } from "../runner.ts";

export interface Progress {
  /** All transfers and all expiries up to these timestamps were sent. */
  readonly transfer: bigint;
  readonly expiry: bigint;
  /** The later one is from an event that we sent, and not from an operator or from TigerBeetle's job. */
  readonly isOwn: boolean;
}

export interface ChangeBatch extends Batch<Progress> {
  readonly memory: Memory;
  /** Where its events begin, in words. */
  readonly events: readonly number[];
}

export const progressAt = (time: bigint): Progress => ({
  transfer: time,
  expiry: time,
  isOwn: false,
});
export const latestOf = ({ transfer, expiry }: Progress): bigint =>
  transfer > expiry ? transfer : expiry;

const replyEventsMax = 2730;
const field = changeEventRecord.word;
const eventWords = changeEventRecord.size / 4;

export const timestampAt = ({ wide }: Memory, at: number): bigint =>
  wide[(at + field.timestamp) / 2]!;
export const typeAt = ({ words }: Memory, at: number): ChangeEventType =>
  words[at + field.type]! & 0xff;

export function changeSource(
  link: LedgerLink,
  eventsMax: number,
  requestsPerSecond = Number.POSITIVE_INFINITY,
): Source<Progress, ChangeBatch> {
  // Two events may have the last timestamp.
  const limit = Math.min(eventsMax + 2, replyEventsMax);
  let askedAtMs = Number.NEGATIVE_INFINITY;
  return async (stored, signal) => {
    async function ask<T>(call: (client: ExtendedClient) => Promise<T>): Promise<T> {
      const waitMs = askedAtMs + 1000 / requestsPerSecond - performance.now();
      if (waitMs > 0) await sleep(Math.ceil(waitMs), undefined, { signal });
      signal.throwIfAborted();
      askedAtMs = performance.now();
      return link.ask(call);
    }
    const read = (timestamp_min: bigint) =>
      ask((client) =>
        callRaw((raw) => client.getChangeEvents({ timestamp_min, limit }, raw), copyEvents),
      );

    const after = stored ?? progressAt(0n);
    const latest = latestOf(after);
    let memory = await read(latest);
    if (after.isOwn && (memory.words.length === 0 || timestampAt(memory, 0) !== latest)) {
      throw new UserError(
        "this ledger lacks the last event that was published; check --addresses and finish any move, or after a restore " +
          `correct the consumers, then start once with --timestamp-last=${latest}, or with 0 to send everything.`,
      );
    }
    if (after.transfer < after.expiry) {
      const gap = { timestamp_min: after.transfer + 1n, timestamp_max: after.expiry, limit: 1 };
      const [late] = await ask((client) => client.queryTransfers(gap));
      if (late !== undefined) memory = await read(late.timestamp);
    }
    return batchOf(memory, after, eventsMax);
  };
}

function copyEvents({ words }: Memory, at: number, count: number): Memory {
  const copy = allocateMemory(count * changeEventRecord.size);
  copy.words.set(words.subarray(at, at + count * eventWords));
  return copy;
}

function batchOf(memory: Memory, after: Progress, eventsMax: number): ChangeBatch {
  const cursor = { ...after, isOwn: true };
  const events: number[] = [];
  for (let at = 0; at < memory.words.length && events.length < eventsMax; at += eventWords) {
    const kind = typeAt(memory, at) === ChangeEventType.two_phase_expired ? "expiry" : "transfer";
    const timestamp = timestampAt(memory, at);
    if (timestamp <= cursor[kind]) continue;
    cursor[kind] = timestamp;
    events.push(at);
  }
  if (events.length === 0)
    return { memory, events, cursor: after, firstTimestamp: undefined, isLast: true };
  return { memory, events, cursor, firstTimestamp: timestampAt(memory, events[0]!), isLast: false };
}
