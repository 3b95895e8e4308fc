/**
 * Records of every kind that one release creates and later ones use. The random workload forgets a record within
 * seconds, so few of its records would span an upgrade. The judge compares every answer with the reference ledger;
 * the expected statuses here prove that each case really occurred.
 */
import { deepStrictEqual } from "node:assert";
import { at, bodyOf, field } from "../interop/messages.ts";
import {
  accountCodec,
  accountFilterCodec,
  createResultCodec,
  decodeArray,
  encodeArray,
  idCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeAccountFilter, makeSettling, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation, splitReply } from "../reference/operations.ts";
import {
  type Account,
  AccountFlag,
  created,
  FilterFlag,
  type Transfer,
  TransferFlag,
  TransferStatus,
  u128Max,
} from "../reference/records.ts";
import type { ClusterSession } from "../support/processes/cluster-session.ts";
import { pause } from "../support/processes/fault-load.ts";
import type { Judge } from "../support/processes/judge.ts";

/** Far from the ids of the workload and of its markers. */
const idMin = 1n << 100n;
const [payer, payee, empty, ladder, brief] = [1n, 2n, 3n, 4n, 5n].map((n) => idMin + n) as [
  bigint,
  bigint,
  bigint,
  bigint,
  bigint,
];
/** One hold expires each second for as long as a test may run, so some expire after the raise on any machine. */
const ladderSeconds = 900;
const importedAt = BigInt(Date.parse("2020-01-01T00:00:00Z")) * 1_000_000n;

const { pending, postPendingTransfer: post, voidPendingTransfer: cancel } = TransferFlag;

type Case = readonly [Transfer, number];

/** Ids of the records that one call of `use` needs. */
interface Stock {
  /** Two without a timeout, then two with one. */
  readonly holds: readonly [bigint, bigint, bigint, bigint];
  readonly failed: bigint;
  readonly closedAccount: bigint;
  readonly closing: bigint;
}

export class LastingRecords {
  private lastId = idMin + 100n;
  private readonly stocks: Stock[] = [];
  private used: Stock | null = null;
  private readonly imported: Transfer[] = [];
  private lastTimestamp = 0n;

  constructor(
    private readonly session: ClusterSession,
    private readonly judge: Judge,
  ) {}

  /** Call it on an empty ledger, because imported records must be the newest. @param uses - Later calls of `use`. */
  async create(uses: number): Promise<void> {
    const flags = AccountFlag.imported | AccountFlag.history;
    await this.createAccounts([
      makeAccount(payer, { flags, timestamp: importedAt }),
      makeAccount(payee, { flags, timestamp: importedAt + 1n }),
    ]);
    await this.importTransfer(importedAt + 2n);
    await this.createAccounts([
      makeAccount(empty, { flags: AccountFlag.debitsMustNotExceedCredits }),
      makeAccount(ladder),
      makeAccount(brief),
    ]);
    const timeouts = Array.from({ length: ladderSeconds }, (_, index) => index + 1);
    await this.createTransfers(timeouts.map((timeout) => [this.hold(ladder, timeout), created]));
    for (let use = 0; use < uses; use += 1) this.stocks.push(await this.createStock());
  }

  private async createStock(): Promise<Stock> {
    const closedAccount = this.id();
    await this.createAccounts([makeAccount(closedAccount)]);
    const holds = [0, 0, 86_400, 86_400].map((timeout) => this.hold(payer, timeout));
    const failed = makeTransfer(this.id(), empty, payee, 1n);
    const flags = pending | TransferFlag.closingDebit;
    const closing = makeTransfer(this.id(), closedAccount, payee, 0n, { flags });
    await this.createTransfers([
      ...holds.map((hold): Case => [hold, created]),
      [failed, TransferStatus.exceeds_credits],
      [closing, created],
    ]);
    const ids = holds.map(({ id }) => id) as [bigint, bigint, bigint, bigint];
    return { holds: ids, failed: failed.id, closedAccount, closing: closing.id };
  }

