/**
 * This is the third log of level 9 for lockstep-level-9.test.ts. It has the cases that the other two do not reach, and
 * checks the status of each, and the bound of most refusals. Amounts are in cents.
 *
 * Never change what this file generates: the pinned digest depends on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import {
  amounts,
  BookOperation,
  decodePage,
  type Entry,
  type Item,
  Kind,
  Reader,
  rowsMax,
  type Status,
} from "../reference/books/wire.ts";
import {
  chartItem,
  jpy,
  laterChart,
  line,
  post,
  queryItem,
  repeat,
  type Steps,
} from "./lockstep-books.ts";
import { act, ask } from "./lockstep-level-5.ts";
import { fan, guarded, listed } from "./lockstep-level-6.ts";
import { entry, onDebit, sumIs } from "./lockstep-level-8-limits.ts";
import {
  Level9Requests,
  memos,
  order,
  overdrawnBelow,
  refund,
  ship,
  sold,
  spend,
  takeAll,
  undo,
} from "./lockstep-level-9.ts";

const [takesLeft, leftMark] = [2, 7];
/** A refusal has this bound if its line names a lost item. */
const lost = -1n;

const increase = (key: string, link: string, amount: bigint, memo: string): Item =>
  act(key, "increase", link, { lines: [sold(amount)], ...memos(memo) });
/** The new hold has no lines of its own. */
const renew = (key: string, link: string): Item => post(key, { settles: true, link, hold: true });
/** Each line takes all that its name has. */
const takeEach = (key: string, names: string[], fields: Partial<Entry> = {}): Item =>
  post(key, {
    lines: names.map((name) => line("bank", `costs:${name}`, 0n)),
    asks: names.map(() => ask({ upTo: "credit", of: "all" })),
    ...fields,
  });
const leaves = (name: string, amount: bigint) => ({
  expectations: [sumIs(`costs:${name}`, amount)],
});

export class Level9RareRequests extends Level9Requests {
  *rare(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(8);
    yield* this.change(["ok", chartItem(0, { ...laterChart, shared: { "costs:pool": onDebit } })]);
    yield* this.entries(["ok", order("old")], ["ok", refund("old-1", "old", 50n, "pen")]);
    yield* this.raise(9);
    yield* this.begunSums();
    yield* this.sumsWithOwnAccounts();
    yield* this.increasedItems();
    yield* this.inheritedItems();
    yield* this.oddRefunds();
    yield* this.earlierMoments();
    yield* this.sharedBranch();
    yield* this.branchesOfLines();
    yield* this.awaitRestart();
    yield* this.refuses("above_maximum", 100n, "costs:own", spend("bad", "own", 1n));
    yield* this.mostReplayedLines();
    yield* this.mostAccountsBelowLines();
    yield* this.pulses(8);
  }

  /** Checks the status of a refusal, its bound, and the name that it blames. */
  private *refuses(status: Status, bound: bigint, name: string, item: Item): Steps {
    const [result] = yield* this.send(BookOperation.post, [item], { rows: rowsMax });
    deepStrictEqual(result!.status, status);
    // The two days, the line and the amount come first.
    const reader = new Reader(result!.content.slice(7));
    const stated = BigInt.asIntN(128, reader.integer(4));
    reader.word();
    deepStrictEqual([stated, reader.text(200)], [bound, name]);
  }

  private exceedsHold(left: bigint, item: Item): Steps {
    return this.refuses("exceeds_hold", left, "bank", item);
  }

  // These cases are about limits that cover a branch.

