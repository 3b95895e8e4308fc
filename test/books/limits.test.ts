/**
 * Every documented limit of books can be reached, and one more is refused clearly. The numbers come from the manual, and
 * a limit there without a check here fails the test.
 */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { add, type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { chartJson } from "../../src/protocol/books/chart-notes.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { line } from "./shop.ts";

type Ledger = Awaited<ReturnType<typeof openLedger>>;

interface Check {
  /** Uses so much of the limit. It is called with one more first, and then again on the same books. */
  use(count: number, books: Books, ledger: Ledger): unknown;
  readonly code: string;
  /** What the message must say, if not the limit itself. */
  readonly says?: RegExp;
  readonly isSlow?: boolean;
}

const chart = {
  zone: "UTC",
  currencies: { JPY: 0 },
  accounts: { bank: { type: "asset" }, "w:*": { type: "asset" }, "teams:*:*": { type: "asset" } },
} as const;

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
const named = <T>(length: number, name: (at: number) => string, value: T): Record<string, T> =>
  Object.fromEntries(times(length, (at) => [name(at), value]));
/** So many bytes, in about half as many characters. */
const text = (bytes: number): string => "é".repeat(bytes >> 1) + "x".repeat(bytes & 1);
/** Divides a total into parts of at most `max`. */
const portions = (total: number, max: number): number[] =>
  times(Math.ceil(total / max), (at) => Math.min(max, total - at * max));

const pay = (to = "w:a", units: number | bigint = 1) => line(to, "bank", `${units} JPY`);
const lines = [pay()];
const guard = (account: string, exact = false) => ({ account, min: "0 JPY", exact });
const items = ["Chair", "Table"].map((memo) => ({ ...pay(), memo }));
/** Lines between so many accounts. */
const star = (accounts: number, under = "w") => times(accounts - 1, (at) => pay(`${under}:${at}`));

async function postAll(books: Books, entries: NewEntry[], atomic = false): Promise<void> {
  const keyed = entries.map((entry, at) => ({ key: `${at}`.padStart(4, "0"), entry }));
  for (const result of await books.postMany(keyed, { atomic }))
    if (result.status === "refused" && result.code !== "other_refused") throw result;
}

/** A new book also stores that it inherits limits. */
const storedBytes = (given: Parameters<typeof chartJson>[0]): number =>
  chartJson({ ...given, inherit: true }).length;

/** A chart that is stored in exactly so many bytes. */
function chartOf(bytes: number) {
  const rule = { type: "asset" } as const;
  const ruleBytes = JSON.stringify({ "": rule }).length - 1;
  const rest = bytes - (storedBytes({ ...chart, accounts: {} }) - 1);
  const count = Math.ceil(rest / 200);
  const nameOf = (at: number) => `${at}`.padEnd(Math.floor((rest + at) / count) - ruleBytes, "x");
  return { ...chart, accounts: named(count, nameOf, rule) };
}

const defineIn = async (ledger: Ledger, book: string, given: Parameters<Books["define"]>[0]) =>
  (await openBooks(ledger, { book })).define(given);

const check = (code: string, use: Check["use"], more?: Partial<Check>): Check => ({
  code,
  use,
  ...more,
});
const ofEntry = (code: string, entryOf: (count: number) => NewEntry, more?: Partial<Check>) =>
  check(code, (count, books) => books.post("k", { lines, ...entryOf(count) }), more);
const ofChart = (partOf: (count: number) => object, more?: Partial<Check>) =>
  check(
    "malformed",
    (count, _, ledger) => defineIn(ledger, "b", { ...chart, ...partOf(count) }),
    more,
  );
const ofList = (
  listOf: (count: number, books: Books) => NewEntry[] | Promise<NewEntry[]>,
  more?: Partial<Check>,
) =>
  check(
    "too_large",
    async (count, books) => postAll(books, await listOf(count, books), true),
    more,
  );
const isSlow = true;
const ledgerAdds = /no room for the accounts that it opens/;

const ledgerBooks = check(
  "too_many_books",
  async (count, _, ledger) => {
    for (let at = 1; at < count; at += 1) await defineIn(ledger, `b${at}`, chart);
  },
  { isSlow },
);
const manyEntries = check("too_large", (count, books) =>
  postAll(
    books,
    times(count, () => ({ lines })),
  ),
);
const listEntries = ofList((count) => times(count, () => ({ lines })));
const listLines = ofList((count) =>
  portions(count, 1000).map((length) => ({ lines: times(length, () => pay()) })),
);
const branchAccounts = check("accounts_below", (count, books) =>
  books.post("k", { lines: star(count + 1, "teams:a"), expect: [guard("teams:a")] }),
);
const limitedAccounts = check("accounts_below", async (count, books) => {
  for (const [at, size] of portions(count, 500).entries())
    await books.post(`${count}-${at}`, { lines: star(size + 1, `w:${count}:${at}`) });
  await books.update(`w:${count}`, { max: "1" });
});

/** By the row of docs/operating/limits.md, and a clause of it with "#" for the number. */
const ofTables: Record<string, Check> = {
  "Ledger: # books": ledgerBooks,
  "Ledger: # of charts": check(
    "too_large",
    async (bytes, _, ledger) => {
      const sizes = portions(bytes - storedBytes(chart), 500_000);
      for (const [at, size] of sizes.entries()) await defineIn(ledger, `b${at}`, chartOf(size));
    },
    { isSlow },
  ),
  "Name of a book: # ASCII letters, digits, _, . or -, of which the first is a letter or digit":
    check("malformed", (count, _, ledger) => defineIn(ledger, "0_.-".padEnd(count, "x"), chart)),
  "Chart: # currencies": ofChart((count) => ({ currencies: named(count, (at) => `C${at}`, 18) })),
  "Chart: # decimals in each": ofChart((count) => ({ currencies: { JPY: count } })),
  "Chart: # rules": ofChart(
    (count) => ({ accounts: named(count, (at) => `a${at}`, { type: "asset" }) }),
    { isSlow },
  ),
  "Chart: # rules with *": ofChart((count) => ({
    accounts: named(count, (at) => `a${at}:*`, { type: "asset" }),
  })),
  "Chart's shared: # patterns": ofChart((count) => ({
    shared: named(count, (at) => `w:${at}`, { side: "debit" }),
  })),
  "Chart's shared: # different depths": ofChart((count) => ({
    shared: named(count, (at) => `w${":*".repeat(at)}`, { side: "debit" }),
  })),
  "Chart: # of JSON, including inherited limits": ofChart(chartOf, { code: "too_large", isSlow }),
  "Name: # parts": ofEntry("malformed", (count) => ({
    lines: [pay(times(count, () => "w").join(":"))],
  })),
  "Name: # bytes": ofEntry("too_large", (bytes) => ({ lines: [pay(`w:${text(bytes - 2)}`)] })),
  "Name: # of settings as JSON": check("too_large", (bytes, books) =>
    books.update("bank", { title: text(bytes - '{"title":""}'.length) }),
  ),
  "Entry: # lines": ofEntry("too_large", (count) => ({ lines: star(count + 1) })),
  "Entry: # guards": ofEntry("too_large", (count) => ({
    expect: times(count, (at) => guard(`w:${at}`, true)),
  })),
  "Entry: # branches in guards and in an upTo above its line's account, together": ofEntry(
    "too_large",
    (count) => ({
      lines: [{ ...line("bank", "teams:a:b", "1 JPY"), upTo: "teams:a" }],
      expect: times(count - 1, (at) => guard(`w:${at}`)),
    }),
  ),
  "Entry: # accounts in force": ofEntry("too_large", (count) => ({
    lines: star(count + 1),
    force: times(count, (at) => ({ account: `w:${at}`, past: ["limits"] })),
  })),
  "Entry: # tags": ofEntry("malformed", (count) => ({
    tags: named(count, (at) => `t${at}`, text(500)),
  })),
  "Entry: # in size": ofEntry("too_large", (bytes) => {
    const accounts = times(500, (at) => `w:${at}`.padEnd(200, "x"));
    const [own, bank, tag, guarded] = [44 + 4, 8 + 4, 4 + 4, 48];
    const data = bytes - own - bank - tag - guarded - accounts.length * (8 + 200 + 20) - 4096;
    return {
      lines: accounts.map((name) => pay(name)),
      expect: [guard(accounts[0]!, true)],
      tags: { a: "bc" },
      memo: text(4096),
      data: text(data - 2),
    };
  }),
  "Entry: # partial reversals, and 1,100 in all": check(
    "too_many_reversals",
    async (count, books) => {
      await books.post("order", { lines: [pay("w:a", 5000)] });
      await postAll(
        books,
        times(count, () => ({ reverses: "order", lines: [line("bank", "w:a", "1 JPY")] })),
      );
      expect((await books.post("rest", { reverses: "order" })).lines[0]!.amount).toBe(
        `${5000 - count} JPY`,
      );
    },
  ),
  "Entry: a chain of # reversals, with 4,000 lines": check(
    "too_many_reversals",
    async (count, books) => {
      await books.post(`${count}-0`, { lines });
      for (let at = 1; at <= count; at += 1)
        await books.post(`${count}-${at}`, { reverses: `${count}-${at - 1}` });
    },
    { says: /too many reversals before or after it/ },
  ),
  "Report: # columns, and as many for the year before": check("too_large", (count, books) =>
    books.report("income", "JPY", {
      from: "1601-01-01",
      through: `${1600 + count}-12-31`,
      columns: "year",
      previousYear: true,
    }),
  ),
  "Report: # excluded tags": check("too_large", (count, books) =>
    books.report("income", "JPY", { excludeTags: { a: times(count, String) } }),
  ),
  "Call of postMany: # entries": manyEntries,
  "Atomic list: # entries": listEntries,
  "Atomic list: # lines": listLines,
  "Atomic list: # accounts in that many entries, each counted once per entry": ofList((count) =>
    times(250, (at) => ({ lines: star(Math.floor((count + at) / 250)) })),
  ),
  "Branch in a guard or upTo: # accounts in the currency, including empty ones, unless it is shared":
    branchAccounts,
  "Entry: # accounts below its other upTos": check(
    "too_large",
    async (count, books) => {
      const sizes = portions(count, 40);
      const names = sizes.map((_, at) => `w:${count}-${at}`);
      const entries = names.map((name, at) => ({
        key: name,
        entry: { lines: star(sizes[at]! + 1, name) },
      }));
      await books.postMany(entries);
      await books.post("k", {
        lines: names.map((name) => ({ ...line("bank", name, "1 JPY"), upTo: name })),
      });
    },
    { says: /too many below its upTo/ },
  ),
  "First limit from update: # accounts below the name at that time, in all currencies":
    limitedAccounts,
  "Hold: # parts, after which you can still capture or release it": check(
    "too_many_parts",
    async (count, books) => {
      await books.post("hold", { hold: {}, lines: [pay("w:a", 5000)] });
      await postAll(
        books,
        times(count, () => ({ settles: "hold", action: "capture-part", lines })),
      );
      expect((await books.entry("hold"))!.followers).toHaveLength(count);
      expect((await books.post("end", { settles: "hold" })).lines).toEqual([
        pay("w:a", 5000 - count),
      ]);
    },
  ),
  "Hold: # lines in its earlier parts, for a part that names an item": check(
    "too_many_parts",
    async (count, books) => {
      const settles = `${count}`;
      await books.post(settles, { hold: {}, lines: items });
      for (const [at, size] of portions(count, 1000).entries())
        await books.post(`${count}-${at}`, {
          settles,
          action: "increase",
          lines: times(size, () => pay()),
        });
      await books.post(
        `${count}-bare`,
        { settles, action: "capture-part", lines },
        { dryRun: true },
      );
      await books.post(`${count}-named`, { settles, action: "capture-part", lines: items });
    },
  ),
  "Hold: # in their records": check(
    "too_many_parts",
    async (bytes, books) => {
      const settles = `${bytes}`;
      await books.post(settles, { hold: {}, lines: items });
      for (const [at, size] of portions(Math.ceil(bytes / 128), 128).entries()) {
        // The rest of such a record takes less than three cells, and more than two.
        const data = size > 3 ? text(128 * (size - 3) - 2) : undefined;
        await books.post(`${bytes}-${at}`.padEnd(12), { settles, action: "increase", lines, data });
      }
      await books.post(`${bytes}-named`, { settles, action: "capture-part", lines: items });
    },
    { isSlow },
  ),
  "Key: # bytes": check("too_large", (bytes, books) => books.post(text(bytes), { lines })),
  "Poster (by): # bytes": check("too_large", async (bytes, _, ledger) =>
    (await openBooks(ledger, { by: text(bytes) })).post("k", { lines }),
  ),
  "Tag: # bytes in its name and value together": ofEntry("malformed", (bytes) => ({
    tags: { a: text(bytes - 1) },
  })),
  "Memo of an entry or a line: #": check("too_large", async (bytes, books) => {
    const memo = text(bytes);
    const posts = [
      books.post("a", { lines, memo }),
      books.post("b", { lines: [{ ...pay(), memo }] }),
    ];
    const [first, second] = await Promise.allSettled(posts);
    expect(second!.status).toBe(first!.status);
    await Promise.all(posts);
  }),
  "data: # of JSON": ofEntry("too_large", (bytes) => ({ data: text(bytes - 2) })),
  "data: # levels": ofEntry("too_large", (count) => ({
    data: JSON.parse(`${"[".repeat(count)}1${"]".repeat(count)}`),
  })),
  "Lines: #": listLines,
  "Named accounts: #": ofList(
    (count) =>
      portions(count, 40).map((length) => ({
        lines: [],
        expect: times(length, (at) => guard(`w:${at}`, true)),
      })),
    { isSlow },
  ),
  "New rows: #": ofList(
    async (rows, books) => {
      const shared = named(4, (depth) => `n${":*".repeat(depth + 1)}`, { side: "debit" } as const);
      await books.define({ accounts: { "n:*": { type: "asset" } }, shared });
      await books.post("sale", { lines });
      // Each of these accounts brings four branches.
      const deep = times(Math.floor(rows / 5), (at) => pay(`n:${at}:b:c:d:e`));
      const all = [...deep, ...star((rows % 5) + 1)];
      return portions(all.length, 1000).map((count) => ({ lines: all.splice(0, count) }));
    },
    { says: ledgerAdds },
  ),
  "Reply: # bytes": ofList(
    (bytes) => {
      const rest = bytes - 249 * (20 + 18 * 52) - (20 + 2 * 52) - (8 + 8 + 4 + 8);
      const count = Math.floor(rest / 20) - 1;
      const name = "w:".padEnd(rest - 20 * count, "x");
      const last = times(count, () => ({ ...pay(name), upTo: "bank" }));
      return [...times(249, () => ({ lines: star(18) })), { lines: last }];
    },
    { says: ledgerAdds },
  ),
  "Storage: # cells": ofList(
    async (cells, books) => {
      await books.post("sale", { lines });
      const filled = (count: number, bytes: number, entry: NewEntry) => ({
        ...entry,
        data: text(128 * count - 68 - bytes - 2),
      });
      const booked = 8 + 4 + 8 + 4 + 20;
      const opened = [48, 49, 176, 177].map((bytes) => pay("w:".padEnd(bytes, "x")));
      const first = [
        filled(2, 44 + 4 + 4 + (8 + booked) + 16, { reverses: "sale" }),
        filled(1 + 1, 44 + 4 + booked, { lines, date: "2024-01-01" }),
        filled(7, 44 + 4 + (8 + 4) + 4 * (8 + 20) + 48 + 52 + 176 + 180, { lines: opened }),
      ];
      const rest = cells - (2 + 2 + 7) - 2 * 6 - (2 + 4 + 4 + 6);
      const fillers = times(80, (at) =>
        filled(Math.floor((rest + at) / 80), 44 + 4 + booked, { lines }),
      );
      return [...first, ...fillers];
    },
    { says: ledgerAdds },
  ),
  "Reads: #": ofList(
    async (reads, books) => {
      const guards: ReturnType<typeof guard>[] = [];
      for (const size of portions(reads, 49)) guards.push(guard(`teams:${size}`));
      for (const { account } of [guards[0]!, guards.at(-1)!])
        await books.post(account, { lines: star(Number(account.slice(6)), account) });
      const entries = portions(guards.length, 48).map((count) => guards.splice(0, count));
      return [...entries.map((expect) => ({ lines: [], expect })), { lines }];
    },
    { says: ledgerAdds, isSlow },
  ),
};

/** Limits beyond the range of a number. */
const ofPowers: Record<string, (units: bigint, books: Books) => Promise<unknown>> = {
  "Amount: # of the smallest unit": (units, books) =>
    books.post("k", { lines: [pay("w:a", units)] }),
  "Account: # of the smallest unit in its total debits, and in its total credits": (
    units,
    books,
  ) => {
    const large = pay("w:a", 2n ** 111n);
    const full = portions(Number((units - 1n) >> 111n), 1000).map((count) =>
      times(count, () => large),
    );
    const rest = [pay("w:a", ((units - 1n) % 2n ** 111n) + 1n)];
    return postAll(
      books,
      [...full, rest].map((lines) => ({ lines })),
    );
  },
};

/** By the words around a limit in the guides. Null for the length of a page, which refuses nothing. */
const ofGuide: Record<string, Check | null> = {
  "up to # digits": check("malformed", (count) =>
    add(`${"9".repeat(count)}.${"9".repeat(count)} JPY`),
  ),
  "takes up to # entries": manyEntries,
  "books up to # entries": listEntries,
  "may have # accounts": branchAccounts,
  "at most # accounts": limitedAccounts,
  "up to # items": check("malformed", (limit, books) => books.entries().page({ limit })),
  "may have # bytes": check("too_large", (bytes, books) =>
    books.findEntries({ text: text(bytes) }).page(),
  ),
  "looks at up to # accounts": null,
  "looks at up to # entries": null,
};

const manual = (page: string): string =>
  readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8")
    .replace(/\[([^\]]*)\]\([^)]*\)/g, "$1")
    .replaceAll("`", "");

