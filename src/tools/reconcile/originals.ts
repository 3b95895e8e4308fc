/**
 * What the reversals of a reconciliation take back. A bank's row for a returned payment names that payment, whereas the
 * books may say it only with `reverses`. So the original's references can confirm a match, or contradict it.
 *
 * Invariants:
 * - A row contradicts a reversal if it names another payment of the books, however old. It also does if it has another
 *   number of the original's series (mentions.ts), because the payment that it names may never have been booked.
 * - Any other reference contradicts nothing, because banks give a return a number of its own. If that number is of the
 *   original's series, the reversal must have it too.
 * - A reversal does not become right by copying the row's reference. If several payments have that reference, it may be
 *   a loan's or a later payout's. The row then contradicts the reversal if one of them has exactly the amount.
 * - Of the other payments, only a tally for each reference of the statement is kept.
 */
import {
  type BookItem,
  type Group,
  type Item,
  isWithin,
  none,
  type Span,
  type StatementItem,
} from "./items.ts";
import { specific } from "./match-references.ts";
import { hasConflict, shortKey } from "./mentions.ts";

/** The payments in one direction that have one reference. Reversed ones count, because that may have happened later. */
interface Payments {
  count: number;
  largest: bigint;
  firstDay: number;
}

const isReceived = ({ units }: Item): boolean => units > 0n;
const sizeOf = ({ units }: Item): bigint => (units < 0n ? -units : units);
const paymentKey = (units: bigint, reference: string): string => `${units} ${reference}`;

export class Originals {
  private readonly byKey = new Map<string, BookItem>();
  private readonly received = new Map<string, Payments>();
  private readonly paid = new Map<string, Payments>();
  private readonly ofRows: ReadonlySet<string>;
  /** The first day of a payment with a reversal's reference and a returned amount, or `Infinity` if there is none. */
  private readonly firstEqual = new Map<string, number>();

  /** @param tallied - The days whose entries are given to `tally`. */
  constructor(
    private readonly tallied: Span,
    { rows, entries }: Group = { rows: [], entries: [] },
  ) {
    this.ofRows = new Set(rows.flatMap(specific));
    const reversals = entries.filter(({ reverses }) => reverses !== undefined);
    const copied = new Set(reversals.flatMap(specific));
    for (const item of [...rows, ...reversals]) {
      for (const key of specific(item))
        if (copied.has(key)) this.firstEqual.set(paymentKey(-item.units, key), Infinity);
    }
  }

  /** Keeps the candidates that one of the entries reverses. @returns The keys of the originals still unknown. */
  find(entries: readonly BookItem[], candidates = entries): Set<string> {
    const wanted = new Set(
      entries.flatMap(({ reverses }) =>
        reverses === undefined || this.byKey.has(reverses) ? [] : reverses,
      ),
    );
    for (const each of candidates) if (wanted.delete(each.key)) this.byKey.set(each.key, each);
    return wanted;
  }

  tally(entry: BookItem): void {
    const tallies = isReceived(entry) ? this.received : this.paid;
    for (const key of new Set(specific(entry)).intersection(this.ofRows)) {
      const payments = tallies.get(key) ?? { count: 0, largest: 0n, firstDay: entry.day };
      payments.count += 1;
      if (sizeOf(entry) > payments.largest) payments.largest = sizeOf(entry);
      payments.firstDay = Math.min(payments.firstDay, entry.day);
      tallies.set(key, payments);
      const equal = paymentKey(entry.units, key);
      if (entry.day < (this.firstEqual.get(equal) ?? -Infinity))
        this.firstEqual.set(equal, entry.day);
    }
  }

  /** The references that an entry has through its original. */
  inheritedBy(entry: BookItem): readonly string[] {
    const original = this.originalOf(entry);
    return original === undefined ? none : specific(original);
  }

  /** Whether a row of the group says that another payment was taken back than the books do. */
  contradict({ rows, entries }: Group): boolean {
    const reversals = entries.filter((entry) => this.originalOf(entry) !== undefined);
    if (reversals.length === 0) return false;
    // The reference of a payout names the orders in it, and not what its refunds take back.
    const ofOthers = [false, true].map(
      (side) => new Set(entries.filter((entry) => isReceived(entry) !== side).flatMap(specific)),
    );
    return reversals.some((reversal) =>
      rows.some(
        (row) =>
          isReceived(row) === isReceived(reversal) &&
          this.namesAnother(row, reversal, ofOthers[Number(isReceived(row))]!),
      ),
    );
  }

  private namesAnother(row: StatementItem, reversal: BookItem, ignored: Set<string>): boolean {
    const original = this.originalOf(reversal)!;
    const mentions = row.mentions.filter((each) => !ignored.has(shortKey(each)));
    const both = {
      ...original,
      references: [...original.references, ...reversal.references],
      mentions: [...original.mentions, ...reversal.mentions],
    };
    if (hasConflict({ rows: [{ ...row, mentions }], entries: [both] })) return true;
    const tallies = isReceived(reversal) ? this.paid : this.received;
    const [keys, ofOriginal] = [specific(row), specific(original)];
    // The fewer payments have a reference, the more it says: the number of a debit outranks that of its batch.
    const itself = isWithin(original, this.tallied) ? 1 : 0;
    const rivals = Math.min(
      ...keys
        .filter((key) => ofOriginal.includes(key))
        .map((key) => (tallies.get(key)?.count ?? 0) - itself),
    );
    return keys.some((key) => {
      const payments = tallies.get(key);
      if (payments === undefined || ofOriginal.includes(key) || ignored.has(key)) return false;
      const { count, largest, firstDay } = payments;
      if (largest < sizeOf(reversal) || firstDay > row.day) return false;
      if (count === 1 || !specific(reversal).includes(key)) return count <= rivals;
      // The row's amount is not the reversal's if it includes a charge, or several reversals.
      return rivals > 0 && [row, reversal].some((item) => this.hasEqual(item, key, row.day));
    });
  }

  /** Whether a payment with the reference, on or before the day, has exactly the amount that the item takes back. */
  private hasEqual({ units }: Item, reference: string, day: number): boolean {
    return (this.firstEqual.get(paymentKey(-units, reference)) ?? Infinity) <= day;
  }

  private originalOf({ reverses }: BookItem): BookItem | undefined {
    return reverses === undefined ? undefined : this.byKey.get(reverses);
  }
}
