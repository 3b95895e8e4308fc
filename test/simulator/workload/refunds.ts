/** Orders with items, their refunds, bounces to any depth, and parts of holds with items. Amounts are small, so limits are met. */
import type { Prng } from "../../../src/core/prng.ts";
import type { Book, Booked } from "../../reference/books/book.ts";
import { type Named, namedLines, turned } from "../../reference/books/refunds.ts";
import {
  type AccountKey,
  accountsOf,
  type Entry,
  lineMemosKind,
  text,
} from "../../reference/books/wire.ts";

const memos = ["Chair", "Table", ""];
export const sales: AccountKey = "0 income:refunds";

export class RefundMaker {
  constructor(
    private readonly random: Prng,
    private readonly book: Book,
    private readonly entry: Entry,
  ) {}

  /** @param moved - Accounts of the earlier entries of its list, if it is for one. */
  make(moved?: readonly AccountKey[]): Entry {
    const { random, entry, book } = this;
    const family = book.history.slice(-400).filter(({ accounts }) => accounts.includes(sales));
    const reach = this.pick([1, 3, 8, 40]);
    const target = random.chance(0.15) ? undefined : this.pick(family.slice(-reach));
    const old = book.ledger.level >= 9 && random.chance(0.1) ? this.oldBounce() : undefined;
    const next = old ?? target;
    // A list bounces the newest refund, and then refunds the same order again.
    const refund = moved && family.findLast((one) => one.entry.reverses);
    const inList = moved?.includes(sales) ? refund?.target : refund;
    const ofItem = !moved && random.chance(0.25) ? this.itemRefund(family) : undefined;
    const again = ofItem?.followers.length || random.chance(0.5) ? ofItem : undefined;
    const link = inList ?? again?.target ?? ofItem ?? (next && this.near(next));
    const lines = link === undefined ? this.order() : this.follow(link, again);
    entry.date = 0;
    entry.lines = lines.map(({ debit, credit, amount }) => ({ debit, credit, amount }));
    entry.hasLines = lines.length > 0;
    entry.accounts = [...new Set(accountsOf(lines))];
    if (lines.some(({ memo }) => memo !== ""))
      entry.free = [{ kind: lineMemosKind, content: lines.flatMap(({ memo }) => text(memo)) }];
    return entry;
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length || 1)]!;
  }

  /** One from before level 9, or the original to which it has given nothing back. */
  private oldBounce(): Booked | undefined {
    const isOld = ({ target, remainders }: Booked) => target?.entry.reverses && !remainders;
    const bounce = this.pick(this.book.history.filter(isOld));
    return this.random.chance(0.5) ? bounce : bounce?.target?.target;
  }

  /** A recent refund that has named an item. It is then bounced or repeated, which passes only after a bounce. */
  private itemRefund(family: readonly Booked[]): Booked | undefined {
    const refunds = family
      .filter(({ entry, target }) => entry.reverses && target!.lines.length > 1)
      .filter((refund) => !refund.target!.entry.reverses && namedLines(refund)[0]?.memo)
      .slice(-3);
    return this.pick(refunds);
  }

  /** The entry itself, or one that it follows. */
  private near(booked: Booked): Booked {
    const goesUp = booked.target !== undefined && this.random.chance(0.4);
    return goesUp ? this.near(booked.target!) : booked;
  }

  private order(): Named[] {
    const { random, entry } = this;
    entry.hold = random.chance(0.2);
    return Array.from({ length: random.range(1, 4) }, () => ({
      debit: random.chance(0.85) ? "0 bank" : "0 capital",
      credit: sales,
      amount: BigInt(random.below(12)),
      memo: this.pick(memos),
    }));
  }

  /** @param again - An earlier refund, whose lines it repeats. */
  private follow(target: Booked, again?: Booked): Named[] {
    const { random, entry } = this;
    entry.link = target.entry.key;
    entry.settles = target.entry.hold;
    entry.reverses = !entry.settles;
    entry.nets = entry.reverses && entry.copied && random.chance(0.5);
    if (again !== undefined) return namedLines(again);
    if (entry.settles)
      entry.action = this.pick(["capture-part", "capture-part", "release-part", "increase"]);
    else if (random.chance(0.35)) return [];
    const own = namedLines(target);
    return Array.from({ length: random.range(1, 2) }, () => {
      const line = this.pick(own) ?? { debit: "0 bank", credit: sales, amount: 1n, memo: "" };
      return {
        ...(entry.reverses ? turned(line) : line),
        amount: this.pick([line.amount, line.amount, line.amount / 2n, 1n]),
        memo: random.chance(0.75) ? line.memo : this.pick([...memos, "Goodwill"]),
      };
    });
  }
}
