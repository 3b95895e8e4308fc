/**
 * Undoes a broken chain of linked events. It truncates the rows appended since the chain began. It restores rows
 * changed in place from copies taken before each change, newest first.
 *
 * At most one chain is open, within one sub-batch; nothing is logged while none is.
 */
import { assert } from "../core/assert.ts";
import { copy16 } from "../core/copy-words.ts";
import { eventsMax } from "../protocol/operations.ts";
import { balanceWords } from "../protocol/records.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";

const { codeFlagsWord, accountBalancesWord } = recordConstants;

/** A copy of an account: the word with its flags, and its balances. */
const accountCopyWords = 1 + balanceWords;
/** Every transfer changes two accounts. */
const accountCopiesMax = 2 * eventsMax;

assert(balanceWords === 16, "`copy16` copies an account's balances");

/** Every chain pays for this, and `set` is a call into the runtime. */
function copyTime(target: Uint32Array, source: Uint32Array): void {
  target[0] = source[0]!;
  target[1] = source[1]!;
}

export class UndoLog {
  private readonly accountCopies: Uint32Array;
  private readonly accountRows = new Float64Array(accountCopiesMax);
  private accountCopyCount = 0;
  private readonly statusRows = new Float64Array(eventsMax);
  private readonly statuses = new Uint8Array(eventsMax);
  private statusCount = 0;

  private accounts = 0;
  private transfers = 0;
  private resolvedCount = 0;
  private readonly pulseNext = new Uint32Array(2);
  private pulseRow = 0;
  private readonly lastAccountTime = new Uint32Array(2);
  private readonly lastTransferTime = new Uint32Array(2);

  constructor(
    private readonly state: LedgerState,
    allocateWords: (count: number) => Uint32Array,
  ) {
    this.accountCopies = allocateWords(accountCopiesMax * accountCopyWords);
  }

  /** Takes a savepoint at the start of a chain. */
  open(): void {
    const state = this.state;
    assert(!state.chainOpen, "chains do not nest");
    state.chainOpen = true;
    this.accountCopyCount = 0;
    this.statusCount = 0;
    this.accounts = state.accounts.count;
    this.transfers = state.transfers.count;
    this.resolvedCount = state.resolvedCount;
    copyTime(this.pulseNext, state.pulseNext);
    this.pulseRow = state.pulseRow;
    copyTime(this.lastAccountTime, state.lastAccountTime);
    copyTime(this.lastTransferTime, state.lastTransferTime);
  }

  /** Keeps the chain's effects. */
  close(): void {
    assert(this.state.chainOpen, "a chain is open");
    this.state.chainOpen = false;
  }

  saveAccount(row: number): void {
    assert(this.accountCopyCount < accountCopiesMax, "an event changes two accounts");
    const words = this.state.accountWords(row);
    const at = this.state.accountAt(row);
    const copyAt = this.accountCopyCount * accountCopyWords;
    this.accountRows[this.accountCopyCount] = row;
    this.accountCopyCount += 1;
    this.accountCopies[copyAt] = words[at + codeFlagsWord]!;
    copy16(this.accountCopies, copyAt + 1, words, at + accountBalancesWord);
  }

  savePendingStatus(row: number): void {
    assert(this.statusCount < eventsMax, "an event changes one pending status");
    this.statusRows[this.statusCount] = row;
    this.statuses[this.statusCount] = this.state.pendingStatusOf(row);
    this.statusCount += 1;
  }

  /** Undoes everything since `open` and closes the chain. */
  rollBack(): void {
    const state = this.state;
    assert(state.chainOpen, "a chain is open");
    // The changes below must not be logged.
    state.chainOpen = false;
    this.restoreAccounts();
    while (this.statusCount > 0) {
      this.statusCount -= 1;
      state.setPendingStatus(this.statusRows[this.statusCount]!, this.statuses[this.statusCount]!);
    }
    for (let row = state.transfers.count - 1; row >= this.transfers; row -= 1) {
      state.transferIds.remove(row);
    }
    for (let row = state.accounts.count - 1; row >= this.accounts; row -= 1) {
      state.accountSearch.remove(row);
    }
    state.transfers.truncate(this.transfers);
    state.balances.truncate(this.transfers);
    state.pendingStatus.truncate(this.transfers);
    state.accounts.truncate(this.accounts);
    state.resolvedCount = this.resolvedCount;
    state.pulseNext.set(this.pulseNext);
    state.pulseRow = this.pulseRow;
    state.lastAccountTime.set(this.lastAccountTime);
    state.lastTransferTime.set(this.lastTransferTime);
  }

  private restoreAccounts(): void {
    while (this.accountCopyCount > 0) {
      this.accountCopyCount -= 1;
      const copyAt = this.accountCopyCount * accountCopyWords;
      const row = this.accountRows[this.accountCopyCount]!;
      this.state.accounts.touch(row);
      const words = this.state.accountWords(row);
      const at = this.state.accountAt(row);
      words[at + codeFlagsWord] = this.accountCopies[copyAt]!;
      copy16(words, at + accountBalancesWord, this.accountCopies, copyAt + 1);
    }
  }
}
