/**
 * The client: the interface of tigerbeetle-node 0.17.9, and options beyond it. In pure TypeScript over TCP; where the addon is built, it makes
 * checksums faster, and nothing else changes.
 */

import { replicasMax } from "../core/limits.ts";
import { Operation } from "../protocol/operations.ts";
import { parseAddresses } from "../wire/addresses.ts";
import {
  begin,
  type CallOptions,
  checkCallback,
  checkOptions,
  checkTimeout,
  type ReadResults,
} from "./call.ts";
import { Connection } from "./connection.ts";
import { ErrorCodes } from "./errors.ts";
import { put128, shown, valueError } from "./fields.ts";
import * as forms from "./forms.ts";
import type { MakeLinks } from "./link.ts";
import { NobodyThere } from "./nobody-there.ts";
import { warnOfUnknown } from "./options.ts";
import { Queue, type RequestReport } from "./queue.ts";
import type {
  Account,
  AccountBalance,
  AccountFilter,
  AccountID,
  ChangeEvent,
  CreateAccountResult,
  CreateTransferResult,
  QueryFilter,
  Transfer,
  TransferID,
} from "./records.ts";
import type {
  NewAccount,
  NewAccountFilter,
  NewChangeEventsFilter,
  NewQueryFilter,
  NewTransfer,
} from "./schema.ts";
import { unknownName } from "./short-records.ts";
import { CreateResults, type TransferBatch } from "./transfer-batch.ts";

/** Milliseconds. */
const connectTimeoutMs = 30_000;

/** What `createClient` takes. */
export interface ClientInitArgs {
  /** The number with which the data files were formatted: `0n` for `npm start` and `pacioli format --cluster=0`. */
  readonly cluster_id: bigint;
  /** Those of all replicas, in the order of their indexes: `3001`, `"10.0.0.5:3001"`, `"ledger-0:3001"`, `"[::1]:3001"`. */
  readonly replica_addresses: readonly (string | number)[];
  /**
   * Milliseconds that calls wait for a first connection before they fail with `ERR_UNREACHABLE` [30,000]. Time in which the program
   * computes, so that nothing can connect, does not count.
   */
  readonly connectTimeoutMs?: number | undefined;
  /** Milliseconds: `timeoutMs` of calls that have none of their own. Without it, they wait as long as the client lives. */
  readonly timeoutMs?: number | undefined;
  /** Called for every request that was answered, for metrics. It must not throw. */
  readonly onRequest?: ((report: RequestReport) => void) | undefined;
}

/**
 * What the official client can do: whatever has these methods, such as an imitation for tests, is a `Client`. It is given records
 * with all their fields. Functions that pass shorter ones take an `ExtendedClient`.
 *
 * Calls may be made at any time and as many at once as you like: those that wait share requests. Each returns a promise, which
 * fails with a `RequestError`, or with a `TypeError` or `RangeError` that names event, field and value; then nothing of the
 * call was sent. A call has 8,189 events at most; `inBatches` divides longer lists.
 */
export interface Client {
  /**
   * Opens accounts.
   * @returns A result for each, in their order. Look at every `status`: a refusal throws nothing.
   */
  createAccounts(batch: readonly Account[], options?: CallOptions): Promise<CreateAccountResult[]>;
  /**
   * Moves amounts, and reserves, posts and voids them. To be safe against failures, keep the ids until there is an answer,
   * and send the same events again: what happened already answers `exists`.
   * @returns A result for each, in their order. Look at every `status`: a refusal throws nothing.
   */
  createTransfers(
    batch: readonly Transfer[],
    options?: CallOptions,
  ): Promise<CreateTransferResult[]>;
  /** Accounts with their balances: those that exist, in the order of their ids in the call. */
  lookupAccounts(batch: readonly AccountID[], options?: CallOptions): Promise<Account[]>;
  /** Those that exist, in the order of their ids in the call. */
  lookupTransfers(batch: readonly TransferID[], options?: CallOptions): Promise<Transfer[]>;
  /** Transfers of one account, the oldest first. */
  getAccountTransfers(filter: AccountFilter, options?: CallOptions): Promise<Transfer[]>;
  /** Balances of one account after each of its transfers; of accounts with `AccountFlags.history` alone. */
  getAccountBalances(filter: AccountFilter, options?: CallOptions): Promise<AccountBalance[]>;
  /** Accounts that meet all conditions, the oldest first. */
  queryAccounts(filter: QueryFilter, options?: CallOptions): Promise<Account[]>;
  /** Transfers that meet all conditions, the oldest first. */
  queryTransfers(filter: QueryFilter, options?: CallOptions): Promise<Transfer[]>;
  /** Ends it: calls under way fail with `ERR_CLIENT_CLOSED`. */
  destroy(): void;
}