  /** The name gets its limits before its branch has an account, so an entry begins the sum in each currency. */
  private *begunSums(): Steps {
    const inYen = (key: string, amount: bigint) =>
      entry(key, line("costs:new:a", "bank", amount, jpy));
    const back = entry("bad", line("bank", "costs:new:a", 1n));
    yield* this.set("ok", "costs:new", { min: "0", max: "1" });
    yield* this.refuses("above_maximum", 100n, "costs:new", spend("bad", "new:a", 101n));
    yield* this.refuses("below_minimum", 0n, "costs:new", back);
    yield* this.entries(["ok", spend("new-a", "new:a", 60n)]);
    yield* this.refuses("above_maximum", 100n, "costs:new", spend("bad", "new:b", 41n));
    yield* this.refuses("above_maximum", 1n, "costs:new", inYen("bad", 2n));
    yield* this.entries(
      ["ok", spend("new-b", "new:b", 40n)],
      ["ok", inYen("new-yen", 1n)],
      ["above_maximum", inYen("bad", 1n)],
    );
    // One entry begins two sums, and the narrower one is judged first.
    yield* this.set("ok", "costs:outer", { max: "1" });
    yield* this.set("ok", "costs:outer:inner", { max: "0.50" });
    const inner = (key: string, amount: bigint) => spend(key, "outer:inner:a", amount);
    yield* this.refuses("above_maximum", 50n, "costs:outer:inner", inner("bad", 101n));
    yield* this.entries(["ok", inner("inner", 50n)]);
    yield* this.refuses("above_maximum", 100n, "costs:outer", spend("bad", "outer:b", 51n));
    // The chart allows nothing below this name.
    const fill = (key: string, amount: bigint) => entry(key, line("tills:a:cash", "bank", amount));
    yield* this.set("ok", "tills:a:cash", { max: "1" });
    yield* this.entries(["above_maximum", fill("bad", 101n)], ["ok", fill("till", 100n)]);
  }

  /** The name's own account is older than the sum, or opens in the same list or entry. */
  private *sumsWithOwnAccounts(): Steps {
    const both = (key: string, amount: bigint) =>
      entry(key, line("costs:both", "bank", 70n), line("costs:both:a", "bank", amount));
    yield* this.entries(["ok", spend("own", "own", 70n)]);
    for (const name of ["own", "list", "both"])
      yield* this.set("ok", `costs:${name}`, { max: "1" });
    yield* this.entries(
      ["above_maximum", spend("bad", "own:a", 31n)],
      ["ok", spend("own-a", "own:a", 20n)],
      ["above_maximum", spend("bad", "own", 11n)],
      ["ok", spend("own-full", "own", 10n)],
      ["ok", guarded("own-sum", sumIs("costs:own", 100n))],
      ...listed(
        ["other_refused", spend("list-1", "list", 70n)],
        ["above_maximum", spend("list-2", "list:a", 31n)],
      ),
      ...listed(
        ["other_refused", spend("list-1", "list", 70n)],
        ["other_refused", spend("list-2", "list:a", 20n)],
        ["above_maximum", spend("list-3", "list", 11n)],
      ),
      ...listed(["ok", spend("list-1", "list", 70n)], ["ok", spend("list-2", "list:a", 30n)]),
      ["above_maximum", spend("bad", "list", 1n)],
      ["above_maximum", both("bad", 31n)],
      ["ok", both("both", 30n)],
      // The entry only names the full branch in a guard.
      ["ok", spend("beside", "new:a", 0n, leaves("both", 100n))],
      ["above_maximum", spend("bad", "both", 1n)],
    );
  }

  // These cases are about items. An order has a book for 60 and a pen for 40.

  private *increasedItems(): Steps {
    yield* this.entries(
      ["ok", order("more", { hold: true })],
      ["ok", increase("more-pen", "more", 10n, "pen")],
    );
    yield* this.exceedsHold(50n, ship("bad", "more", 51n, "pen"));
    yield* this.entries(["ok", ship("more-1", "more", 45n, "pen")]);
    yield* this.exceedsHold(5n, ship("bad", "more", 6n, "pen"));
    yield* this.exceedsHold(60n, ship("bad", "more", 61n, "book"));
    // An increase that names no item counts for each item, but only once for the pair.
    yield* this.entries(["ok", increase("more-any", "more", 7n, "")]);
    yield* this.exceedsHold(12n, ship("bad", "more", 13n, "pen"));
    yield* this.entries(["ok", ship("more-2", "more", 67n, "book")]);
    yield* this.exceedsHold(5n, ship("bad", "more", 6n, "pen"));
    yield* this.entries(["ok", ship("more-3", "more", 5n, "pen")]);
  }

