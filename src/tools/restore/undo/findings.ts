/**
 * What one rewrite of the log has found out for the next. An op cannot be taken back once it has shown that an entry
 * fails, so the rewrite is repeated until it finds nothing new:
 *
 *   an entry fails              the next rewrite puts an empty one in its place, which keeps its key used
 *   a request runs out of room  the next rewrite divides its op into several (divide-op.ts)
 *   an entry gets other amounts both of these (entry-judge.ts)
 *   an entry needs an account   the next rewrite opens it where an emptied entry had (lost-accounts.ts)
 *
 * Invariant: no entry is dropped because an earlier one lacked room or an account, or got other amounts. After that,
 * the rewrite drops nothing.
 */

/** Opening its accounts rarely takes an entry more than four times its own room. */
const divisor = 4;

export class Findings {
  /** By the time of an entry: the status with which it fails. */
  readonly dropped = new Map<bigint, string>();
  /** By op of the backup: the most items that one of its parts may have. */
  readonly itemsMax = new Map<number, number>();
  /** The `accountId`s that must be opened when they were in the old ledger. */
  readonly needed = new Set<string>();
  /** Whether the current rewrite has found something, and must be repeated. */
  areNew = false;
  private readonly crowded = new Set<number>();
  private lacksAccounts = false;

  /** Whether the current rewrite has found an op that it must divide. */
  get areCrowded(): boolean {
    return this.crowded.size > 0;
  }

  /** Whether the current rewrite has so far booked only what the final one will. */
  get areSound(): boolean {
    return !this.areCrowded && !this.lacksAccounts;
  }

  beginRewrite(): void {
    this.areNew = false;
    this.crowded.clear();
    this.lacksAccounts = false;
  }

  /**
   * An item has lost its effect. Returns true if the next rewrite tries it again, and false if that is final.
   * @param items - Of the whole op.
   * @param suspectsOp - The cause may be what else the op holds.
   */
  retries(op: number, items: number, suspectsOp: boolean): boolean {
    // With one item in each op, there is no more room to give.
    if (!this.areCrowded && (!suspectsOp || this.itemsMax.get(op) === 1)) return this.lacksAccounts;
    this.divide(op, items);
    return true;
  }

  divide(op: number, items: number): void {
    if (this.crowded.has(op)) return;
    this.itemsMax.set(op, Math.ceil((this.itemsMax.get(op) ?? items) / divisor));
    this.crowded.add(op);
    this.areNew = true;
  }

  /** An entry may have another result only because one of these accounts was not open. */
  need(accounts: readonly string[]): void {
    const { size } = this.needed;
    for (const account of accounts) this.needed.add(account);
    // A known account may have been lost with an entry that only this rewrite has dropped.
    this.areNew ||= this.needed.size > size;
    this.lacksAccounts ||= this.areNew;
  }

  drop(time: bigint, status: string): void {
    this.dropped.set(time, status);
    this.areNew = true;
  }
}
