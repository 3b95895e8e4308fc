/**
 * Plays a list on a copy of the cluster's accounts, to find the rows that cannot be booked as they were. Trying them
 * for real would use up their ids, or move less than the row says.
 *
 * It changes nothing in the ledger. No query tells whether an id is used up or a hold is open, so it asks with
 * transfers that are certain to fail, and with a status that uses up no id (docs/protocol/operations.md).
 */
import type { ExtendedClient } from "../../../client/client.ts";
import { id as newId } from "../../../client/id.ts";
import { CreateTransferStatus as Status, TransferFlags } from "../../../client/records.ts";
import { batchEventsMax } from "../../../client/schema.ts";
import { isClosed } from "../history/balances.ts";
import { IdMap } from "../history/id-map.ts";
import type { TransferRow } from "../import/records.ts";
import { Replay, RuleError } from "../import/replay.ts";
import { idOf, isExpiry } from "../import/row-transfer.ts";
import { differenceOf, isLinked } from "./list.ts";

/** Reports a row that is not, or would not be, booked as it was. @param status - In the cluster's terms. */
export type OnFault = (row: TransferRow, status: string) => void;

/** Whether a void failed only because its hold reserves nothing any more, which is all that an expiry asks for. */
export function isReleased(status: Status): boolean {
  return (
    status === Status.pending_transfer_expired || status === Status.pending_transfer_already_voided
  );
}

/** Returns the rows that the ledger lacks, and reports those that it has with other values. */
export async function unbooked(
  client: ExtendedClient,
  rows: readonly TransferRow[],
  onFault: OnFault,
): Promise<TransferRow[]> {
  const ids = rows.map(idOf);
  const found = await inBatches(ids, (some) => client.lookupTransfers(some));
  // A lookup answers in the order of its ids.
  let next = 0;
  return rows.filter((row, at) => {
    if (found[next]?.id !== ids[at]) return true;
    const field = differenceOf(row, found[next++]!);
    if (field !== undefined) onFault(row, `exists_with_different_${field}`);
    return false;
  });
}

/** Batches have an even size, so pairs stay together. */
async function inBatches<Item, Result>(
  items: readonly Item[],
  call: (some: Item[]) => Promise<Result[]>,
): Promise<Result[]> {
  const size = batchEventsMax & ~1;
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += size)
    results.push(...(await call(items.slice(at, at + size))));
  return results;
}

/** Without accounts it always fails. Access control wants a ledger in every event. */
const invalid = (id: bigint, ledger: number) => ({
  id,
  ledger,
  debit_account_id: 0n,
  credit_account_id: 0n,
  amount: 0n,
  code: 0,
});

export class Rehearsal {
  readonly missingAccounts = new IdMap<bigint>();
  /** The holds whose expiry needs a void. Other expiries have happened, or their hold was deleted from the list. */
  readonly toVoid = new IdMap<true>();
  private readonly replay = new Replay();
  /** The cluster's holds that rows refer to: why each cannot be settled, or null if it is open. */
  private readonly obstacles = new IdMap<Status | null>();

  constructor(
    private readonly client: ExtendedClient,
    private readonly onFault: OnFault,
  ) {}

  async add(batch: readonly TransferRow[]): Promise<void> {
    const { client, onFault } = this;
    const rows = await unbooked(client, batch, onFault);
    const lacking = new Set(rows);
    for (const [at, row] of batch.entries()) {
      if (isLinked(row) && lacking.has(row) && !lacking.has(batch[at + 1]!))
        onFault(row, "linked_event_chain_open");
    }
    await this.loadHolds(rows);
    await this.loadAccounts(rows);
    const answers = await this.ask(rows.map((row) => invalid(idOf(row), row.ledger)));
    for (const [at, row] of rows.entries()) {
      const fault = answers[at] === Status.id_already_failed ? "id_already_failed" : this.play(row);
      if (fault !== undefined) onFault(row, fault);
    }
  }

  /** Returns the status with which the row would fail. */
  private play(row: TransferRow): string | undefined {
    const { replay } = this;
    const obstacle = this.obstacles.get(row.pending_id) ?? null;
    if (obstacle !== null)
      return isExpiry(row) && isReleased(obstacle) ? undefined : Status[obstacle];
    if (isExpiry(row)) {
      if (replay.holds.get(row.pending_id) === undefined) return undefined;
      this.toVoid.set(row.pending_id, true);
    }
    for (const id of [row.debit_account_id, row.credit_account_id]) {
      if (replay.accounts.get(id) === undefined) this.missingAccounts.set(id, id);
    }
    try {
      replay.addTransfer(row);
      return undefined;
    } catch (error) {
      if (error instanceof RuleError) return error.status;
      throw error;
    }
  }

  private async ask(transfers: readonly ReturnType<typeof invalid>[]): Promise<Status[]> {
    const results = await inBatches(transfers, (some) => this.client.createTransfers(some));
    return results.map(({ status }) => status);
  }

  private async loadHolds(rows: readonly TransferRow[]): Promise<void> {
    const ids = rows
      .map((row) => row.pending_id)
      .filter((id) => id !== 0n && this.obstacles.get(id) === undefined);
    const holds = await inBatches(ids, (some) => this.client.lookupTransfers(some));
    const flags = TransferFlags.void_pending_transfer | TransferFlags.linked;
    // The second transfer of each pair undoes the void.
    const answers = await this.ask(
      holds.flatMap(({ id, ledger }) => [
        { ...invalid(newId(), ledger), pending_id: id, flags },
        invalid(0n, ledger),
      ]),
    );
    for (const [at, hold] of holds.entries()) {
      const isOpen = answers[2 * at] === Status.linked_event_failed;
      this.obstacles.set(hold.id, isOpen ? null : answers[2 * at]!);
      if (isOpen) this.replay.holds.set(hold.id, hold);
    }
  }

  private async loadAccounts(rows: readonly TransferRow[]): Promise<void> {
    const { accounts } = this.replay;
    const ids = new IdMap<bigint>();
    for (const row of rows) {
      for (const id of [row.debit_account_id, row.credit_account_id]) {
        if (accounts.get(id) === undefined) ids.set(id, id);
      }
    }
    for (const account of await inBatches([...ids.values()], (some) =>
      this.client.lookupAccounts(some),
    )) {
      accounts.set(account.id, {
        ...account,
        timestamp: 0n,
        closed: isClosed(account.flags),
        hasTransfers: true,
      });
    }
  }
}