/**
 * What `createClient` makes: a `Client` whose records and filters may leave fields out. Editors show the comments of `Client` for
 * the methods that have none here.
 */
export interface ExtendedClient extends Client {
  createAccounts(
    batch: readonly NewAccount[],
    options?: CallOptions,
  ): Promise<CreateAccountResult[]>;
  createTransfers(
    batch: readonly NewTransfer[],
    options?: CallOptions,
  ): Promise<CreateTransferResult[]>;
  getAccountTransfers(filter: NewAccountFilter, options?: CallOptions): Promise<Transfer[]>;
  getAccountBalances(filter: NewAccountFilter, options?: CallOptions): Promise<AccountBalance[]>;
  queryAccounts(filter: NewQueryFilter, options?: CallOptions): Promise<Account[]>;
  queryTransfers(filter: NewQueryFilter, options?: CallOptions): Promise<Transfer[]>;
  /** Every transfer and every expiry in the order in which they happened, with the balances that they led to. */
  getChangeEvents(filter: NewChangeEventsFilter, options?: CallOptions): Promise<ChangeEvent[]>;
  /**
   * `createTransfers` without an object for each transfer, for programs that send a great many. The batch may be changed as
   * soon as the call has returned.
   */
  createTransferBatch(batch: TransferBatch, options?: CallOptions): Promise<CreateResults>;
}

const readCreateResults: ReadResults<CreateResults> = ({ words }, at, count) =>
  new CreateResults(words, at, count);

function batchRequestOf(batch: TransferBatch): forms.Request<CreateResults> {
  // No `instanceof`: a program may have loaded this module twice.
  if (typeof batch?.copyTo !== "function") {
    throw new TypeError(`createTransferBatch takes a TransferBatch, got ${shown(batch)}`);
  }
  return {
    operation: Operation.createTransfers,
    events: batch.length,
    results: batch.length,
    write: ({ words }, at) => batch.copyTo(words, at),
    read: readCreateResults,
  };
}

const optionNames = [
  "cluster_id",
  "replica_addresses",
  "connectTimeoutMs",
  "timeoutMs",
  "onRequest",
];
const example = 'createClient({ cluster_id: 0n, replica_addresses: ["3001"] })';

/** @throws {TypeError} when an option is missing that must be there. */
function checkArgs(args: ClientInitArgs): void {
  if (typeof args !== "object" || args === null) {
    throw new TypeError(`createClient takes an object, got ${shown(args)}: ${example}`);
  }
  const missing = ["cluster_id", "replica_addresses"].filter(
    (name) => args[name as keyof ClientInitArgs] === undefined,
  );
  if (missing.length === 0) {
    warnOfUnknown("createClient", args, optionNames);
    return;
  }
  for (const name in args) {
    if (optionNames.includes(name)) continue;
    throw new TypeError(`createClient: ${unknownName("option", name, optionNames)}`);
  }
  const verb = missing.length === 1 ? "is" : "are";
  throw new TypeError(`createClient: ${missing.join(" and ")} ${verb} missing: ${example}`);
}

/**
 * A client of the cluster with these replicas. It connects on its own, and again when a connection ends; one for the whole program
 * is enough.
 * @throws {TypeError | RangeError} when an option is missing, or is not what it has to be.
 */
