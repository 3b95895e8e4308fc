/** The assertions around an entry stop a ledger whose tables or scratch memory are corrupt, or whose code skips a stage. */
import { describe, expect, test } from "vitest";
import { InvariantError } from "../../src/core/assert.ts";
import { Total } from "../../src/ledger/books/amounts.ts";
import { bookAccountLayout } from "../../src/ledger/books/book-accounts.ts";
import { accountClosedBit } from "../../src/ledger/ledger-state.ts";
import { recordConstants } from "../../src/ledger/record-constants.ts";
import { loadAddon, type NativeAddon } from "../../src/native/addon.ts";
import { BookStatus } from "../../src/protocol/books/format.ts";
import { balanceWords, PendingStatus } from "../../src/protocol/records.ts";
import { EngineStore } from "../ledger/engine-store.ts";
import { StoreHarness } from "../ledger/harness.ts";
import {
  BookOperation,
  dayAt,
  decodeResults,
  type Entry,
  encodeBookRequest,
  type Item,
  type Line,
  rowsMax,
  second,
} from "../reference/books/wire.ts";
import { casesWith, needs } from "../support/systems.ts";
import { chartItem, entryItem, one } from "./items.ts";

const addon = loadAddon()!;
const { accountBalancesWord, codeFlagsWord } = recordConstants;
const inOtherCurrency: Line = { debit: "1 a", credit: "1 b", amount: 1n };
const release = { settles: true, link: "hold", hasLines: true };

/** Its accounts "0 a" and "0 b" have the rows 0 and 1. Transfer 0 is an open hold between them. No page leaves memory. */
class Ledger {
  readonly harness = new StoreHarness(
    new EngineStore(1, {}, undefined, { cacheBytes: 2 ** 26, opRowsMax: 8192 }),
  );
  readonly state = this.harness.machine["state"];
  readonly today = dayAt(this.harness.clock);
  private keys = 0;

  constructor(kernels: NativeAddon | null) {
    Object.assign(this.harness.machine["bookOptions"], { kernels });
    this.harness.raise();
    this.send(BookOperation.change, chartItem(2));
    this.post([one], { key: "hold", hold: true, seconds: 5 });
    this.post([one, inOtherCurrency], { key: "posted" });
  }

  get posts() {
    return this.harness.machine["books"]["posts"];
  }

  private send(operation: number, item: Item): void {
    const head = { rows: rowsMax, chartVersion: 1, today: this.today, book: "main", poster: "" };
    const reply = this.harness.submit(operation, encodeBookRequest({ ...head, items: [item] }));
    expect(decodeResults(reply)!.map(({ status }) => status)).toEqual(["ok"]);
  }

  post(lines: Line[], fields: Partial<Entry> = {}): void {
    this.keys += 1;
    this.send(BookOperation.post, entryItem(`key ${this.keys}`, lines, fields));
  }

  plainAccount(row: number): Uint32Array {
    return this.state.accountWords(row).subarray(this.state.accountAt(row));
  }

  /** Changes the draft's totals after the rules have accepted them. Its places are those of the lines, in order. */
  spoilDraft(...changes: [place: number, word: number, by: number][]): void {
    const draft = this.posts["draft"];
    const rules = this.posts["rules"];
    const check = rules.check.bind(rules);
    rules.check = (book) => {
      const status = check(book);
      for (const [place, word, by] of changes) draft.after[place * balanceWords + word]! += by;
      return status;
    };
  }
}

function expectBroken(invariant: string, run: () => void): void {
  let thrown: unknown;
  try {
    run();
  } catch (error) {
    thrown = error;
  }
  expect(thrown).toEqual(new InvariantError(invariant));
}

describe.each([["the twin", null] as const, ...casesWith("addon", ["the kernel", addon])])(
  "%s stops at",
  (_, kernels) => {
    const kernelHasObjected = ({ posts }: Ledger) => Boolean(posts["kernel"]?.memory.broken[0]);

    test("two accounts that share their totals", () => {
      const ledger = new Ledger(kernels);
      const { accounts } = ledger.posts["parts"];
      accounts.words(1)[accounts.at(1) + bookAccountLayout.word.plainRow] = 0;
      expectBroken("an account has the totals that the rules have judged", () =>
        ledger.post([one]),
      );
      expect(kernelHasObjected(ledger)).toBe(kernels !== null);
    });

    test("an account that plain transfers can change", () => {
      const ledger = new Ledger(kernels);
      ledger.plainAccount(1)[codeFlagsWord]! &= ~accountClosedBit;
      expectBroken("the accounts of books are closed", () => ledger.post([one]));
      expect(kernelHasObjected(ledger)).toBe(kernels !== null);
    });

    test.each([
      ["a release", (ledger: Ledger) => ledger.post([], release)],
      ["an expiry", (ledger: Ledger) => ledger.harness.sleep(6n * second)],
    ])("%s of more than an account holds", (_, end) => {
      const ledger = new Ledger(kernels);
      ledger.plainAccount(1)[accountBalancesWord + Total.creditsHeld] = 0;
      expectBroken("an account holds the lines of its open holds", () => end(ledger));
    });

    test("an open hold whose line was released already", () => {
      const ledger = new Ledger(kernels);
      ledger.state.setPendingStatus(0, PendingStatus.voided);
      expectBroken("an open hold's lines are pending", () => ledger.post([], release));
    });
  },
);