const figure = /2\^(\d+) − 1|(\d[\d,]*)(?: (KiB|MiB))?/;

function limitOf(words: string): [name: string, limit: bigint] {
  const [, power, digits, unit = ""] = figure.exec(words)!;
  const factor = 1024n ** BigInt(["", "KiB", "MiB"].indexOf(unit));
  const limit = power ? 2n ** BigInt(power) - 1n : BigInt(digits!.replaceAll(",", "")) * factor;
  return [words.replace(figure, "#"), limit];
}

const inTables = manual("operating/limits.md")
  .split("\n\n")
  .filter((block) => /^\| (One \| Holds at most|Bound \| At most) \|/.test(block))
  .flatMap((table) => table.split("\n").slice(2))
  .flatMap((row) => {
    const [, name, clauses] = row.split(/ ?\| ?/);
    return clauses!.split("; ").map((clause) => `${name}: ${clause}`);
  })
  .filter((words) => figure.test(words))
  .map(limitOf);

const inGuide = [
  "books",
  "guide/charts",
  "guide/entries",
  "guide/guards",
  "guide/reading",
  "guide/tenants",
]
  .map((page) => manual(`${page}.md`))
  .join(" ")
  .replace(/\s+/g, " ")
  .match(/(?:takes |books |looks at )?(?:up to|at most|may have|more than) \d[\d,]* \w+/g)!
  .map(limitOf);

