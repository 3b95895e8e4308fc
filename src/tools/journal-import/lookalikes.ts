/**
 * Finds the voucher that an entry of another date may be an earlier version of. The index is built at the first
 * question, and holds numbers instead of texts, because a million vouchers may be in it.
 */
import { createHash } from "node:crypto";
import { unitsOf } from "../../formats/sheets/sheets.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { daysBetween, factsOf } from "./likeness.ts";
import { append, type EntryMaker, isNumber, labelOf, postingsOf, type Voucher } from "./voucher.ts";

/** Numbers begin again each year, so further apart than this, the same number proves little. */
const nearDays = 92;
/** Of equal candidates, so many are tried. It keeps the work linear. */
export const triesMax = 50;

export class Lookalikes {
  /** For the vouchers without a number. Null for an id that only booked vouchers have. */
  private index: Map<number, Voucher | null> | undefined;
  /** The ids that several vouchers have. */
  private readonly shared = new Set<number>();
  private readonly numbered = new Map<string, Voucher[]>();

  /**
   * @param open - The new vouchers. Each is removed when it is taken.
   * @param isRepeat - The file repeats an earlier import, so its new vouchers are likely corrections. Then the amounts
   *   or the memo may differ too.
   */
  constructor(
    private readonly vouchers: readonly Voucher[],
    private readonly open: Set<Voucher>,
    private readonly maker: EntryMaker,
    private readonly isRepeat: boolean,
  ) {}

  take(entry: Entry): Voucher | undefined {
    this.index ??= this.build();
    const voucher = this.byNumber(entry) ?? this.byMoney(entry, this.index);
    if (voucher !== undefined) this.open.delete(voucher);
    return voucher;
  }

  private byNumber(entry: Entry): Voucher | undefined {
    const candidates = this.numbered.get(labelOf(entry.tags!));
    if (candidates === undefined) return undefined;
    const old = factsOf(entry);
    return candidates.slice(0, triesMax).find((voucher) => {
      if (!this.open.has(voucher)) return false;
      const written = factsOf(this.maker.entryOf(voucher));
      const [hasAccounts, hasMemo] = [old.accounts === written.accounts, old.memo === written.memo];
      // An invoice and its payment may share a number and an amount.
      if (daysBetween(old.date, written.date) <= nearDays) return hasAccounts || hasMemo;
      return hasAccounts && hasMemo && old.amounts === written.amounts;
    });
  }

  private byMoney(
    { memo = "", lines }: Entry,
    index: Map<number, Voucher | null>,
  ): Voucher | undefined {
    if (index.size === 0) return undefined;
    const moves = lines.flatMap(({ debit, credit, amount }): [string, bigint][] => [
      [debit, unitsOf(amount)],
      [credit, -unitsOf(amount)],
    ]);
    for (const [at, id] of this.idsOf(memo, moves).entries()) {
      const voucher = index.get(id);
      // A memo that recurs says nothing about an entry with other amounts.
      if (voucher && this.open.has(voucher) && (at === 0 || !this.shared.has(id))) return voucher;
    }
    return undefined;
  }

  private build(): Map<number, Voucher | null> {
    const index = new Map<number, Voucher | null>();
    for (const voucher of this.vouchers) {
      const { journal, number } = voucher.details;
      const isOpen = this.open.has(voucher);
      if (isNumber(number)) {
        if (isOpen) append(this.numbered, labelOf({ journal, voucher: number }), voucher);
        continue;
      }
      const moves = postingsOf(voucher).map(({ account, units }): [string, bigint] => [
        account.name,
        units,
      ]);
      for (const id of this.idsOf(voucher.memo, moves)) {
        if (index.has(id)) this.shared.add(id);
        if (!index.get(id)) index.set(id, isOpen ? voucher : null);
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
