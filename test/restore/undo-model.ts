/**
 * What an undo must give, in reference ledgers. It rewrites nothing: it submits each chain that stays on its own, at its
 * old time. `changes` holds the list's rows as "change id detail".
 */
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import {
  type Account,
  AccountFlag,
  created,
  type Transfer,
  TransferFlag,
  TransferStatus,
  transientStatuses,
} from "../reference/records.ts";

const statusNames = new Map<number, string>(
  Object.entries(TransferStatus).map(([name, status]) => [status, name]),
);

export class UndoModel {
  readonly old = new ReferenceLedger();
  readonly books = new ReferenceLedger();
  private readonly rows: string[] = [];

  constructor(private readonly ids: ReadonlySet<bigint>) {}

  /** One sub-batch, whose last event has this time. */
  createAccounts(batch: readonly Account[], time: bigint): void {
    const [results] = this.old.createAccounts([batch], time);
    for (const [from, to] of chainsOf(batch)) {
      if (results![from]!.status !== created) continue;
      this.books.createAccounts([padded(batch, from, to, makeAccount(0n))], time);
    }
  }

  createTransfers(batch: readonly Transfer[], time: bigint): void {
    const { old, books, ids, rows } = this;
    const results = old.createTransfers([batch], time)[0]!;
    for (const [from, to] of chainsOf(batch)) {
      const chain = batch.slice(from, to);
      if (results[from]!.status !== created) {
        const failed = chain.find((_, index) =>
          transientStatuses.has(results[from + index]!.status),
        );
        if (failed !== undefined) books.usedUpIds.add(failed.id);
      } else if (chain.some(({ id }) => ids.has(id))) {
        for (const { id } of chain) {
          books.usedUpIds.add(id);
          rows.push(`${ids.has(id) ? "removed" : "removed_with_chain"} ${id}`);
        }
      } else {
        // An imported timestamp is checked against the time of the batch's last event.
        const [now] =
          chain[0]!.flags & TransferFlag.imported
            ? books.createTransfers([padded(batch, from, to, makeTransfer(0n, 0n, 0n, 0n))], time)
            : books.createTransfers([chain], time - BigInt(batch.length - to));
        for (const [index, { id }] of chain.entries()) {
          const amount = books.transfers.get(id)?.amount;
          if (amount === undefined)
            rows.push(`now_fails ${id} ${statusNames.get(now![index]!.status)}`);
          else if (amount !== old.transfers.get(id)!.amount)
            rows.push(`amount_differs ${id} ${amount}`);
        }
      }
    }
  }

  /** Sorted, and without `stays_rejected`. */
  get changes(): string[] {
    const { old, books } = this;
    const rows = [...this.rows];
    for (const [id, state] of old.pendingStates) {
      const expired = books.pendingStates.get(id) === "expired";
      if (expired !== (state === "expired"))
        rows.push(`${expired ? "now_expires" : "no_longer_expires"} ${id}`);
      if (books.pendingStates.get(id) === "pending" && /posted|voided/.test(state))
        rows.push(`held_again ${id}`);
    }
    for (const { id, flags } of books.accounts.values()) {
      if (flags !== old.accounts.get(id)!.flags)
        rows.push(`${flags & AccountFlag.closed ? "now_closed" : "now_open"} ${id}`);
    }
    return rows.sort();
  }
}

function* chainsOf(batch: readonly { flags: number }[]): Generator<[number, number]> {
  for (let from = 0, to = 1; to <= batch.length; to += 1) {
    if (to < batch.length && batch[to - 1]!.flags & TransferFlag.linked) continue;
    yield [from, to];
    from = to;
  }
}

function padded<Event>(batch: readonly Event[], from: number, to: number, invalid: Event): Event[] {
  return batch.map((event, index) => (index < to ? event : invalid)).slice(from);
}

/** The rows of a saved list, in the form of `UndoModel.changes`. */
export function changesIn(csv: string): string[] {
  return csv
    .trimEnd()
    .split("\n")
    .slice(1)
    .map((line) => {
      const [, change, id, , , , amount, status, account] = line.split(",");
      return `${change} ${id}${account} ${amount}${status}`.trimEnd();
    })
    .sort();
}

export const isBooked = (row: string): boolean => !row.startsWith("stays_rejected");
