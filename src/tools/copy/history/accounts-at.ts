/**
 * Accounts as they were at one timestamp T, although a query shows only their current state.
 *
 *   1. Note the newest timestamp S. Copy the accounts to a temporary file. Each page shows some moment after S.
 *   2. Read the change events from T to now. Undo each account's events up to its first _anchor_.
 *   3. Yield the copies. An account's state at T is that of its anchor, or else of its copy, with those events undone.
 *
 * An anchor is an event whose balances contain exactly the events up to its timestamp. Not every event is one: a
 * transfer may be imported after an expiry, with an earlier timestamp. Its balances then contain the later expiry, and
 * those of the expiry lack the earlier transfer. So up to S, only transfers that were not imported are anchors. After S
 * every event is, unless an import is running; `checkNoImport` refuses that. Hence an account without an anchor has not
 * changed since S, and its copy contains all its events.
 *
 * Step 2 begins when step 1 has ended, so it has a fixed end even if the ledger is written faster than it can be read.
 * Memory grows only with the accounts that changed after T.
 */
import type { FileHandle } from "node:fs/promises";
import { readAccount, writeAccount } from "../../../client/codec.ts";
import { read128 } from "../../../client/fields.ts";
import {
  AccountFlags,
  amount_max,
  type ChangeEvent,
  ChangeEventType,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../../client/records.ts";
import { batchEventsMax } from "../../../client/schema.ts";
import { assert } from "../../../core/assert.ts";
import { UserError } from "../../../core/user-error.ts";
import { type Balances, balanceNames, isClosed } from "./balances.ts";
import { historyPages } from "./history.ts";
import { IdMap } from "./id-map.ts";
import { Meter, type ProgressBar } from "./meter.ts";
import { newPage, type Page, partOf, recordSize, recordWords } from "./page.ts";
import {
  eventPages,
  isImported,
  latestTimestamp,
  type Range,
  rawAccountPages,
  type Source,
} from "./snapshot.ts";

/** The negated sum of the undone events, plus the anchor's state if there is one. */
interface State extends Balances {
  /** Holds that keep the account closed. In the order of timestamps, two can overlap. */
  closings: number;
  hasAnchor: boolean;
}

interface Changes {
  readonly states: IdMap<State>;
  /** An anchor was imported during the export. */
  hasImportedAnchor: boolean;
}

type Side = "debit" | "credit";
const sides = ["debit", "credit"] as const;

export interface Selection extends Range {
  /** 0: all. */
  readonly ledger: number;
}

/** Yields the accounts created in the range, in their state at its end. @param spool - An empty file. */
export async function* accountsAt(
  source: Source,
  selection: Selection,
  spool: FileHandle,
  bar: ProgressBar | undefined,
): AsyncGenerator<Page> {
  const start = await latestTimestamp(source);
  const newest = await newestTransfer(source, start);
  let count = 0;
  const reading = new Meter(bar, "reading");
  for await (const page of rawAccountPages(source, selection, selection.ledger)) {
    await spool.writeFile(page.bytes);
    count += page.length;
    reading.addPage(page, selection.until);
  }

  if (count === 0) return;
  const changes = await changesSince(source, selection, start, count, bar);
  await checkNoImport(source, start, newest, changes);

  const writing = new Meter(bar, "writing");
  for (let done = 0; done < count;) {
    const room = newPage(batchEventsMax);
    const { bytesRead } = await spool.read(room.bytes, 0, room.bytes.length, done * recordSize);
    const page = partOf(room, 0, Math.floor(bytesRead / recordSize));
    assert(page.length > 0, "the spool holds every account");
    if (changes.states.size > 0) rewind(page, changes.states);
    done += page.length;
    writing.add(page.length, done, count);
    yield page;
  }
}

/** The timestamp of the newest transfer up to `until`, or 0. */
async function newestTransfer(source: Source, until: bigint): Promise<bigint> {
  const filter = { timestamp_max: until, limit: 1, flags: QueryFilterFlags.reversed };
  return (await source.queryTransfers(filter))[0]?.timestamp ?? 0n;
}

/**
 * Refuses if transfers were imported since `start` in a way that the anchors cannot show: before `start`, or possibly
 * before an expiry that had happened. @param newest - `newestTransfer` at the start.
 */
async function checkNoImport(
  source: Source,
  start: bigint,
  newest: bigint,
  { hasImportedAnchor }: Changes,
): Promise<void> {
  const refusal = (): UserError =>
    new UserError(
      "transfers were imported during the export, so the balances could be wrong; export again when the import has finished.",
    );
  if ((await newestTransfer(source, start)) !== newest) throw refusal();
  if (!hasImportedAnchor) return;
  const later = { since: start + 1n, until: await latestTimestamp(source) };
  for await (const page of historyPages(source, later)) {
    for (let at = 0; at < page.words.length; at += recordWords) {
      // Only an expiry has no id.
      if (read128(page.wide, at / 2) === 0n) throw refusal();
    }
  }
}

function rewind(page: Page, states: IdMap<State>): void {
  for (let at = 0; at < page.words.length; at += recordWords) {
    const state = states.get(read128(page.wide, at / 2));
    if (state === undefined) continue;
    const account = readAccount(page, at);
    for (const name of balanceNames) {
      account[name] = state[name] + (state.hasAnchor ? 0n : account[name]);
      assert(account[name] >= 0n, "the events added what is taken back");
      if (account[name] <= amount_max) continue;
      // A hold was imported with a time at which an expired one still counted.
      throw new UserError(
        `at that time, ${name} of account ${account.id} does not fit 128 bits; give another --until.`,
      );
    }
    const closings = state.closings + (state.hasAnchor ? 0 : Number(isClosed(account.flags)));
    assert(closings >= 0, "a hold closed the account before it is reopened");
    account.flags =
      (account.flags & ~AccountFlags.closed) | (closings > 0 ? AccountFlags.closed : 0);
    writeAccount(page, at, account);
  }
}

/** Undoes the events of the selected accounts after `until`. @param count - Of selected accounts. */
async function changesSince(
  source: Source,
  { since, until, ledger }: Selection,
  start: bigint,
  count: number,
  bar: ProgressBar | undefined,
): Promise<Changes> {
  const changes = { states: new IdMap<State>(), hasImportedAnchor: false };
  let anchors = 0;
  const later = { since: until + 1n, until: await latestTimestamp(source) };
  const meter = new Meter(bar, "rewinding");
  for await (const page of eventPages(source, later)) {
    const settlements: { state: State; event: ChangeEvent; side: Side }[] = [];
    for (const event of page) {
      if (ledger !== 0 && event.ledger !== ledger) continue;
      for (const side of sides) {
        const debit = side === "debit";
        const created = debit ? event.debit_account_timestamp : event.credit_account_timestamp;
        if (created < since || created > until) continue;
        const id = debit ? event.debit_account_id : event.credit_account_id;
        const state = stateOf(changes.states, id);
        if (state.hasAnchor) continue;
        if (event.transfer_pending_id === 0n) undo(state, event, side, undefined);
        else settlements.push({ state, event, side });
        const isExpiry = event.type === ChangeEventType.two_phase_expired;
        if (event.timestamp <= start && (isExpiry || isImported(event))) continue;
        addAnchor(state, event, side);
        anchors += 1;
        changes.hasImportedAnchor ||= isImported(event);
      }
    }
    if (settlements.length > 0) {
      const holds = await source.lookupTransfers(
        settlements.map(({ event }) => event.transfer_pending_id),
      );
      assert(holds.length === settlements.length, "a posted or voided transfer exists");
      for (const [index, { state, event, side }] of settlements.entries()) {
        undo(state, event, side, holds[index]);
      }
    }
    if (anchors === count) break;
    meter.addPage(page, later.until);
  }
  return changes;
}

function stateOf(states: IdMap<State>, id: bigint): State {
  let state = states.get(id);
  if (state === undefined) {
    state = {
      debits_pending: 0n,
      debits_posted: 0n,
      credits_pending: 0n,
      credits_posted: 0n,
      closings: 0,
      hasAnchor: false,
    };
    states.set(id, state);
  }
  return state;
}

function addAnchor(state: State, event: ChangeEvent, side: Side): void {
  if (side === "debit") {
    state.debits_pending += event.debit_account_debits_pending;
    state.debits_posted += event.debit_account_debits_posted;
    state.credits_pending += event.debit_account_credits_pending;
    state.credits_posted += event.debit_account_credits_posted;
    state.closings += Number(isClosed(event.debit_account_flags));
  } else {
    state.debits_pending += event.credit_account_debits_pending;
    state.debits_posted += event.credit_account_debits_posted;
    state.credits_pending += event.credit_account_credits_pending;
    state.credits_posted += event.credit_account_credits_posted;
    state.closings += Number(isClosed(event.credit_account_flags));
  }
  state.hasAnchor = true;
}

/** Reverses docs/protocol/operations.md §11.1, §11.4 and §12.2. @param hold - The transfer that the event posts or voids. */
function undo(state: State, event: ChangeEvent, side: Side, hold: Transfer | undefined): void {
  const debit = side === "debit";
  const pending = debit ? "debits_pending" : "credits_pending";
  const posted = debit ? "debits_posted" : "credits_posted";
  const closing = debit ? TransferFlags.closing_debit : TransferFlags.closing_credit;
  // An expiry carries the fields of its pending transfer.
  const closes = Number(((hold?.flags ?? event.transfer_flags) & closing) !== 0);
  const amount = event.transfer_amount;
  switch (event.type) {
    case ChangeEventType.single_phase:
      state[posted] -= amount;
      break;
    case ChangeEventType.two_phase_pending:
      state[pending] -= amount;
      state.closings -= closes;
      break;
    case ChangeEventType.two_phase_posted:
      state[posted] -= amount;
      state[pending] += hold!.amount;
      break;
    case ChangeEventType.two_phase_voided:
    case ChangeEventType.two_phase_expired:
      state[pending] += hold?.amount ?? amount;
      state.closings += closes;
      break;
  }
}