  private *inheritedItems(): Steps {
    yield* this.entries(
      ["ok", order("parted", { hold: true })],
      ["ok", ship("parted-1", "parted", 10n, "pen")],
      ["ok", renew("renewed", "parted")],
    );
    yield* this.exceedsHold(lost, ship("bad", "renewed", 1n, "pen"));
    yield* this.entries(["ok", ship("renewed-1", "renewed", 70n, "ink")]);
    // Items pass through 100 holds. After that, every memo names a lost item.
    yield* this.entries(["ok", order("hold-0", { hold: true })]);
    for (let at = 1; at <= 100; at += 1)
      yield* this.entries(["ok", renew(`hold-${at}`, `hold-${at - 1}`)]);
    yield* this.exceedsHold(40n, ship("bad", "hold-100", 41n, "pen"));
    yield* this.entries(["ok", renew("hold-101", "hold-100")]);
    yield* this.exceedsHold(lost, ship("bad", "hold-101", 1n, "ink"));
    // A hold whose lines have one memo has no items to lose.
    yield* this.entries(
      ["ok", ship("hold-part", "hold-101", 1n, "")],
      ["ok", order("pens", { hold: true, ...memos("pen", "pen") })],
      ["ok", ship("pens-1", "pens", 10n, "pen")],
      ["ok", act("pens-end", "capture", "pens")],
      ["ok", refund("pens-back", "pens-end", 90n, "pen")],
    );
  }

  /** Level 8 has refunded 50 for the pen of the old order. */
  private *oddRefunds(): Steps {
    const otherPair = undo("bad", "old", { lines: [line("income:fees", "bank", 1n)] });
    yield* this.refuses("exceeds_original", 0n, "income:sales", refund("bad", "old", 1n, "pen"));
    yield* this.refuses("exceeds_original", 0n, "income:fees", otherPair);
    yield* this.refuses("exceeds_original", 50n, "income:sales", refund("bad", "old", 51n, "book"));
    yield* this.entries(["ok", refund("old-2", "old", 50n, "book")]);
  }

  /** A read finds the remainder that was the newest at its moment. */
  private *earlierMoments(): Steps {
    const steps = [
      [order("past"), 60n, 40n],
      [refund("past-1", "past", 10n, "pen"), 60n, 30n],
      [refund("past-2", "past", 20n, "book"), 40n, 30n],
      [undo("past-bounce", "past-1"), 40n, 40n],
      [refund("past-3", "past", 5n, "pen"), 40n, 35n],
      [undo("past-bounce-2", "past-2"), 60n, 35n],
    ] as const;
    const moments: bigint[] = [];
    for (const [item] of steps) {
      yield* this.entries(["ok", item]);
      moments.push((yield* this.readPast(0n, 0)).next.knownAt);
    }
    for (const [at, [, book, pen]] of steps.entries()) {
      yield* this.readPast(moments[at]!, 0);
      const { items } = yield* this.readPast(moments[at]!, takesLeft);
      const showsLeft = `,${items},`.includes(`,${[leftMark, ...amounts(book, pen)]},`);
      // An entry without a reversal has no remainder to show.
      deepStrictEqual([at, showsLeft], [at, at > 0]);
    }
  }

  private *readPast(knownAt: bigint, flags: number) {
    const query = queryItem(Kind.readEntry, { name: "past", knownAt, flags });
    const [result] = yield* this.send(BookOperation.read, [query]);
    deepStrictEqual(result!.status, "ok");
    return decodePage(result!.content)!;
  }

