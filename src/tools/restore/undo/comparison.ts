/** Compares what the two ledgers of a rewrite (rewriter.ts) have done, and lists where they differ. */
import { readU64 } from "../../../backup/prepares.ts";
import { assert } from "../../../core/assert.ts";
import { u64CompareAt, u128Equal, u128IsZero } from "../../../core/u128.ts";
import { accountClosedBit } from "../../../ledger/ledger-state.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import { eventsMax } from "../../../protocol/operations.ts";
import { balanceWords, transferRecord } from "../../../protocol/records.ts";
import {
  AccountStatus,
  statusCreated,
  statusName,
  TransferStatus,
} from "../../../protocol/status.ts";
import type { Memory } from "../../../wal/headers.ts";
import { BookComparison } from "./book-comparison.ts";
import type { Change, ChangeList } from "./change-list.ts";
import type { Findings } from "./findings.ts";
import { entryText, idKey, pagesOf, readU128 } from "./id-set.ts";
import { isRejection, Removal, type Removals } from "./rewriter.ts";
import type { Ledgers } from "./watched-ledger.ts";

const {
  recordWords,
  amountWord,
  debitWord,
  creditWord,
  timestampWord,
  codeFlagsWord,
  accountBalancesWord,
} = recordConstants;

/** Beyond this, expiries are listed without waiting for the other ledger. That can only make the list longer. */
const unmatchedMax = 2 ** 17;

const transferStatusNames = new Map<number, string>(
  Object.values(TransferStatus).map((status) => [status, statusName(TransferStatus, status)!]),
);

function changeOf(change: Change["change"], words: Uint32Array, at: number): Change {
  const { word } = transferRecord;
  return {
    change,
    timestamp: readU64(words, at + timestampWord),
    transfer_id: readU128(words, at),
    debit_account_id: readU128(words, at + debitWord),
    credit_account_id: readU128(words, at + creditWord),
    amount: readU128(words, at + amountWord),
    pending_id: readU128(words, at + word.pendingId),
    ledger: words[at + word.ledger]!,
    code: words[at + codeFlagsWord]! & 0xffff,
    flags: words[at + codeFlagsWord]! >>> 16,
    timeout: words[at + word.timeout]!,
    user_data_128: readU128(words, at + word.userData128),
    user_data_64: readU64(words, at + word.userData64),
    user_data_32: words[at + word.userData32]!,
  };
}

export class Comparison {
  /** Holds that only one ledger has expired. A pulse takes a limited number, so the other may need one more pulse. */
  private readonly unmatched = new Map<string, Change>();
  /** The pending transfers that have lost their post or void, and have not expired since. As `idKey`s. */
  private readonly unsettled = new Set<string>();
  private readonly books: BookComparison;

  constructor(
    private readonly ledgers: Ledgers,
    private readonly list: ChangeList,
    findings: Findings,
  ) {
    this.books = new BookComparison(ledgers.before.books, ledgers.after.books, list, findings);
  }

  /** After an op of a rewrite that keeps rejections. */
  async compareEvents(logged: Memory, { events: removals, entries }: Removals): Promise<void> {
    const { before, after } = this.ledgers;
    await this.books.compareItems(logged, entries);
    // An op with copies is never rewritten, and its expiries have results but no rows.
    if (before.batches.length === 0 || before.hasCopies) return;
    const old = await before.createdPlain();
    const now = await after.createdPlain();
    let oldAt = 0;
    let nowAt = 0;
    for (const { ofTransfers, first, count } of before.batches) {
      for (let event = first; event < first + count; event += 1) {
        const status = after.statuses[event]!;
        const wasCreated = before.statuses[event] === statusCreated;
        if (!wasCreated || !ofTransfers) {
          assert(wasCreated === (status === statusCreated), "accounts and rejections stay");
          continue;
        }
        const pendingAt = oldAt + transferRecord.word.pendingId;
        if (status !== statusCreated && !u128IsZero(old, pendingAt))
          this.unsettled.add(idKey(old, pendingAt));
        if (removals[event] !== Removal.none) {
          assert(status === TransferStatus.debitAccountNotFound, "a removal uses up the id");
          const change = removals[event] === Removal.named ? "removed" : "removed_with_chain";
          this.list.add(changeOf(change, old, oldAt));
        } else if (status !== statusCreated) {
          this.list.add({
            ...changeOf("now_fails", old, oldAt),
            status: transferStatusNames.get(status)!,
          });
        } else {
          this.compareTransfer(old, oldAt, now, nowAt);
          nowAt += recordWords;
        }
        oldAt += recordWords;
      }
    }
    assert(oldAt === old.length, "every transfer of the old ledger was compared");
    assert(nowAt === now.length, "every transfer of the new books was compared");
  }