  /** Resolves some of the first holds, and touches an old record of every other kind. */
  async use(): Promise<void> {
    const stock = this.stocks.pop()!;
    const { holds, failed, closedAccount, closing } = stock;
    const settle = (hold: bigint, amount: bigint, flags: number): Transfer =>
      makeSettling(this.id(), hold, amount, flags);
    const pay = (): Transfer => makeTransfer(this.id(), closedAccount, payee, 1n);
    const cases: Case[] = [
      [settle(holds[0], u128Max, post), created],
      [settle(holds[1], 0n, cancel), created],
      [settle(holds[2], 1n, post), created],
      [settle(holds[3], 0n, cancel), created],
      [makeTransfer(failed, payer, payee, 1n), TransferStatus.id_already_failed],
      [pay(), TransferStatus.debit_account_already_closed],
      [settle(closing, 0n, cancel), created],
      [pay(), created],
    ];
    if (this.used !== null) {
      const [, , posted, voided] = this.used.holds;
      cases.push(
        [settle(posted, 0n, cancel), TransferStatus.pending_transfer_already_posted],
        [settle(voided, 1n, post), TransferStatus.pending_transfer_already_voided],
      );
    }
    this.used = stock;
    await this.createTransfers(cases);
    await this.createTransfers(this.imported.map((transfer) => [transfer, TransferStatus.exists]));
    const flags = FilterFlag.debits | FilterFlag.credits;
    const filter = accountFilterCodec.encode(
      makeAccountFilter({ account_id: payer, limit: 1000, flags }),
    );
    await this.send(Operation.getAccountBalances, filter);
  }

  /** Waits until one of the first holds and a new one have expired. */
  async untilHoldsExpire(): Promise<void> {
    const before = await this.pendingOf(ladder);
    await this.createTransfers([[this.hold(brief, 1), created]]);
    while ((await this.pendingOf(brief)) > 0n || (await this.pendingOf(ladder)) === before) {
      await pause(100);
    }
  }

  /** Imports a transfer that is newer than all others. No other client may be writing. */
  async importNow(): Promise<void> {
    // A repeated transfer takes a timestamp that no record has.
    await this.createTransfers([[this.imported[0]!, TransferStatus.exists]]);
    await this.importTransfer(this.lastTimestamp);
  }

  private async importTransfer(timestamp: bigint): Promise<void> {
    const fields = { flags: TransferFlag.imported, timestamp };
    const transfer = makeTransfer(this.id(), payer, payee, 7n, fields);
    await this.createTransfers([[transfer, created]]);
    this.imported.push(transfer);
  }

  private id(): bigint {
    this.lastId += 1n;
    return this.lastId;
  }

  private hold(debit: bigint, timeout: number): Transfer {
    return makeTransfer(this.id(), debit, payee, 5n, { flags: pending, timeout });
  }

  private async pendingOf(account: bigint): Promise<bigint> {
    const found = await this.send(Operation.lookupAccounts, idCodec.encode(account));
    return decodeArray(accountCodec, found)[0]!.debits_pending;
  }

  private async createAccounts(accounts: readonly Account[]): Promise<void> {
    const results = await this.send(Operation.createAccounts, encodeArray(accountCodec, accounts));
    deepStrictEqual(
      statusesOf(results),
      accounts.map(() => created),
    );
  }

  private async createTransfers(cases: readonly Case[]): Promise<void> {
    const transfers = cases.map(([transfer]) => transfer);
    const batch = encodeArray(transferCodec, transfers);
    deepStrictEqual(
      statusesOf(await this.send(Operation.createTransfers, batch)),
      cases.map(([, status]) => status),
    );
  }

  private async send(operation: number, batch: Uint8Array): Promise<Uint8Array> {
    const body = encodeRequest(operation, [batch]);
    const { reply, resent } = await this.session.roundTrip(this.session.build(operation, body));
    this.judge.add({ operation, body, reply, resent });
    this.lastTimestamp = field(reply, at.reply.timestamp, 8);
    return splitReply(operation, bodyOf(reply))![0]!;
  }
}

function statusesOf(results: Uint8Array): number[] {
  return decodeArray(createResultCodec, results).map(({ status }) => status);
}
