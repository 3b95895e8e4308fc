/**
 * The client: the interface of tigerbeetle-node 0.17.9, plus extra options. It is pure TypeScript over TCP or TLS. The
 * native addon, if built, only speeds up checksums.
 */

import { replicasMax, standbysMax } from "../core/limits.ts";
import { ErrorCodes } from "../core/request-error.ts";
import { Operation } from "../protocol/operations.ts";
import { parseAddresses, type SocketAddress } from "../wire/addresses.ts";
import { getBalanceAt } from "./balance-at.ts";
import {
  begin,
  type CallOptions,
  checkCallback,
  checkOptions,
  checkTimeout,
  type ReadResults,
} from "./call.ts";
import { Connection } from "./connection.ts";
import { followEvents, readEvents } from "./feed/events.ts";
import type { FeedEvent, FeedOptions, FeedPage } from "./feed/types.ts";
import { put128, shown, valueError } from "./fields.ts";
import * as forms from "./forms.ts";
import type { MakeLinks } from "./link.ts";
import { NobodyThere } from "./nobody-there.ts";
import { refuseMisplacedTls, refuseMisspelt, refuseUnknown } from "./options.ts";
import type { FollowerReads } from "./peers.ts";
import type { ClientPlatform } from "./platform.ts";
import { nodePlatform } from "./platform.ts";
import { type CallClock, Queue, type RequestReport } from "./queue.ts";
import { senderOver, withSender } from "./raw-requests.ts";
import { withReader } from "./raw-results.ts";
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
import { securityOf } from "./security.ts";
import type { TlsOptions } from "./tls-options.ts";
import { CreateResults, type TransferBatch } from "./transfer-batch.ts";

/** Milliseconds. */
const connectTimeoutMs = 30_000;

/** Options of `createClient`. */
export interface ClientInitArgs {
  /** The cluster id the data files were formatted with: `0n` for `npm start` and `pacioli format --cluster=0`. */
  readonly cluster_id: bigint;
  /** Addresses of all replicas, in index order: `3001`, `"10.0.0.5:3001"`, `"ledger-0:3001"`, `"[::1]:3001"`. */
  readonly replica_addresses: readonly (string | number)[];
  /**
   * Milliseconds that calls wait for the first connection before they fail with `ERR_UNREACHABLE`. Default 30,000. Time
   * during which the application blocks the event loop does not count.
   */
  readonly connectTimeoutMs?: number | undefined;
  /** Default `timeoutMs` of calls, in milliseconds. Without it, calls wait as long as the client lives. */
  readonly timeoutMs?: number | undefined;
  /**
   * After an eviction, opens a new session instead of closing. Books repeat the entries that were sent, unless the
   * ledger was restored. Other writes that were sent fail with `ERR_CLIENT_EVICTED` and the outcome `unknown`. All other
   * calls continue. Default false.
   */
  readonly reconnect?: boolean | undefined;
  /** Called for every answered request, for metrics. It must not throw. */
  readonly onRequest?: ((report: RequestReport) => void) | undefined;
  /**
   * Connects with TLS 1.3 and verifies every server. A function is called for each new connection, so it can return
   * renewed certificates. It must not be `async`.
   */
  readonly tls?: TlsOptions | (() => TlsOptions) | undefined;
  /** A token that the servers' access file lists. Requires `tls`. A function is called for each new connection. */
  readonly token?: string | (() => string) | undefined;
  /**
   * `"followers"` sends lookups and queries to a standby or follower, and to the primary only if that fails. Answers
   * are as current as the primary's. Default `"primary"`.
   */
  readonly readFrom?: "primary" | "followers" | undefined;
  /** Standbys that are preferred for reads, in any order. Requires `readFrom: "followers"`. */
  readonly standbyAddresses?: readonly (string | number)[] | undefined;
}

/**
 * The interface of the official client. Any object with these methods, such as a test double, is a `Client`. Its
 * methods take records with all fields. Functions that pass partial records need an `ExtendedClient`.
 *
 * You can make any number of concurrent calls at any time; waiting calls share requests. Each call returns a promise.
 * It rejects with a `RequestError`, or with a `TypeError` or `RangeError` that names the event, field and value. After
 * a `TypeError` or `RangeError`, no part of the call was sent. A call takes at most 8,189 events; `inBatches` splits
 * longer lists.
 */
