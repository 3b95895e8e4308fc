/**
 * Compares the whole state of an idle replica, as far as queries show it, with the reference ledger: all accounts,
 * transfers and change events, page by page in both directions, and each account's transfers and balances. It also
 * checks the totals of the returned accounts independently.
 */
import {
  accountCodec,
  accountFilterCodec,
  changeEventsFilterCodec,
  decodeArray,
  queryFilterCodec,
} from "../../reference/codec.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { makeAccountFilter, makeQueryFilter } from "../../reference/make.ts";
import {
  encodeRequest,
  executeRequest,
  Operation,
  resultMax,
  splitReply,
} from "../../reference/operations.ts";
import type { Account } from "../../reference/records.ts";
import { rareUserData128 } from "../workload/palette.ts";
import { loneUserData, sameUserData, type UserData } from "../workload/themes.ts";
import { differenceText, queryText } from "./difference.ts";
import { booksFault } from "./final-books.ts";
import type { Fail } from "./history.ts";
import type { Money } from "./money.ts";

/** Executes a query on a replica's state; valid until the next call. */
export type Query = (operation: number, body: Uint8Array) => Uint8Array;

/** Where the timestamp of a result lies. */
const accountTimestampAt = 120;
const transferTimestampAt = 120;
const changeTimestampAt = 352;

export class FinalState {
  /** Answers of the reference, by query: the same for all replicas. */
  private readonly expected = new Map<string, Uint8Array>();

  constructor(
    private readonly ledger: ReferenceLedger,
    private readonly money: Money,
    private readonly fail: Fail,
  ) {}

  /** @param who - For the report: "replica 1". */
  compare(who: string, query: Query): void {
    const accounts = this.compareAccounts(who, query);
    this.money.audit(who, accounts);
    this.compareTransfers(who, query, 0);
    this.compareTransfers(who, query, 1);
    this.compareRare(who, query);
    this.compareLone(who, query);
    this.compareChanges(who, query);
    // Books open many accounts, and the model scans all transfers for each. Change events have shown their balances.
    const stride = Math.max(8, Math.ceil(accounts.length / 100));
    for (const [index, { id, ledger }] of accounts.entries()) {
      if (index % stride === 0 || !this.ledger.books.claimedLedgers.has(ledger))
        this.compareHistory(who, query, id);
    }
    this.compareLongLimits(who, query);
    const fault = booksFault(this.ledger.books, query);
    if (fault !== null) this.fail(`the books of ${who} are not the reference's: ${fault}`);
  }

  private compareAccounts(who: string, query: Query): Account[] {
    const accounts: Account[] = [];
    let from = 1n;
    for (;;) {
      const filter = queryFilterCodec.encode(makeQueryFilter({ timestamp_min: from }));
      const page = this.ask(who, query, Operation.queryAccounts, filter);
      accounts.push(...decodeArray(accountCodec, page));
      if (page.length === 0) return accounts;
      from = lastTimestamp(page, 128, accountTimestampAt) + 1n;
    }
  }

  private compareTransfers(who: string, query: Query, flags: number): void {
    let bound = 0n;
    for (;;) {
      const range = flags === 0 ? { timestamp_min: bound } : { timestamp_max: bound };
      const filter = queryFilterCodec.encode(makeQueryFilter({ ...range, flags }));
      const page = this.ask(who, query, Operation.queryTransfers, filter);
      if (page.length / 128 < resultMax(Operation.queryTransfers)) return;
      bound = lastTimestamp(page, 128, transferTimestampAt) + (flags === 0 ? 1n : -1n);
    }
  }

  /** The first transfer with rare user data and a given code. The scan may check the code on the rows alone. */
  private compareRare(who: string, query: Query): void {
    for (const { user_data_128, code } of this.ledger.transfers.values()) {
      if (user_data_128 !== rareUserData128) continue;
      const filter = queryFilterCodec.encode(makeQueryFilter({ user_data_128, code, limit: 1 }));
      this.ask(who, query, Operation.queryTransfers, filter);
    }
  }

  /** Batches with a single word of user data are in the index of that field. */
  private compareLone(who: string, query: Query): void {
    for (const value of loneUserData) {
      const filter = makeQueryFilter(value);
      if (!this.hasUserData(value)) continue;
      this.ask(who, query, Operation.queryTransfers, queryFilterCodec.encode(filter));
    }
  }

  private hasUserData(value: UserData): boolean {
    return [...this.ledger.transfers.values()].some((transfer) => sameUserData(transfer, value));
  }

  private compareChanges(who: string, query: Query): void {
    let from = 1n;
    for (;;) {
      const filter = { timestamp_min: from, timestamp_max: 0n, limit: 8189 };
      const body = changeEventsFilterCodec.encode(filter);
      const page = this.ask(who, query, Operation.getChangeEvents, body);
      if (page.length === 0) return;
      from = lastTimestamp(page, 384, changeTimestampAt) + 1n;
    }
  }

  /** All but the last: a limit that ends a reply after several chunks. Clients seldom ask for so much and no more. */
  private compareLongLimits(who: string, query: Query): void {
    const { changes, transfers } = this.ledger;
    if (transfers.size < 2) return;
    const filter = { timestamp_min: 0n, timestamp_max: 0n, limit: changes.length - 1 };
    this.ask(who, query, Operation.getChangeEvents, changeEventsFilterCodec.encode(filter));
    const allButOne = makeQueryFilter({ limit: transfers.size - 1 });
    this.ask(who, query, Operation.queryTransfers, queryFilterCodec.encode(allButOne));
  }

  private compareHistory(who: string, query: Query, id: bigint): void {
    const filter = accountFilterCodec.encode(makeAccountFilter({ account_id: id }));
    this.ask(who, query, Operation.getAccountTransfers, filter);
    this.ask(who, query, Operation.getAccountBalances, filter);
  }

  /** The only sub-batch of the answer, after it has been compared. */
  private ask(who: string, query: Query, operation: number, filter: Uint8Array): Uint8Array {
    const body = encodeRequest(operation, [filter]);
    const key = `${operation}/${Buffer.from(filter).toString("latin1")}`;
    let expected = this.expected.get(key);
    if (expected === undefined) {
      expected = executeRequest(this.ledger, operation, body, 0n);
      this.expected.set(key, expected);
    }
    const actual = query(operation, body);
    if (Buffer.compare(actual, expected) !== 0) {
      this.fail(
        `the state of ${who} is not the reference's: ${queryText(operation, filter)}, ` +
          differenceText(operation, actual, expected),
      );
    }
    return splitReply(operation, expected)![0]!;
  }
}

function lastTimestamp(page: Uint8Array, size: number, at: number): bigint {
  const view = new DataView(page.buffer, page.byteOffset, page.length);
  return view.getBigUint64(page.length - size + at, true);
}
