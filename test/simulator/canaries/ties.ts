/**
 * Bugs in what decides a tie: between two equal timestamps, or between two checks that both fail. One more is about
 * which rows count towards a query's limit.
 */

import { u64CompareAt } from "../../../src/core/u128.ts";
import { accountRecord, TransferFlag, transferRecord } from "../../../src/protocol/records.ts";
import { decidedCreated, TransferStatus } from "../../../src/protocol/status.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { patchQueries } from "./patch.ts";

const transfer = transferRecord.word;
const resolveFlags = TransferFlag.postPendingTransfer | TransferFlag.voidPendingTransfer;

/** Words of an entry of the expiry queue. The first two are its time. */
const expiryEntryWords = 4;

/**
 * Two transfers expire in the same nanosecond, and the shape of the heap decides their order. Their change events may
 * be swapped, and a replica that has rebuilt its heap may diverge. In the expiry index, the younger comes first.
 */
const expiryIgnoresTies: Canary = {
  name: "expiry-ignores-ties",
  what: "transfers that expire at the same time are not ordered by their timestamps",
  replicasMin: 1,
  install({ stateMachine }) {
    const queue = stateMachine["state"].expiryQueue;
    const entries = queue["entries"];
    const timeOf = (place: number): [Uint32Array, number] => [
      entries.slabs[place >>> entries.shift]!,
      (place & entries.mask) * expiryEntryWords,
    ];
    queue["movesBefore"] = (place) => u64CompareAt(queue["moving"], 0, ...timeOf(place)) < 0;
    queue["isBefore"] = (place, other) => u64CompareAt(...timeOf(place), ...timeOf(other)) < 0;
    const cursor = stateMachine["expiry"]["due"]["cursor"];
    const take = cursor.take.bind(cursor);
    cursor.take = (rows, keys, countMax) => {
      const count = take(rows, keys, countMax);
      for (let at = 1; at < count; at += 1) {
        if (u64CompareAt(keys, 2 * at - 2, keys, 2 * at) === 0)
          rows.subarray(at - 1, at + 1).reverse();
      }
      return count;
    };
  },
};

/** An account is imported with the newest account's timestamp. It is created, and indexing it stops every replica. */
const accountAtLastTime: Canary = {
  name: "account-at-last-time",
  what: "an imported account reuses the last account's timestamp",
  replicasMin: 1,
  install({ stateMachine }) {
    const accounts = stateMachine["creates"]["accounts"];
    const { lastAccountTime } = stateMachine["state"];
    const create = accounts.create.bind(accounts);
    accounts.create = (words, at, event) => {
      const timeAt = at + accountRecord.word.timestamp;
      if (u64CompareAt(words, timeAt, lastAccountTime, 0) !== 0) return create(words, at, event);
      const last = lastAccountTime.slice();
      lastAccountTime.fill(0);
      const status = create(words, at, event);
      if (status !== decidedCreated) lastAccountTime.set(last);
      return status;
    };
  },
};

/**
 * A query's `timestamp_max` is the timestamp of row 0, 512, 1024 and so on, and that row is left out. An import may
 * also reuse the timestamp of such a row in the other table.
 */
const markNeverEqual: Canary = {
  name: "mark-never-equal",
  what: "a search for a time misses an exact match at a row that has a mark",
  replicasMin: 1,
  overrides: directed.queries,
  install({ stateMachine }) {
    const { accountTimes, transferTimes, expiryTimes } = stateMachine["state"];
    for (const times of [accountTimes, transferTimes, expiryTimes]) times.isMark = () => false;
  },
};

/** A query whose `timestamp_min` is the timestamp of a matching account or transfer leaves that record out. */
const queryExcludesMin: Canary = {
  name: "query-excludes-min",
  what: "queries omit the record at the minimum timestamp",
  replicasMin: 1,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      for (const scan of [run["transfers"]["scan"], run["accounts"]["scan"]]) {
        const search = scan["search"];
        const begin = scan.begin.bind(scan);
        scan.begin = (first, last) =>
          begin(scan.filter.hasMin ? Math.max(first, search.lastAtOrBelow(0) + 1) : first, last);
      }
    });
  },
};

/**
 * A post names an expired transfer whose account has been closed since. It gets `…_account_already_closed` instead of
 * `pending_transfer_expired`, which also marks its id as failed.
 */
const closedBeforeExpired: Canary = {
  name: "closed-before-expired",
  what: "a post checks for closed accounts before it checks for expiry",
  replicasMin: 1,
  overrides: directed.closedAccounts,
  install({ stateMachine }) {
    const twoPhase = stateMachine["creates"]["transfers"]["twoPhase"];
    const state = stateMachine["state"];
    const { rowCache } = state;
    const isClosed = (field: number): boolean =>
      state.accountIsClosed(state.accountIds.findRow(rowCache.words, rowCache.at + field));
    const create = twoPhase.create.bind(twoPhase);
    twoPhase.create = (words, at, event, flags) => {
      const status = create(words, at, event, flags);
      const posts = (flags & TransferFlag.postPendingTransfer) !== 0;
      if (!posts || status !== TransferStatus.pendingTransferExpired) return status;
      rowCache.locate(twoPhase["prefetch"].pendingRow(event, words, at + transfer.pendingId));
      if (isClosed(transfer.debitAccountId)) return TransferStatus.debitAccountAlreadyClosed;
      if (isClosed(transfer.creditAccountId)) return TransferStatus.creditAccountAlreadyClosed;
      return status;
    };
  },
};

/** A transfer repeats an existing id with code 0, and gets `code_must_not_be_zero` instead of `exists_with_…`. */
const fieldsBeforeExists: Canary = {
  name: "fields-before-exists",
  what: "a transfer's fields are validated before it is compared with an existing one",
  replicasMin: 1,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const existing = creator["existing"];
    const compare = existing.compare.bind(existing);
    existing.compare = (words, at, event, row) => {
      const flags = words[at + transfer.code]! >>> 16;
      const status = (flags & resolveFlags) === 0 ? creator["checkFields"](words, at, flags) : 0;
      return status === 0 ? compare(words, at, event, row) : status;
    };
  },
};

/**
 * A filter combines a rare condition with a common one, which the scan leaves to the check of each row. Rows that fail
 * that check use up the limit, so the reply is short although more transfers match.
 */
const limitCountsCandidates: Canary = {
  name: "limit-counts-candidates",
  what: "rows that a query fetches and then rejects count towards its limit",
  replicasMin: 1,
  overrides: directed.queries,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      const queries = run["transfers"];
      const reply = queries["reply"];
      for (const method of ["copyTransfers", "copyBalances"] as const) {
        const copy = queries[method].bind(queries);
        queries[method] = () => {
          const before = reply.count;
          copy();
          queries["limit"] -= queries["rowCount"] - (reply.count - before);
        };
      }
    });
  },
};

export const tieCanaries: readonly Canary[] = [
  expiryIgnoresTies,
  accountAtLastTime,
  markNeverEqual,
  queryExcludesMin,
  closedBeforeExpired,
  fieldsBeforeExists,
  limitCountsCandidates,
];