export interface Client {
  /**
   * Creates accounts.
   * @returns One result per account, in order. Check every `status`: a refusal does not throw.
   */
  createAccounts(batch: readonly Account[], options?: CallOptions): Promise<CreateAccountResult[]>;
  /**
   * Creates transfers, which move, reserve, post or void amounts. To survive failures, keep the ids until you have a
   * reply and retry with the same events: a transfer that was already created returns `exists`.
   * @returns One result per transfer, in order. Check every `status`: a refusal does not throw.
   */
  createTransfers(
    batch: readonly Transfer[],
    options?: CallOptions,
  ): Promise<CreateTransferResult[]>;
  /** Returns the accounts that exist, with their balances, in the order of the given ids. */
  lookupAccounts(batch: readonly AccountID[], options?: CallOptions): Promise<Account[]>;
  /** Returns the transfers that exist, in the order of the given ids. */
  lookupTransfers(batch: readonly TransferID[], options?: CallOptions): Promise<Transfer[]>;
  /** Returns the transfers of one account, oldest first. */
  getAccountTransfers(filter: AccountFilter, options?: CallOptions): Promise<Transfer[]>;
  /** Returns the balances of one account after each of its transfers. Requires `AccountFlags.history`. */
  getAccountBalances(filter: AccountFilter, options?: CallOptions): Promise<AccountBalance[]>;
  /** Returns the accounts that match all conditions, oldest first. */
  queryAccounts(filter: QueryFilter, options?: CallOptions): Promise<Account[]>;
  /** Returns the transfers that match all conditions, oldest first. */
  queryTransfers(filter: QueryFilter, options?: CallOptions): Promise<Transfer[]>;
  /** Closes the client. Calls in progress fail with `ERR_CLIENT_CLOSED`. */
  destroy(): void;
}

/**
 * The client that `createClient` returns: a `Client` whose records and filters may omit fields. For methods without a
 * comment here, editors show the comment from `Client`.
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
  /** Returns every transfer and every expiry in chronological order, with the resulting balances. */
  getChangeEvents(filter: NewChangeEventsFilter, options?: CallOptions): Promise<ChangeEvent[]>;
  /**
   * Follows every account, transfer, expiry and record of a book, and waits for new ones until the signal is aborted.
   * It waits through an outage of any length, unless you pass `timeoutMs` here, which then applies to each request.
   * It needs the right to read all ledgers.
   * @throws {HistoryChanged} if the cursor is from before a restore, or from another ledger.
   */
  events(options?: FeedOptions): AsyncIterableIterator<FeedEvent>;
  /** One page of `events`. It does not wait for new ones. */
  readEvents(options?: FeedOptions): Promise<FeedPage>;
  /**
   * Returns an account's balances as they were at a timestamp, or undefined if it did not exist then. It needs no
   * `history` flag, and counts expiries. A timestamp inside a linked chain moves to just before the chain.
   * @param timestamp - Nanoseconds since 1970, inclusive. The result has the one that was used.
   * @param options - They apply to each of its queries, which need the right to read all ledgers.
   */
  getBalanceAt(
    account_id: AccountID,
    timestamp: bigint,
    options?: CallOptions,
  ): Promise<AccountBalance | undefined>;
  /**
   * Like `createTransfers`, but without an object per transfer, for high volumes. You can modify the batch as soon as
   * the call returns.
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
  "reconnect",
  "onRequest",
  "tls",
  "token",
  "readFrom",
  "standbyAddresses",
];
const example = 'createClient({ cluster_id: 0n, replica_addresses: ["3001"] })';

/** @throws {TypeError} when a required option is missing. */
function checkArgs(args: ClientInitArgs): void {
  if (typeof args !== "object" || args === null) {
    throw new TypeError(`createClient takes an object, got ${shown(args)}: ${example}`);
  }
  const missing = ["cluster_id", "replica_addresses"].filter(
    (name) => args[name as keyof ClientInitArgs] === undefined,
  );
  if (missing.length === 0) return;
  refuseUnknown("createClient", args, optionNames);
  const verb = missing.length === 1 ? "is" : "are";
  throw new TypeError(`createClient: ${missing.join(" and ")} ${verb} missing: ${example}`);
}

/** Checks `readFrom` too. */
function standbysOf({
  readFrom = "primary",
  standbyAddresses = [],
}: ClientInitArgs): readonly SocketAddress[] {
  if (readFrom !== "primary" && readFrom !== "followers") {
    throw new TypeError(`readFrom must be "primary" or "followers", got ${shown(readFrom)}`);
  }
  const addresses = addressesOf("standbyAddresses", standbyAddresses, "3004");
  if (addresses.length > 0 && readFrom === "primary")
    throw new TypeError('standbyAddresses needs readFrom: "followers"');
  if (addresses.length > standbysMax)
    throw new RangeError(`standbyAddresses: ${standbysMax} at most`);
  return addresses;
}

