/**
 * Turns a client with the interface of 0.17 into one of 0.16. Three things differ: a create returns only its failures,
 * a query may ask for more than a reply holds, and errors have no code, so programs compare their messages.
 */
import { createClient as createOwnClient, type Client as OwnClient } from "../client/client.ts";
import { shown } from "../client/fields.ts";
import { batchEventsMax } from "../client/schema.ts";
import { CreateTransferStatus } from "../client/statuses.ts";
import type { ErrorCodes, RequestError } from "../core/request-error.ts";
import type { Client, ClientInitArgs } from "./types.ts";

const messages: Partial<Record<ErrorCodes, string>> = {
  ERR_TOO_MUCH_DATA: "Too much data provided on this batch.",
  ERR_CLIENT_CLOSED: "Client was shutdown.",
  ERR_CLIENT_EVICTED: "Client was evicted.",
  ERR_CLIENT_RELEASE_TOO_LOW: "Client was evicted: release too old.",
  ERR_CLIENT_RELEASE_TOO_HIGH: "Client was evicted: release too new.",
};

/** The error keeps its `code` and `outcome`. */
function reword(error: unknown): never {
  const failed = error as RequestError | undefined;
  const message = failed && messages[failed.code];
  throw message ? Object.assign(failed, { message }) : error;
}

/** Accounts and transfers have the same number for `created`. */
function failuresOf(results: readonly { status: number }[]): { index: number; result: number }[] {
  const failures = [];
  for (let index = 0; index < results.length; index += 1) {
    const { status } = results[index]!;
    if (status !== CreateTransferStatus.created) failures.push({ index, result: status });
  }
  return failures;
}

/** An invalid filter stays as it is, so that the client says what is wrong with it. */
function capped<Filter extends { limit: number }>(filter: Filter): Filter {
  const limit = filter?.limit;
  const isHigh = typeof limit === "number" && limit >>> 0 === limit && limit > batchEventsMax;
  return isHigh ? { ...filter, limit: batchEventsMax } : filter;
}

/**
 * Gives the interface of 0.16 to a client of `pacioli/client`, or to an embedded ledger. `destroy` ends that too.
 * @throws {TypeError} for anything else.
 */
export function adaptClient(client: OwnClient): Client {
  if (typeof client?.createTransfers !== "function")
    throw new TypeError(
      `adaptClient takes a client, or the result of await openLedger(), got ${shown(client)}`,
    );
  return {
    createAccounts: (batch) => client.createAccounts(batch).then(failuresOf, reword),
    createTransfers: (batch) => client.createTransfers(batch).then(failuresOf, reword),
    lookupAccounts: (batch) => client.lookupAccounts(batch).catch(reword),
    lookupTransfers: (batch) => client.lookupTransfers(batch).catch(reword),
    getAccountTransfers: (filter) => client.getAccountTransfers(capped(filter)).catch(reword),
    getAccountBalances: (filter) => client.getAccountBalances(capped(filter)).catch(reword),
    queryAccounts: (filter) => client.queryAccounts(capped(filter)).catch(reword),
    queryTransfers: (filter) => client.queryTransfers(capped(filter)).catch(reword),
    destroy: () => client.destroy(),
  };
}

/**
 * Creates a client for the cluster with these replicas.
 * @throws {TypeError | RangeError} when an option is missing or invalid.
 */
export function createClient(args: ClientInitArgs): Client {
  return adaptClient(createOwnClient(args));
}
