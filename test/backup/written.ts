/**
 * A random load, and a model of the ledger at every moment of it. The model knows only what the client sent and the
 * results that it got, and computes the balances itself.
 */
import { expect } from "vitest";
import type { ExtendedClient } from "../../src/client/client.ts";
import { CreateTransferStatus, TransferFlags } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";

const accountIds = Array.from({ length: 40 }, (_, index) => BigInt(index + 1));

type Transfer = ReturnType<typeof makeTransfer>;

interface Batch {
  /** Of its last event, which is that of its op. */
  readonly time: bigint;
  readonly created: readonly Transfer[];
}

export class Written {
  readonly batches: Batch[] = [];
  private readonly random: Prng;
  private readonly holds: Transfer[] = [];
  private lastId = 0n;
  private openedAt = 0n;

  constructor(seed: number) {
    this.random = new Prng(seed);
  }

  async open(client: ExtendedClient): Promise<void> {
    const results = await client.createAccounts(accountIds.map((id) => makeAccount(id)));
    this.openedAt = results.at(-1)!.timestamp;
  }

  /** One op each. @param sizeMax - Events per batch. */
  async write(client: ExtendedClient, batches: number, sizeMax = 40): Promise<void> {
    for (let count = 0; count < batches; count += 1) {
      const size = sizeMax === 8189 ? sizeMax : 1 + this.random.below(sizeMax);
      const transfers = Array.from({ length: size }, () => this.nextTransfer());
      const results = await client.createTransfers(transfers);
      const created = transfers.filter(
        (_, at) => results[at]!.status === CreateTransferStatus.created,
      );
      this.batches.push({ time: results.at(-1)!.timestamp, created });
      this.holds.push(...created.filter(({ flags }) => flags === TransferFlags.pending));
    }
  }

  private nextTransfer(): Transfer {
    const { random, holds } = this;
    this.lastId += 1n;
    const kind = random.below(10);
    if (kind < 2 && holds.length > 0) {
      const [hold] = holds.splice(random.below(holds.length), 1);
      const { post_pending_transfer: post, void_pending_transfer: drop } = TransferFlags;
      return makeSettling(this.lastId, hold!.id, hold!.amount, kind === 0 ? post : drop);
    }
    // Sometimes the same account twice, or one that does not exist.
    const [debit, credit] = [0, 1].map(() => BigInt(1 + random.below(accountIds.length + 1)));
    const flags = kind < 5 ? TransferFlags.pending : 0;
    return makeTransfer(this.lastId, debit!, credit!, BigInt(1 + random.below(1000)), { flags });
  }

  /** A moment of the load: at an op, just before or after one, or anywhere between two. */
  randomMoment(): bigint {
    const { random, batches } = this;
    const index = random.below(batches.length - 1);
    const { time } = batches[index]!;
    const between = BigInt(random.below(Number(batches[index + 1]!.time - time)));
    return time + [0n, -1n, 1n, between][random.below(4)]!;
  }

  idsBetween(after: bigint, until: bigint): bigint[] {
    const batches = this.batches.filter(({ time }) => time > after && time <= until);
    return batches.flatMap(({ created }) => created.map(({ id }) => id));
  }

  /** Every transfer up to the moment is there and none after it, and the balances are their sums. */
  async expectAt(client: ExtendedClient, moment: bigint): Promise<void> {
    const found: bigint[] = [];
    for (let from = 0n; ;) {
      const page = await client.queryTransfers({ timestamp_min: from, limit: 8000 });
      if (page.length === 0) break;
      found.push(...page.map(({ id }) => id));
      from = page.at(-1)!.timestamp + 1n;
    }
    expect(found.join(), `at ${moment}`).toBe(this.idsBetween(0n, moment).join());
    const accounts = await client.lookupAccounts(accountIds);
    expect(
      accounts.map((one) => [
        one.debits_pending,
        one.debits_posted,
        one.credits_pending,
        one.credits_posted,
      ]),
    ).toEqual(moment < this.openedAt ? [] : this.balancesAt(moment));
  }

  private balancesAt(moment: bigint): bigint[][] {
    const balances = accountIds.map(() => [0n, 0n, 0n, 0n]);
    const byId = new Map<bigint, Transfer>();
    const add = (transfer: Transfer, column: number, sign: bigint): void => {
      balances[Number(transfer.debit_account_id) - 1]![column]! += sign * transfer.amount;
      balances[Number(transfer.credit_account_id) - 1]![column + 2]! += sign * transfer.amount;
    };
    for (const transfer of this.batches.flatMap(({ time, created }) =>
      time <= moment ? created : [],
    )) {
      byId.set(transfer.id, transfer);
      const hold = byId.get(transfer.pending_id);
      if (hold === undefined) add(transfer, transfer.flags === TransferFlags.pending ? 0 : 1, 1n);
      else add(hold, 0, -1n);
      if (transfer.flags === TransferFlags.post_pending_transfer) add(hold!, 1, 1n);
    }
    return balances;
  }
}