function addressesOf(option: string, given: unknown, port: string): readonly SocketAddress[] {
  if (!Array.isArray(given))
    throw new TypeError(`${option} must be an array, such as ["${port}"], got ${shown(given)}`);
  for (const [index, address] of given.entries()) {
    if (address !== undefined && address !== null) continue;
    const place = `${option}[${index}]`;
    throw new TypeError(`${place} must be a string such as "${port}", got ${shown(address)}`);
  }
  const addresses = given.length === 0 ? [] : parseAddresses(given.join(","));
  if (typeof addresses === "string") throw new RangeError(`${option}: ${addresses}`);
  return addresses;
}

/**
 * Creates a client for the cluster with these replicas. It connects and reconnects automatically. One client is enough
 * for the whole application.
 * @throws {TypeError | RangeError} when an option is missing or invalid.
 */
export function createClient(args: ClientInitArgs): ExtendedClient {
  checkArgs(args);
  const cluster = new Uint32Array(4);
  if (!put128(new BigUint64Array(cluster.buffer), 0, args.cluster_id)) {
    throw valueError("cluster_id", args.cluster_id, 128)!;
  }
  const addresses = addressesOf("replica_addresses", args.replica_addresses, "3001");
  if (addresses.length === 0) {
    throw new TypeError(
      `replica_addresses must not be empty: list the address of every replica, such as ["3001"]`,
    );
  }
  if (addresses.length > replicasMax) {
    throw new RangeError(`replica_addresses: ${replicasMax} at most; omit the standbys`);
  }
  if (typeof (args.reconnect ?? false) !== "boolean")
    throw new TypeError(`reconnect must be true or false, got ${shown(args.reconnect)}`);
  const standbys = standbysOf(args);
  const security = securityOf(args);
  if (security === undefined) refuseMisplacedTls(args);
  refuseMisspelt("createClient", args, optionNames);
  const nobodyThere = new NobodyThere(addresses, args.connectTimeoutMs ?? connectTimeoutMs);
  const makeLinks: MakeLinks = (owner, id) =>
    [...addresses, ...standbys].map((address, index) => {
      const watch = index < addresses.length ? nobodyThere : undefined;
      return new Connection(index, address, id, owner, watch, nodePlatform, security);
    });
  const followerReads = args.readFrom === "followers" ? { standbys: standbys.length } : undefined;
  return clientOver(makeLinks, cluster, args, followerReads);
}

/** The options that do not depend on the cluster's location. */
export type ClientOptions = Pick<ClientInitArgs, "connectTimeoutMs" | "timeoutMs" | "onRequest">;

/** Marks the client of a ledger in this process. One in memory has both fields. */
interface Embedding {
  readonly platform?: ClientPlatform;
  readonly callClock?: CallClock;
}

/** Creates a client over custom links; used by the embedded ledger. */
export function clientOver(
  makeLinks: MakeLinks,
  cluster: Uint32Array,
  args: ClientOptions & Pick<ClientInitArgs, "reconnect">,
  followerReads?: FollowerReads,
  embedded?: Embedding,
): ExtendedClient {
  const timeoutMs = checkTimeout(args.timeoutMs, "timeoutMs", Number.POSITIVE_INFINITY);
  checkCallback(args.onRequest, "onRequest");
  const callClock = embedded?.callClock;
  const queueOptions = {
    embedded: embedded !== undefined,
    callClock,
    connectTimeoutMs: checkTimeout(args.connectTimeoutMs, "connectTimeoutMs", connectTimeoutMs),
    onRequest: args.onRequest,
    followerReads,
    reconnect: embedded === undefined && args.reconnect,
  };
  const queue = new Queue(makeLinks, cluster, queueOptions, embedded?.platform);

  /** @param make - An exception from it rejects the call's promise. */
  const send = <Result>(
    make: () => forms.Request<Result>,
    options: CallOptions | undefined,
  ): Promise<Result> =>
    new Promise((resolve, reject) => {
      const request = withReader(make(), options);
      begin(queue, request, checkOptions(options, timeoutMs), resolve, reject);
    });

  const client: ExtendedClient = {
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
    events: (options) => followEvents(client.readEvents, options),
    readEvents: (options) => readEvents(send, options),
    getBalanceAt: (id, timestamp, options) => getBalanceAt(client, id, timestamp, options),
    createTransferBatch: (batch, options) => send(() => batchRequestOf(batch), options),
    destroy: () => queue.close(ErrorCodes.ERR_CLIENT_CLOSED),
  };
  return withSender(senderOver(queue, timeoutMs, callClock), client);
}
