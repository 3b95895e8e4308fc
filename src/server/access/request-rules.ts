/**
 * Checks a request against its caller's rights before the replica sees it. Only what the request itself shows is
 * checked here. Lookups and queries of one account show no ledger, so their replies are filtered (reply-rules.ts).
 *
 * A transfer that names an allowed ledger cannot touch another: the state machine refuses accounts and pending
 * transfers of a different ledger. Ledger 0 would skip that check in a post or void, and no limited set contains it.
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { Action, operationAction } from "../../ledger/action.ts";
import { subBatchCount, subBatchEvents } from "../../protocol/body.ts";
import { subBatchesMax } from "../../protocol/multi-batch.ts";
import { isCopy, Operation, operationEventSize } from "../../protocol/operations.ts";
import {
  AccountFlag,
  accountRecord,
  queryFilterRecord,
  TransferFlag,
  transferRecord,
} from "../../protocol/records.ts";
import { requestHeader } from "../../wire/header.ts";
import { type Caller, hasAnyRight, quoted, type Rights } from "./identity.ts";

/** Why a sub-batch is not allowed. Bits, so that a request can have several. */
export const Denied = {
  write: 1,
  writeLedger: 2,
  ledgerZero: 4,
  imported: 8,
  read: 16,
  queryLedger: 32,
  changes: 64,
  copies: 128,
} as const;

const ledgerWord = transferRecord.word.ledger;
/** `code` is the lower half of this word, and `flags` the upper. */
const flagsWord = transferRecord.word.code;
assert(accountRecord.word.ledger === ledgerWord, "one loop serves accounts and transfers");
assert(accountRecord.word.code === flagsWord, "one loop serves accounts and transfers");

export class RequestRules {
  private readonly bits = new Uint8Array(Math.ceil(subBatchesMax / 8));
  private size = 0;

  /** One bit per sub-batch of the request that was judged last: set if it is not allowed. */
  get denied(): Uint8Array {
    return this.bits.subarray(0, this.size);
  }

  /**
   * @param request - A `register`, a `noop`, or of a ledger operation with a valid body. For books, see book-rules.ts.
   * @returns 0 if it is allowed, otherwise bits of `Denied`.
   */
  judge(rights: Rights, request: Message): number {
    const { bytes, words } = request;
    const operation = bytes[requestHeader.at.operation]!;
    if (operation === Operation.register || operation === Operation.noop) {
      this.size = 0;
      // A session that can do nothing would only displace others.
      return hasAnyRight(rights) ? 0 : Denied.read;
    }
    const bodySize = request.size - headerSize;
    const eventWords = operationEventSize[operation]! / 4;
    const count = subBatchCount(operation, bytes, headerSize, bodySize);
    this.size = Math.ceil(count / 8);
    this.bits.fill(0, 0, this.size);
    let reasons = 0;
    let at = headerWords;
    for (let index = 0; index < count; index += 1) {
      const end = at + eventWords * subBatchEvents(operation, bytes, headerSize, bodySize, index);
      const reason = judgeSubBatch(rights, operation, words, at, end);
      if (reason !== 0) this.bits[index >>> 3]! |= 1 << (index & 7);
      reasons |= reason;
      at = end;
    }
    return reasons;
  }
}

function judgeSubBatch(
  rights: Rights,
  operation: number,
  words: Uint32Array,
  at: number,
  end: number,
): number {
  const { read } = rights;
  // A copy suspends the expiries of all ledgers.
  if (isCopy(operation) && !rights.admin.isAll) return Denied.copies;
  const action = operationAction[operation];
  switch (action) {
    case Action.createAccounts:
      return judgeCreates(rights, words, at, end, AccountFlag.imported);
    case Action.createTransfers:
      return judgeCreates(rights, words, at, end, TransferFlag.imported);
    case Action.lookupAccounts:
    case Action.lookupTransfers:
    case Action.getAccountTransfers:
    case Action.getAccountBalances:
      return read.isNone ? Denied.read : 0;
    case Action.queryAccounts:
    case Action.queryTransfers:
      if (read.isNone) return Denied.read;
      return read.hasAt(words, at + queryFilterRecord.word.ledger) ? 0 : Denied.queryLedger;
    default:
      assert(action === Action.getChangeEvents, "every operation has a rule");
      return read.isAll ? 0 : Denied.changes;
  }
}

function judgeCreates(
  { write, admin }: Rights,
  words: Uint32Array,
  from: number,
  end: number,
  imported: number,
): number {
  if (write.isNone) return Denied.write;
  for (let at = from; at < end; at += transferRecord.size / 4) {
    if (!write.hasAt(words, at + ledgerWord)) {
      return words[at + ledgerWord] === 0 ? Denied.ledgerZero : Denied.writeLedger;
    }
    const isImported = ((words[at + flagsWord]! >>> 16) & imported) !== 0;
    if (isImported && !admin.hasAt(words, at + ledgerWord)) return Denied.imported;
  }
  return 0;
}

/** A clause for the caller and the log. It tells the caller nothing but its own rights. */
export function denialText({ name, read, write }: Caller, reasons: number): string {
  const clauses: readonly (readonly [number, string])[] = [
    [Denied.write, "may not create accounts or transfers"],
    [Denied.writeLedger, `may write only in ${write.text}`],
    [Denied.ledgerZero, `must name ${write.text} in every event, also in a post or void`],
    [Denied.imported, "needs the right 'admin' to import events"],
    [Denied.copies, "needs the right 'admin' in all ledgers to copy records"],
    [Denied.read, "may not read"],
    [Denied.queryLedger, `must name a ledger in a query, and may read only ${read.text}`],
    [Denied.changes, "needs the right to read all ledgers for change events"],
  ];
  const found = clauses.filter(([bit]) => (reasons & bit) !== 0).map(([, clause]) => clause);
  assert(found.length > 0, "a denial has a reason");
  return `identity ${quoted(name)} ${found.join(", and ")}`;
}
