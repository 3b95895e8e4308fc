/**
 * Reads a ledger up to one timestamp while it is being written.
 *
 * Timestamps only increase. Once a record with timestamp T was seen, every later query sees everything up to T, and
 * nothing up to T changes again, except the state of accounts (accounts-at.ts). Imported events are the exception: they
 * arrive with old timestamps, so a ledger that is being imported into has no snapshot.
 */
import type { ExtendedClient } from "../../../client/client.ts";
import { callRaw } from "../../../client/raw-results.ts";
import {
  type Account,
  type ChangeEvent,
  ChangeEventType,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../../client/records.ts";
import { UserError } from "../../../core/user-error.ts";
import { copyPage, type Page, type Rows, timestampOf } from "./page.ts";

/** A client or an embedded ledger. */
export type Source = Pick<
  ExtendedClient,
  "queryAccounts" | "queryTransfers" | "lookupTransfers" | "getChangeEvents"
>;

/** Nanoseconds. Both ends are included, and `until` is a real bound even if it is 0. */
export interface Range {
  readonly since: bigint;
  readonly until: bigint;
}

export interface TimeFilter {
  readonly timestamp_min: bigint;
  readonly timestamp_max: bigint;
}

export const timestampMax = 2n ** 63n - 1n;

const newestFirst = QueryFilterFlags.reversed;

/** Yields the pages of a range, oldest first, and none that is empty. The server works on the next one meanwhile. */
export async function* pages<Reply extends Rows>(
  read: (filter: TimeFilter) => Promise<Reply>,
  { since, until }: Range,
): AsyncGenerator<Reply> {
  const ask = (timestamp_min: bigint): Promise<Reply> | null => {
    if (until === 0n || timestamp_min > until) return null;
    const reply = read({ timestamp_min, timestamp_max: until });
    // The consumer may stop before it awaits this page.
    reply.catch(() => {});
    return reply;
  };
  for (let page = await ask(since); page !== null && page.length > 0;) {
    const next = ask(timestampOf(page, page.length - 1) + 1n);
    // The client sends from the event loop.
    await new Promise(setImmediate);
    yield page;
    page = await next;
  }
}

/** As `accountPages`. @param ledger - 0: all. */
export function rawAccountPages(
  source: Source,
  range: Range,
  ledger: number,
): AsyncGenerator<Page> {
  return pages(
    (filter) => callRaw((raw) => source.queryAccounts({ ...filter, ledger }, raw), copyPage),
    range,
  );
}

export function isImported(event: ChangeEvent): boolean {
  return (event.transfer_flags & TransferFlags.imported) !== 0;
}

/**
 * An imported transfer may have the timestamp of an expiry, which then follows it. Pages continue after their last
 * timestamp, so such a transfer is left for the next page. This returns how many events to keep.
 */
export function eventsToKeep(count: number, endsWithImported: boolean): number {
  return count > 1 && endsWithImported ? count - 1 : count;
}

export function eventPages(source: Source, range: Range): AsyncGenerator<ChangeEvent[]> {
  return pages(async (filter) => {
    const events = await source.getChangeEvents(filter);
    return events.slice(0, eventsToKeep(events.length, events.slice(-1).some(isImported)));
  }, range);
}

export function transferPages(source: Source, range: Range): AsyncGenerator<Transfer[]> {
  return pages((filter) => source.queryTransfers(filter), range);
}

/** The accounts created in the range, in their current state. */
export function accountPages(source: Source, range: Range): AsyncGenerator<Account[]> {
  return pages((filter) => source.queryAccounts(filter), range);
}

/** The timestamp of the newest account, transfer or expiry, which is never inside a chain. 0 in an empty ledger. */
export async function latestTimestamp(source: Source): Promise<bigint> {
  const filter = { limit: 1, flags: newestFirst };
  const account = (await source.queryAccounts(filter))[0]?.timestamp ?? 0n;
  const transfer = (await source.queryTransfers(filter))[0]?.timestamp ?? 0n;
  let latest = account > transfer ? account : transfer;
  // Only change events show expiries, and only oldest first. A transfer among them is newer than this call.
  for await (const page of eventPages(source, { since: latest + 1n, until: timestampMax })) {
    for (const event of page) {
      if (event.type !== ChangeEventType.two_phase_expired) return latest;
      latest = event.timestamp;
    }
  }
  return latest;
}

/**
 * Passes the pages on, and then throws if a record of that kind has meanwhile arrived in the snapshot. Each imported
 * record is later than the last of its kind, so the newest one shows that. @param ledger - 0: all.
 */
export async function* unlessImportedInto(
  source: Source,
  kind: "accounts" | "transfers",
  { until, ledger }: { readonly until: bigint; readonly ledger: number },
  rows: AsyncIterable<Page>,
): AsyncGenerator<Page> {
  const query = kind === "accounts" ? "queryAccounts" : "queryTransfers";
  const filter = { ledger, timestamp_max: until, limit: 1, flags: newestFirst };
  const newest = async () => (until === 0n ? undefined : (await source[query](filter))[0]?.id);
  const before = await newest();
  yield* rows;
  if ((await newest()) === before) return;
  throw new UserError(
    `${kind} were imported during the export, so the file could lack some; export again when the import has finished.`,
  );
}

/** Moves a timestamp back until it splits no linked chain: half of a chain is a state that never existed. */
export async function outsideChains(source: Source, timestamp: bigint): Promise<bigint> {
  let until = timestamp;
  while (until > 0n) {
    const before = until;
    for (const query of ["queryTransfers", "queryAccounts"] as const) {
      if (until === 0n) break;
      for (const row of await source[query]({ timestamp_max: until, flags: newestFirst })) {
        // Accounts use the same bit.
        if ((row.flags & TransferFlags.linked) === 0) break;
        until = row.timestamp - 1n;
      }
    }
    if (until === before) break;
  }
  return until;
}