async function openEmpty(): Promise<[Books, Ledger]> {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define(chart);
  return [books, ledger];
}

test("the manual's limits are those that have a check", () => {
  const names = (limits: [string, bigint][]) => new Set(limits.map(([name]) => name));
  expect(names(inTables)).toEqual(new Set(Object.keys({ ...ofTables, ...ofPowers })));
  expect(names(inGuide)).toEqual(new Set(Object.keys(ofGuide)));
});

const checked = new Map<Check, Set<bigint>>();
for (const [name, limit] of [...inTables, ...inGuide]) {
  const found = ofTables[name] ?? ofGuide[name];
  if (!found || checked.get(found)?.has(limit)) continue;
  checked.set(found, (checked.get(found) ?? new Set<bigint>()).add(limit));
  const { use, code, says = new RegExp(`\\b${limit}\\b`) } = found;
  const declare: typeof nightlyTest = found.isSlow ? nightlyTest : test;
  declare(name.replace("#", `${limit}`), async () => {
    const world = await openEmpty();
    const refusal = { code, message: expect.stringMatching(says) };
    await expect((async () => use(Number(limit) + 1, ...world))()).rejects.toMatchObject(refusal);
    await use(Number(limit), ...world);
  });
}

test.each(inTables.filter(([name]) => name in ofPowers))("%s", async (name, limit) => {
  const [books] = await openEmpty();
  const said = new RegExp(`below ${limit + 1n} JPY|exceed 2\\^${limit.toString(2).length} `);
  await expect(ofPowers[name]!(limit + 1n, books)).rejects.toMatchObject({
    code: expect.stringMatching(/^(too_large|overflow)$/),
    message: expect.stringMatching(said),
  });
  await ofPowers[name]!(limit, books);
});

nightlyTest("a page of a scan looks at as many as the manual says", async () => {
  const [books] = await openEmpty();
  const limits = new Map(inGuide);
  const entries = Number(limits.get("looks at up to # entries"));
  const accounts = Number(limits.get("looks at up to # accounts"));
  await postAll(
    books,
    times(Math.max(entries, accounts) + 1, (at) => ({ lines: [pay(`w:${at}`)] })),
  );
  const pages = [books.findEntries({ text: "none" }), books.balances("JPY", { min: "2 JPY" })];
  expect(await Promise.all(pages.map((scan) => scan.page()))).toMatchObject([
    { scanned: entries, next: expect.any(String) },
    { scanned: accounts, next: expect.any(String) },
  ]);
});

test("the manual's example of a list is true", async () => {
  const [, fits] = /With 20 accounts each, (\d+) entries fit/.exec(manual("operating/limits.md"))!;
  const [books] = await openEmpty();
  const list = (count: number) =>
    postAll(
      books,
      times(count, () => ({ lines: star(20) })),
      true,
    );
  await expect(list(Number(fits) + 1)).rejects.toMatchObject({
    message: expect.stringMatching(/add up to 4640 accounts in their lines, and 4634 fit/),
  });
  await list(Number(fits));
});