  /** A part that names an item may follow parts with 10,000 lines in all. */
  private *mostReplayedLines(): Steps {
    const lines = repeat(1000, () => sold(1n));
    const copy = { lines: [sold(1n)], ...memos("pen"), copied: true, nets: true };
    yield* this.entries(["ok", order("long", { hold: true, lines: [sold(20_000n), sold(40n)] })]);
    for (let at = 0; at < 10; at += 1)
      yield* this.entries(["ok", act(`long-${at}`, "release-part", "long", { lines })]);
    yield* this.entries(["ok", ship("long-last", "long", 1n, "pen")]);
    yield* this.entries(["too_many_parts", ship("bad", "long", 1n, "pen")]);
    // The limit refuses neither a copy, nor a part without memos, nor the end of the hold.
    yield* this.entries(
      ["ok", act("long-copy", "capture-part", "long", copy)],
      ["ok", act("long-bare", "capture-part", "long", { lines: [sold(1n)] })],
      ["ok", act("long-end", "capture", "long")],
    );
  }

  // These cases are about lines with `upTo`. A guard checks what each leaves in its branch.

  /** The line reads the shared sum, so its branch may have more than 48 accounts. */
  private *sharedBranch(): Steps {
    yield* this.entries(
      ["ok", takeAll("pool-empty", "pool", leaves("pool", 0n))],
      ["ok", overdrawnBelow("pool")],
      ["ok", post("pool-fan", { lines: fan("costs:pool:many", 50) })],
      ["ok", entry("pool-less", line("bank", "costs:pool:b", 40n))],
      ["ok", takeAll("pool-all", "pool", leaves("pool", 0n))],
      ...listed(
        ["ok", spend("pool-more", "pool:c", 5n)],
        ["ok", takeAll("pool-again", "pool", leaves("pool", 0n))],
      ),
    );
    // The shared sum is judged before the name's sum.
    yield* this.set("ok", "costs:pool", { max: "0.10", shared: { max: "0.20" } });
    yield* this.refuses("above_maximum", 20n, "costs:pool", spend("bad", "pool:c", 21n));
    yield* this.refuses("above_maximum", 10n, "costs:pool", spend("bad", "pool:c", 11n));
  }

  private *branchesOfLines(): Steps {
    const all = ask({ upTo: "credit", of: "all" });
    // The line before opens an account below the name.
    const opening = post("opens-all", {
      lines: [line("bank", "costs:opens:a", 30n), line("bank", "costs:opens", 0n)],
      asks: [ask({}), all],
      ...leaves("opens", 0n),
    });
    // A move within the branch takes all 100 of the account.
    const within = post("within-all", {
      lines: [line("costs:within:b", "costs:within", 0n)],
      asks: [all],
      ...leaves("within:b", 100n),
    });
    yield* this.entries(
      ["ok", spend("opens", "opens", 100n)],
      ["ok", opening],
      ["ok", overdrawnBelow("within")],
      ["ok", within],
      ["ok", overdrawnBelow("twice")],
      ["ok", takeEach("twice-all", ["twice", "twice"], leaves("twice", 0n))],
      ...listed(
        ["ok", overdrawnBelow("planned")],
        ["ok", takeAll("planned-all", "planned", leaves("planned", 0n))],
      ),
      ...listed(
        ["other_refused", post("crowd", { lines: fan("costs:crowd", 50) })],
        ["accounts_below", takeAll("crowd-all", "crowd")],
      ),
    );
  }

  /** The lines of one entry may have 4,000 accounts below their own. */
  private *mostAccountsBelowLines(): Steps {
    const names = repeat(100, (at) => `wide${at}`);
    for (let at = 0; at < 100; at += 20) {
      const lines = names.slice(at, at + 20).flatMap((name) => fan(`costs:${name}`, 40));
      yield* this.entries(["ok", post(`wide-${at}`, { lines })]);
    }
    yield* this.entries(["ok", takeEach("wide-all", names)]);
    yield* this.entries(["ok", spend("wide-last", "wide0:last", 1n)]);
    yield* this.entries(["too_large", takeEach("bad", names)]);
  }
}