test("an expiry stops at a total that no rule would have accepted", () => {
  const ledger = new Ledger(null);
  ledger.plainAccount(0)[accountBalancesWord + Total.debits + 3] = 2 ** 29;
  expectBroken("totals stay below 2^125", () => ledger.harness.sleep(6n * second));
});

test.each([
  ["posts", Total.debits, Total.credits],
  ["holds", Total.debitsHeld, Total.creditsHeld],
])("a draft that %s unequal amounts changes no account", (verb, debits, credits) => {
  const spoilings: Parameters<Ledger["spoilDraft"]>[] = [
    [[0, debits, 1]],
    [[1, credits + 3, 1]],
    // Over both currencies together, these balance.
    [
      [0, debits, 1],
      [3, credits, 1],
    ],
  ];
  for (const changes of spoilings) {
    const ledger = new Ledger(null);
    const before = ledger.plainAccount(0).slice(0, 32);
    ledger.spoilDraft(...changes);
    expectBroken(`each currency ${verb} equal debits and credits`, () =>
      ledger.post([one, inOtherCurrency]),
    );
    expect(ledger.plainAccount(0).slice(0, 32)).toEqual(before);
  }
});

test("a balanced draft that differs from its lines is found afterwards", () => {
  const ledger = new Ledger(null);
  ledger.spoilDraft([0, Total.debits, 1], [1, Total.credits, 1]);
  expectBroken("an account has the totals that the rules have judged", () => ledger.post([one]));
});

test.each([null, ...casesWith("addon", addon)])(
  "an entry balances although only one side carries (%#)",
  (kernels) => {
    const ledger = new Ledger(kernels);
    ledger.post([{ debit: "0 a", credit: "0 c", amount: 2n ** 96n - 2n }]);
    ledger.post([one]);
    const debits = accountBalancesWord + Total.debits;
    expect([...ledger.plainAccount(0).subarray(debits, debits + 4)]).toEqual([0, 0, 0, 1]);
  },
);

describe("a draft stops if its code", () => {
  const writtenOnce = "a draft is written once, after it was accepted and prepared";

  test("skips the rules", () => {
    const ledger = new Ledger(null);
    ledger.posts["rules"].check = () => BookStatus.ok;
    expectBroken(writtenOnce, () => ledger.post([one]));
  });

  test("judges it before it is applied", () => {
    const ledger = new Ledger(null);
    Object.assign(ledger.posts["draft"], { apply() {}, unopened: 0 });
    expectBroken("the rules judge a draft that was applied", () => ledger.post([one]));
  });

  test("skips its link", () => {
    const ledger = new Ledger(null);
    ledger.posts["links"]["finish"] = function* () {};
    expectBroken("a link is resolved first", () => ledger.post([], release));
  });

  test("does not prepare a late entry", () => {
    const ledger = new Ledger(null);
    ledger.posts["booking"].prepare = function* () {};
    expectBroken(writtenOnce, () => ledger.post([one], { date: ledger.today - 1 }));
  });

  test("opens its accounts and does not write it", () => {
    const ledger = new Ledger(null);
    ledger.posts["booking"].write = () => {};
    ledger.post([{ ...one, credit: "0 c" }]);
    expectBroken("a draft that was prepared is booked", () => ledger.post([one]));
  });

  test("writes it twice", () => {
    const ledger = new Ledger(null);
    const booking = ledger.posts["booking"];
    const write = booking.write.bind(booking);
    booking.write = (...values) => {
      write(...values);
      write(...values);
    };
    expectBroken(writtenOnce, () => ledger.post([one]));
  });
});

test(
  "the kernel stops at a late entry whose day trees were prepared for other accounts",
  needs("addon"),
  () => {
    const ledger = new Ledger({
      ...addon,
      bookEntries: (...values) => {
        const count = addon.bookEntries(...values);
        new Uint32Array(values[0].buffer, addon.entryWorkFields["late"]!.atBytes)[0]! &= 1;
        return count;
      },
    });
    expectBroken("an entry is written as it was prepared", () =>
      ledger.post([one], { date: ledger.today - 1 }),
    );
  },
);
