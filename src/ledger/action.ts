/** Maps operation numbers to the work that the ledger does for them. The protocol has all other facts about them. */
import { assert } from "../core/assert.ts";
import { Operation } from "../protocol/operations.ts";

/** The work behind an operation number; variants of one operation share it. */
export const Action = {
  /** Not a ledger operation. */
  none: 0,
  noop: 1,
  pulse: 2,
  createAccounts: 3,
  createTransfers: 4,
  lookupAccounts: 5,
  lookupTransfers: 6,
  getAccountTransfers: 7,
  getAccountBalances: 8,
  queryAccounts: 9,
  queryTransfers: 10,
  getChangeEvents: 11,
  books: 12,
} as const;

/** `Action` by operation number. */
export const operationAction = new Uint8Array(256);

function define(action: number, ...operations: number[]): void {
  for (const operation of operations) {
    assert(operationAction[operation] === Action.none, "an operation is defined once");
    operationAction[operation] = action;
  }
}

define(Action.noop, Operation.noop);
define(Action.pulse, Operation.pulse);
define(
  Action.createAccounts,
  Operation.createAccounts,
  Operation.createAccountsSparse,
  Operation.createAccountsUnbatched,
  Operation.copyAccounts,
);
define(
  Action.createTransfers,
  Operation.createTransfers,
  Operation.createTransfersSparse,
  Operation.createTransfersUnbatched,
  Operation.copyTransfers,
);
define(Action.lookupAccounts, Operation.lookupAccounts, Operation.lookupAccountsUnbatched);
define(Action.lookupTransfers, Operation.lookupTransfers, Operation.lookupTransfersUnbatched);
define(
  Action.getAccountTransfers,
  Operation.getAccountTransfers,
  Operation.getAccountTransfersUnbatched,
);
define(
  Action.getAccountBalances,
  Operation.getAccountBalances,
  Operation.getAccountBalancesUnbatched,
);
define(Action.queryAccounts, Operation.queryAccounts, Operation.queryAccountsUnbatched);
define(Action.queryTransfers, Operation.queryTransfers, Operation.queryTransfersUnbatched);
define(Action.getChangeEvents, Operation.getChangeEvents);
define(
  Action.books,
  Operation.postEntries,
  Operation.changeBook,
  Operation.readBook,
  Operation.readFeed,
  Operation.writeBundle,
  Operation.readBundle,
);
