/**
 * Finds the voucher that an entry of another date may be an earlier version of. The index is built at the first
 * question, and holds numbers instead of texts, because a million vouchers may be in it.
 */
import { createHash } from "node:crypto";
import { unitsOf } from "../../formats/sheets/sheets.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { postingsOf, type Voucher } from "./voucher.ts";

export class Lookalikes {
  /** Null for an id that only booked vouchers have. */
  private index: Map<number, Voucher | null> | undefined;
  /** The ids that several vouchers have. */
  private readonly shared = new Set<number>();
  private readonly taken = new Set<Voucher>();

  /**
   * @param isRepeat - The file repeats an earlier import, so its new vouchers are likely corrections. Then the amounts
   *   or the memo may differ too.
   */
  constructor(
    private readonly vouchers: readonly Voucher[],
    private readonly isFresh: (voucher: Voucher) => boolean,
    private readonly isRepeat: boolean,
  ) {}

  /** Gives each fresh voucher only once. It `recurs` if the entry resembles another voucher of the file too. */
  take({ memo = "", lines }: Entry): { voucher: Voucher; recurs: boolean } | undefined {
    this.index ??= this.build();
    const moves = lines.flatMap(({ debit, credit, amount }): [string, bigint][] => [
      [debit, unitsOf(amount)],
      [credit, -unitsOf(amount)],
    ]);
    for (const [at, id] of this.idsOf(memo, moves).entries()) {
      const [voucher, recurs] = [this.index.get(id), this.shared.has(id)];
      // A memo that recurs says nothing about an entry with other amounts.
      if (!voucher || this.taken.has(voucher) || (recurs && at > 0)) continue;
      this.taken.add(voucher);
      return { voucher, recurs };
    }
    return undefined;
  }

  private build(): Map<number, Voucher | null> {
    const index = new Map<number, Voucher | null>();
    for (const voucher of this.vouchers) {
      const moves = postingsOf(voucher).map(({ account, units }): [string, bigint] => [
        account.name,
        units,
      ]);
      for (const id of this.idsOf(voucher.memo, moves)) {
        if (index.has(id)) this.shared.add(id);
        if (!index.get(id)) index.set(id, this.isFresh(voucher) ? voucher : null);
      }
    }
    return index;
  }

  /** The first includes the amounts. */
  private idsOf(memo: string, moves: readonly [string, bigint][]): number[] {
    const sums = new Map<string, bigint>();
    for (const [name, units] of moves) sums.set(name, (sums.get(name) ?? 0n) + units);
    const money = [...sums].map(String).sort().join("\n");
    // An entry's memo may go on with its voucher's comment.
    const [start] = memo.split("; ");
    const texts = this.isRepeat ? [money] : [`${money}\n${start}`];
    if (this.isRepeat && start !== "")
      texts.push(`${[...sums.keys()].sort().join("\n")}\t${start}`);
    return texts.map((text) => createHash("sha256").update(text).digest().readUIntLE(0, 6));
  }
}