export function createClient(args: ClientInitArgs): ExtendedClient {
  checkArgs(args);
  const cluster = new Uint32Array(4);
  if (!put128(new BigUint64Array(cluster.buffer), 0, args.cluster_id)) {
    throw valueError("cluster_id", args.cluster_id, 128)!;
  }
  if (!Array.isArray(args.replica_addresses)) {
    throw new TypeError(
      `replica_addresses must be an array, such as ["3001"], got ${shown(args.replica_addresses)}`,
    );
  }
  if (args.replica_addresses.length === 0) {
    throw new TypeError(
      'replica_addresses must not be empty: give those of all replicas, such as ["3001"]',
    );
  }
  for (const [index, address] of args.replica_addresses.entries()) {
    if (address !== undefined && address !== null) continue;
    const place = `replica_addresses[${index}]`;
    throw new TypeError(`${place} must be a string such as "3001", got ${shown(address)}`);
  }
  const addresses = parseAddresses(args.replica_addresses.join(","));
  if (typeof addresses === "string") throw new RangeError(`replica_addresses: ${addresses}`);
  if (addresses.length > replicasMax) {
    throw new RangeError(`replica_addresses: ${replicasMax} at most; clients do not ask standbys`);
  }
  const nobodyThere = new NobodyThere(addresses, args.connectTimeoutMs ?? connectTimeoutMs);
  const makeLinks: MakeLinks = (owner, id) =>
    addresses.map((address, index) => new Connection(index, address, id, owner, nobodyThere));
  return clientOver(makeLinks, cluster, args);
}

/** Options that have nothing to do with where the replicas are. */
export type ClientOptions = Omit<ClientInitArgs, "cluster_id" | "replica_addresses">;

/** For the embedded ledger: a client over links of its own. */
export function clientOver(
  makeLinks: MakeLinks,
  cluster: Uint32Array,
  args: ClientOptions,
): ExtendedClient {
  const timeoutMs = checkTimeout(args.timeoutMs, "timeoutMs", Number.POSITIVE_INFINITY);
  checkCallback(args.onRequest, "onRequest");
  const queue = new Queue(makeLinks, cluster, {
    connectTimeoutMs: checkTimeout(args.connectTimeoutMs, "connectTimeoutMs", connectTimeoutMs),
    onRequest: args.onRequest,
  });

  /** @param make - Whatever it throws fails the call's promise. */
  const send = <Result>(
    make: () => forms.Request<Result>,
    options: CallOptions | undefined,
  ): Promise<Result> =>
    new Promise((resolve, reject) => {
      const request = make();
      begin(queue, request, checkOptions(options, timeoutMs), resolve, reject);
    });

  return {
    createAccounts: (batch, options) =>
      send(() => forms.requestOf(forms.createAccounts, batch), options),
    createTransfers: (batch, options) =>
      send(() => forms.requestOf(forms.createTransfers, batch), options),
    lookupAccounts: (batch, options) =>
      send(() => forms.requestOf(forms.lookupAccounts, batch), options),
    lookupTransfers: (batch, options) =>
      send(() => forms.requestOf(forms.lookupTransfers, batch), options),
    getAccountTransfers: (filter, options) =>
      send(() => forms.filterRequestOf(forms.getAccountTransfers, filter), options),
    getAccountBalances: (filter, options) =>
      send(() => forms.filterRequestOf(forms.getAccountBalances, filter), options),
    queryAccounts: (filter, options) =>
      send(() => forms.filterRequestOf(forms.queryAccounts, filter), options),
    queryTransfers: (filter, options) =>
      send(() => forms.filterRequestOf(forms.queryTransfers, filter), options),
    getChangeEvents: (filter, options) =>
      send(() => forms.filterRequestOf(forms.getChangeEvents, filter), options),
    createTransferBatch: (batch, options) => send(() => batchRequestOf(batch), options),
    destroy: () => queue.close(ErrorCodes.ERR_CLIENT_CLOSED),
  };
}