  private compareTransfer(old: Uint32Array, oldAt: number, now: Uint32Array, nowAt: number): void {
    assert(u128Equal(old, oldAt, now, nowAt), "transfers keep their order");
    const order = u64CompareAt(old, oldAt + timestampWord, now, nowAt + timestampWord);
    assert(order === 0, "transfers keep their timestamps");
    if (u128Equal(old, oldAt + amountWord, now, nowAt + amountWord)) return;
    this.list.add({
      ...changeOf("amount_differs", old, oldAt),
      new_amount: readU128(now, nowAt + amountWord),
    });
  }

  /** After a pulse or an expiry step. @param isAdded - Only the new log has it. */
  async compareExpiries(time: bigint, isAdded: boolean): Promise<void> {
    const { before, after } = this.ledgers;
    if (!isAdded) await this.match("no_longer_expires", await before.expired());
    await this.match("now_expires", await after.expired());
    const isBehind = before.wantsPulse(time) || after.wantsPulse(time);
    if (!isBehind || this.unmatched.size > unmatchedMax) this.listUnmatched();
  }

  private async match(
    change: "now_expires" | "no_longer_expires",
    holds: Uint32Array,
  ): Promise<void> {
    for (let at = 0; at < holds.length; at += recordWords) {
      const key = idKey(holds, at);
      if (change === "now_expires") this.unsettled.delete(key);
      if (!this.unmatched.delete(key)) this.unmatched.set(key, changeOf(change, holds, at));
    }
    for (const row of await this.books.expired(change)) {
      // The text is longer than any `idKey`.
      const key = entryText(row);
      if (!this.unmatched.delete(key)) this.unmatched.set(key, row);
    }
  }

  private listUnmatched(): void {
    for (const change of this.unmatched.values()) this.list.add(change);
    this.unmatched.clear();
  }

  /** After the last op. Returns the number of accounts whose balances differ. */
  async finish(): Promise<number> {
    this.listUnmatched();
    for (const ids of pagesOf(this.unsettled, eventsMax)) {
      const holds = await this.ledgers.after.lookUp(ids);
      for (let at = 0; at < holds.length; at += recordWords)
        this.list.add(changeOf("held_again", holds, at));
    }
    let changed = await this.books.finish();
    const others = this.ledgers.after.plainAccounts();
    for await (const old of this.ledgers.before.plainAccounts()) {
      const now = (await others.next()).value;
      assert(
        now !== undefined && u128Equal(old, 0, now, 0),
        "both ledgers have the same plain accounts",
      );
      let differs = 0;
      for (let word = accountBalancesWord; word < accountBalancesWord + balanceWords; word += 1)
        differs |= old[word]! ^ now[word]!;
      if (differs !== 0) changed += 1;
      if (old[codeFlagsWord] === now[codeFlagsWord]) continue;
      const change = (now[codeFlagsWord]! & accountClosedBit) === 0 ? "now_open" : "now_closed";
      this.list.add({ change, account_id: readU128(now, 0) });
    }
    assert((await others.next()).done === true, "the new ledger has no further plain account");
    return changed;
  }

  /** After an op of a rewrite that does not keep rejections: lists those that the removed transfers had caused. */
  async compareRejections(logged: Memory): Promise<void> {
    const { before, after } = this.ledgers;
    const { words } = logged;
    await this.books.compareRefusals(logged);
    const created = await after.createdPlain();
    let createdAt = -recordWords;
    for (const { ofTransfers, at, first, count } of before.batches) {
      for (let index = 0; index < count; index += 1) {
        if (after.statuses[first + index] !== statusCreated) continue;
        if (ofTransfers) createdAt += recordWords;
        const status = before.statuses[first + index]!;
        if (!isRejection(ofTransfers, status)) continue;
        const change = "stays_rejected";
        this.list.add(
          ofTransfers
            ? { ...changeOf(change, created, createdAt), status: transferStatusNames.get(status)! }
            : {
                change,
                account_id: readU128(words, at + index * recordWords),
                status: statusName(AccountStatus, status)!,
              },
        );
      }
    }
  }
}
