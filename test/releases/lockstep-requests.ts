/**
 * The requests of lockstep.test.ts: every operation, and every kind of account and transfer, some of them invalid.
 *
 * Never change what this file generates: the pinned digests of released levels depend on it. That is also why it does
 * not use the simulator's workload. The requests depend on nothing but the seed, so they are the same at every level.
 */
import type { FormatSettings } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import {
  accountCodec,
  accountFilterCodec,
  changeEventsFilterCodec,
  encodeArray,
  idCodec,
  queryFilterCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import {
  type Account,
  AccountFlag,
  type Transfer,
  TransferFlag,
  u128Max,
} from "../reference/records.ts";

export interface TimedRequest {
  readonly operation: number;
  readonly body: Uint8Array;
  /** The clock when it arrives. Nanoseconds. */
  readonly nowNs: bigint;
  /** An `upgrade` op that precedes it. */
  readonly upgrade?: FormatSettings;
  /** Only for lockstep-prepares.ts: `body` is a whole prepare, and `nowNs` its timestamp. */
  readonly isPrepare?: boolean;
}

const startNs = 1_700_000_000_000_000_000n;
const stepNs = 250_000_000n;

/** The first requests create accounts: enough for several blocks of pages, so that pages are moved. */
const accountRequests = 5;
const accountsPerRequest = 400;
const hotAccounts = 40;

const accountWrites = [
  Operation.createAccounts,
  Operation.createAccountsSparse,
  Operation.createAccountsUnbatched,
];
const transferWrites = [
  Operation.createTransfers,
  Operation.createTransfersSparse,
  Operation.createTransfersUnbatched,
];
const accountFlags = [
  0,
  0,
  0,
  AccountFlag.history,
  AccountFlag.history,
  AccountFlag.debitsMustNotExceedCredits,
  AccountFlag.creditsMustNotExceedDebits | AccountFlag.history,
];

export function lockstepRequests(seed: number, count: number): TimedRequest[] {
  const maker = new RequestMaker(new Prng(seed));
  return Array.from({ length: count }, (_, index) => maker.next(index));
}

/**
 * Batches of plain transfers whose ids, amounts and user data grow wider from stage to stage, so that blocks of many
 * sizes are packed. They have few codes, so that masks have several rows.
 */
export function narrowRequests(): TimedRequest[] {
  const random = new Prng(3);
  const requests: TimedRequest[] = [];
  const add = (operation: number, body: Uint8Array): void => {
    const nowNs = startNs + BigInt(requests.length) * stepNs;
    requests.push({ operation, body: encodeRequest(operation, [body]), nowNs });
  };
  const accounts = [1n, 2n, 3n].map((id) => makeAccount(id));
  add(Operation.createAccounts, encodeArray(accountCodec, accounts));
  let id = 0n;
  for (let batch = 0; batch < 40; batch += 1) {
    const wide = 2n ** BigInt([0, 0, 32, 96][Math.floor(batch / 10)]!);
    const transfers = Array.from({ length: random.range(300, 600) }, () => {
      const debit = BigInt(random.range(1, 3));
      id += 1n;
      const fields = { code: random.range(1, 3), user_data_128: wide - 1n };
      return makeTransfer(id * wide + id, debit, (debit % 3n) + 1n, 2n * wide - 1n, fields);
    });
    add(Operation.createTransfers, encodeArray(transferCodec, transfers));
  }
  return requests;
}

class RequestMaker {
  private nowNs = startNs;
  private readonly accountIds: bigint[] = [];
  private readonly transferIds: bigint[] = [];
  private readonly pendingIds: bigint[] = [];
  private transferBatches = 0;
  private reads = 0;

  constructor(private readonly random: Prng) {}

  next(index: number): TimedRequest {
    this.nowNs += stepNs;
    const [operation, events] = this.draw(index);
    return { operation, body: encodeRequest(operation, [events]), nowNs: this.nowNs };
  }

  private draw(index: number): [operation: number, events: Uint8Array] {
    const { random } = this;
    if (index < accountRequests) return this.createAccounts(accountsPerRequest);
    const kind = random.below(20);
    if (kind < 2) return this.createAccounts(random.range(1, 20));
    return kind < 13 ? this.createTransfers(random.range(1, 40)) : this.read();
  }

  private any<T>(list: readonly T[]): T {
    return list[this.random.below(list.length)]!;
  }

  /** Half of the ids rise, and the others are spread over all words. A few exist already. */
  private newId(ids: bigint[]): bigint {
    const { random } = this;
    if (ids.length > 0 && random.chance(0.03)) return this.any(ids);
    const spread = random.chance(0.5)
      ? (BigInt(random.u32()) << 96n) | (BigInt(random.u32()) << 40n)
      : 0n;
    ids.push(spread | BigInt(ids.length + 1));
    return ids.at(-1)!;
  }

  private accountId(): bigint {
    return this.accountIds[this.random.below(hotAccounts)]!;
  }

  /** Moves on by about a page per checkpoint. Each page then stays alone in its block, until a freeze moves it. */
  private coldAccountId(): bigint {
    return this.accountIds[hotAccounts + 8 * this.transferBatches]!;
  }

  private tags() {
    const { random } = this;
    return {
      user_data_128: BigInt(random.below(4)) << 100n,
      user_data_64: BigInt(random.below(4)) << 40n,
      user_data_32: random.below(4),
      ledger: random.chance(0.98) ? 1 : 2,
      code: random.range(1, 3),
    };
  }

  /** Between the previous request and this one. */
  private importedAt(index: number): bigint {
    return this.nowNs - stepNs / 2n + BigInt(index);
  }

  private createAccounts(count: number): [number, Uint8Array] {
    const { random } = this;
    const imported = random.chance(0.15);
    const accounts = Array.from({ length: count }, (_, index): Account => {
      const linked = index < count - 1 && random.chance(0.05) ? AccountFlag.linked : 0;
      return {
        id: this.newId(this.accountIds),
        debits_pending: 0n,
        debits_posted: 0n,
        credits_pending: 0n,
        credits_posted: 0n,
        reserved: 0,
        ...this.tags(),
        flags: this.any(accountFlags) | linked | (imported ? AccountFlag.imported : 0),
        timestamp: imported ? this.importedAt(index) : 0n,
      };
    });
    return [this.any(accountWrites), encodeArray(accountCodec, accounts)];
  }

  private createTransfers(count: number): [number, Uint8Array] {
    const { random } = this;
    this.transferBatches += 1;
    // Batches without flags take the fast path.
    const plain = random.chance(0.2);
    const imported = !plain && random.chance(0.1);
    const transfers = Array.from({ length: count }, (_, index) => {
      const transfer = this.plainTransfer();
      if (index === 0) transfer.debit_account_id = this.coldAccountId();
      if (plain) return transfer;
      this.vary(transfer);
      if (index < count - 1 && random.chance(0.1)) transfer.flags |= TransferFlag.linked;
      if (!imported) return transfer;
      const flags = transfer.flags | TransferFlag.imported;
      return { ...transfer, flags, timeout: 0, timestamp: this.importedAt(index) };
    });
    return [this.any(transferWrites), encodeArray(transferCodec, transfers)];
  }

  private plainTransfer(): Transfer {
    const { random } = this;
    return {
      id: this.newId(this.transferIds),
      debit_account_id: this.accountId(),
      // A missing account uses up the id.
      credit_account_id: random.chance(0.03) ? u128Max - 1n : this.accountId(),
      amount: BigInt(random.below(1000)) << (random.chance(0.05) ? 70n : 0n),
      pending_id: 0n,
      ...this.tags(),
      timeout: 0,
      flags: 0,
      timestamp: 0n,
    };
  }

  private vary(transfer: Transfer): void {
    const { random, pendingIds } = this;
    const kind = random.below(100);
    if (kind < 40) {
      transfer.flags = TransferFlag.pending;
      transfer.timeout = this.any([0, 1, 1, 2, 5, 20, 3600]);
      if (kind === 0) {
        transfer.flags |= this.any([TransferFlag.closingDebit, TransferFlag.closingCredit]);
        transfer.timeout = 1;
      }
      pendingIds.push(transfer.id);
    } else if (kind < 60 && pendingIds.length > 0) {
      const posts = kind < 52;
      const recent = Math.min(pendingIds.length, random.chance(0.7) ? 30 : pendingIds.length);
      Object.assign(transfer, { debit_account_id: 0n, credit_account_id: 0n, ledger: 0, code: 0 });
      transfer.pending_id = pendingIds[pendingIds.length - 1 - random.below(recent)]!;
      transfer.flags = posts ? TransferFlag.postPendingTransfer : TransferFlag.voidPendingTransfer;
      transfer.amount = posts ? this.any([u128Max, 1n]) : 0n;
    } else if (kind < 68) {
      transfer.flags = this.any([TransferFlag.balancingDebit, TransferFlag.balancingCredit]);
    }
  }

  /** The reads take turns, so that each occurs. */
  private read(): [number, Uint8Array] {
    const { random } = this;
    const ids = (list: readonly bigint[]): Uint8Array => {
      const drawn = Array.from({ length: 20 }, () => (list.length === 0 ? 1n : this.any(list)));
      return encodeArray(idCodec, drawn);
    };
    const sinceNs = this.nowNs - BigInt(random.below(200)) * stepNs;
    const range = {
      timestamp_min: random.chance(0.5) ? 0n : sinceNs,
      timestamp_max: 0n,
      limit: random.range(1, 200),
    };
    const none = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, ledger: 0, code: 0 };
    const field = this.any(Object.keys(none) as (keyof typeof none)[]);
    const tags = { ...none, [field]: this.tags()[field], ...range };
    const ofAccount = encodeArray(accountFilterCodec, [
      { ...tags, account_id: this.accountId(), flags: this.any([1, 2, 3, 7]) },
    ]);
    const query = encodeArray(queryFilterCodec, [{ ...tags, flags: random.below(2) }]);
    const accounts = ids(this.accountIds);
    const transfers = ids(this.transferIds);
    const reads: [number, Uint8Array][] = [
      [Operation.lookupAccounts, accounts],
      [Operation.lookupTransfers, transfers],
      [Operation.getAccountTransfers, ofAccount],
      [Operation.getAccountBalances, ofAccount],
      [Operation.queryAccounts, query],
      [Operation.queryTransfers, query],
      [Operation.getChangeEvents, encodeArray(changeEventsFilterCodec, [range])],
      [Operation.lookupAccountsUnbatched, accounts],
      [Operation.lookupTransfersUnbatched, transfers],
      [Operation.getAccountTransfersUnbatched, ofAccount],
      [Operation.getAccountBalancesUnbatched, ofAccount],
      [Operation.queryAccountsUnbatched, query],
      [Operation.queryTransfersUnbatched, query],
    ];
    this.reads += 1;
    return reads[this.reads % reads.length]!;
  }
}
