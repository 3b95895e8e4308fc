/**
 * Offsets, sizes and flag sets of records that several ledger modules use. Offsets and sizes count 32-bit words.
 *
 * They form one object, which each module destructures at its top level:
 *
 *     const { ledgerWord, timestampWord } = recordConstants;
 *
 * V8 folds a module's own `const` into optimized code. It may load an imported binding from memory on every use, and
 * bundling does not help where the two modules end up in different chunks.
 */
import { assert } from "../core/assert.ts";
import { idWords } from "../core/limits.ts";
import {
  accountRecord,
  createResultRecord,
  expiryRecord,
  TransferFlag,
  transferRecord,
} from "../protocol/records.ts";

const account = accountRecord.word;
const transfer = transferRecord.word;

/** The offset of a field that accounts and transfers have in the same place, so that one code path serves both. */
function sharedWord(field: keyof typeof account & keyof typeof transfer): number {
  assert(account[field] === transfer[field], "accounts and transfers agree");
  return transfer[field];
}

assert(accountRecord.size === transferRecord.size, "accounts and transfers have the same size");

export const recordConstants = {
  // Accounts and transfers.
  recordWords: transferRecord.size / 4,
  idWords,
  userData128Word: sharedWord("userData128"),
  userData64Word: sharedWord("userData64"),
  userData32Word: sharedWord("userData32"),
  ledgerWord: sharedWord("ledger"),
  /** `code` is the lower half of this word and `flags` the upper half. */
  codeFlagsWord: sharedWord("code"),
  timestampWord: sharedWord("timestamp"),

  // Accounts.
  /** The first of the four balances, which are contiguous. */
  accountBalancesWord: account.debitsPending,
  debitsPendingWord: account.debitsPending,
  debitsPostedWord: account.debitsPosted,
  creditsPendingWord: account.creditsPending,
  creditsPostedWord: account.creditsPosted,

  // Transfers.
  debitWord: transfer.debitAccountId,
  creditWord: transfer.creditAccountId,
  amountWord: transfer.amount,
  pendingIdWord: transfer.pendingId,
  timeoutWord: transfer.timeout,
  /** A transfer with one of these flags resolves a pending transfer. */
  resolveFlags: TransferFlag.postPendingTransfer | TransferFlag.voidPendingTransfer,
  balancingFlags: TransferFlag.balancingDebit | TransferFlag.balancingCredit,
  /** Three amounts or balances whose top words are below 2^29 can be added without overflow. */
  topWordSafeShift: 29,

  // Results of create_accounts and create_transfers.
  resultWords: createResultRecord.size / 4,
  resultStatusWord: createResultRecord.word.status,
  resultReservedWord: createResultRecord.word.reserved,

  // Rows of the expiries table.
  expiryWords: expiryRecord.size / 4,
  expiryTimestampWord: expiryRecord.word.timestamp,
} as const;
