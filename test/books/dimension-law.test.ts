/**
 * Reports by dimension on random books, with reversals, holds, backdating and changed tags. Each must equal the model's,
 * and obey the law: the rows of all values add up to the undivided report, and each equals the one that filters by its value.
 */
import { expect, onTestFinished, test } from "vitest";
import type { Books, Report, ReportKind, ReportOptions, Row } from "../../src/books/index.ts";
import { nameBudgets } from "../../src/books/reads/name-tags.ts";
import { unitsOf } from "../../src/books/reports/postings.ts";
import { entryBudgets } from "../../src/books/reports/tagged-entries.ts";
import { postedBy } from "../reference/books/book.ts";
import { dayText, momentText, Reports, type Slice } from "../reference/books/reports.ts";
import { BookOperation, Kind, lastDay, second, text } from "../reference/books/wire.ts";
import { firstInCi, sweep } from "../support/sweeps.ts";
import { shrinkWindows } from "./company.ts";
import { libraryOn } from "./library.ts";
import { Rig } from "./rig.ts";
import { all } from "./shop.ts";

const kinds = ["trial-balance", "balance-sheet", "income"] as const;
const patterns = ["wallets:*", "*:1", "costs:*:0", "*:*:*", "stock:*:cash", "bank", "income"];
const above = ["bank", "income", "costs", "costs:café", "wallets", "wallets:0", "stock", "stock:0"];
/** Among them are those that a row's key must escape. */
const values = ["", "é", "\t", "\n", "\va", "\0", "~"];

function step(rig: Rig): void {
  const { random, workload } = rig;
  const { operation, body } = workload.next();
  rig.submit(operation, body);
  rig.sleep(BigInt(random.below(random.chance(0.03) ? 90_000 : 2)) * second);
  const book = rig.model.byName.get("main");
  if (book === undefined || !random.chance(0.15)) return;
  const name = random.chance(0.5) ? workload.pick(above) : workload.name();
  const versions = book.settings.get(name) ?? [];
  const tags = { ...workload.tags(), ...(random.chance(0.5) && { a: workload.pick(values) }) };
  const json = JSON.stringify({ ...versions.at(-1)?.settings, tags });
  const content = [versions.length, ...text(name), ...text(json)];
  rig.send(BookOperation.change, { kind: Kind.settings, content });
}

/** The figures that are not zero, by account, type and field, each summed over its rows. */
function sumsOf(rows: readonly Row[]): Map<string, bigint> {
  const sums = new Map<string, bigint>();
  for (const { account, type, opening, debits, credits, closing, amount, amounts = [] } of rows) {
    for (const [at, money] of [opening, debits, credits, closing, amount, ...amounts].entries()) {
      const key = `${account} ${type} ${at}`;
      sums.set(key, (sums.get(key) ?? 0n) + unitsOf(money));
    }
  }
  return new Map([...sums].filter(([, units]) => units !== 0n));
}

type Ask = (more: ReportOptions) => Promise<Report>;

async function checkLaw(ask: Ask, { by, ...filters }: Slice): Promise<void> {
  const divided = await ask({ by });
  const plain = await ask({ by: undefined });
  expect(sumsOf(divided.rows)).toEqual(sumsOf(plain.rows));
  expect({ ...divided, rows: [] }).toEqual({ ...plain, rows: [] });
  const [field, name] =
    "tag" in by! ? (["tags", by.tag] as const) : (["accountTags", by!.accountTag] as const);
  for (const [value, rows] of Map.groupBy(divided.rows, ({ dimension }) => dimension)) {
    if (value === null) continue;
    const filtered = await ask({ by: undefined, [field]: { ...filters[field], [name]: value } });
    expect(filtered.rows.map((row) => ({ ...row, dimension: value }))).toEqual(rows);
  }
}

const dayNumber = (day: string): number => (Date.parse(day) - Date.UTC(1500, 0, 0)) / 86_400_000;

/** Asks one random question. Returns the kinds of answer that it has met. */
async function check(rig: Rig, books: Books): Promise<string[]> {
  const { random, workload, model } = rig;
  const book = workload.use("main");
  while (rig.harness.clock < model.moment) rig.sleep(model.moment - rig.harness.clock);
  const maybe = <T>(chance: number, value: T) => (random.chance(chance) ? value : undefined);
  const someTags = () => {
    const tags = workload.tags();
    return Object.keys(tags).length > 0 ? maybe(0.4, tags) : undefined;
  };
  const [first, last] = [workload.day(), workload.day()].sort((a, b) => a - b);
  const [from, through] = [maybe(0.5, first), maybe(0.3, last)];
  const moment = maybe(0.4, workload.moment()) ?? model.moment;
  const name = workload.pick([..."aab"]);
  const match = maybe(0.3, workload.pick(patterns));
  const slice: Slice = {
    ...(match && { match }),
    accountTags: someTags(),
    tags: someTags(),
    by: maybe(0.8, random.chance(0.5) ? { tag: name } : { accountTag: name }),
  };
  const kind: ReportKind = workload.pick([...kinds]);
  const [under, depth] = [maybe(0.15, workload.branch()), maybe(0.4, random.range(1, 2))];
  const without = maybe(0.3, workload.tags());
  const hasColumns = random.chance(0.3);
  const ask: Ask = (more) =>
    books.report(kind, "USD", {
      ...slice,
      ...(under && { under }),
      ...(hasColumns && { columns: "quarter", previousYear: true }),
      from: from && !hasColumns ? dayText(from) : undefined,
      through: through ? dayText(through) : undefined,
      knownAt: momentText(moment),
      depth,
      excludeTags: without,
      titles: false,
      ...more,
    });
  const modelOf = (period: Partial<Record<"from" | "through", string>>) =>
    new Reports(book, {
      currency: 0,
      moment,
      from: period.from ? dayNumber(period.from) : 0,
      through: period.through ? dayNumber(period.through) : lastDay,
      without,
    });
  const report = await ask({});
  const reports = modelOf(report);
  const expected = reports.report(kind, under, depth, slice);
  const { rows, totals, netIncome } = report;
  if (!hasColumns) expect({ rows, totals, netIncome }).toEqual(expected);
  else
    expect({ totals, netIncome }).toMatchObject({
      totals: expected.totals,
      netIncome: expected.netIncome,
    });
  const linesOf = (lines: readonly Pick<Row, "account" | "type" | "dimension" | "amount">[]) =>
    lines
      .filter(({ amount }) => unitsOf(amount) !== 0n)
      .map(({ account, type, dimension, amount }) => [account, type, dimension, amount]);
  for (const [at, column] of (report.columns ?? []).entries()) {
    const own = rows.map((row) => ({ ...row, amount: row.amounts![at]! }));
    expect(linesOf(own)).toEqual(linesOf(modelOf(column).report(kind, under, depth, slice).rows));
  }
  if (report.yearFrom !== undefined) {
    const year = modelOf({ ...report, from: report.yearFrom });
    expect(report.currentEarnings).toBe(year.report("income", under, depth, slice).netIncome);
  }
  if (slice.by !== undefined) await checkLaw(ask, slice);
  if (slice.accountTags !== undefined) {
    const { accountTags } = slice;
    const names = async (filter: object) =>
      (await all(books.balances("USD", { knownAt: momentText(moment), ...filter }))).map(
        ({ account }) => account,
      );
    const passes = (account: string) =>
      Object.entries(accountTags).every(
        ([tag, value]) => reports.tagsOfAccount(account)[tag] === value,
      );
    expect(await names({ accountTags })).toEqual((await names({})).filter(passes));
  }
  if (rows.length === 0) return [];
  const dimensions = new Set(rows.map(({ dimension }) => dimension));
  return [
    ...Object.entries({ ...slice, by: undefined }).flatMap(([field, value]) =>
      value ? field : [],
    ),
    ...(dimensions.size > 1 ? Object.keys(slice.by!).map((field) => `by ${field}`) : []),
    ...(report.excludedEntries && slice.by ? ["excluded"] : []),
  ];
}

test.each(firstInCi(2, [1, 2, 3, 4, 5, 6]))(
  "reports by dimension equal the model and obey their law, from seed %i",
  sweep,
  async (seed) => {
    const isShrunken = seed % 2 === 0;
    const rig = new Rig(seed, { shrunken: isShrunken, cacheBytes: 2 ** 24 });
    if (isShrunken) {
      const before = { ...entryBudgets };
      Object.assign(entryBudgets, { pageEntries: 9, decoded: 4, followers: 2, kept: 3 });
      onTestFinished(() => void Object.assign(entryBudgets, before));
      const names = { ...nameBudgets };
      Object.assign(nameBudgets, { listedBytes: 300, lookedUp: 3 });
      onTestFinished(() => void Object.assign(nameBudgets, names));
      shrinkWindows(2000);
    }
    while ((rig.model.byName.get("main")?.entries.size ?? 0) < 200) step(rig);
    const books = await libraryOn(rig);
    const met = new Set<string>();
    for (let round = 0; round < 100; round += 1) {
      for (let steps = 0; steps < 3; steps += 1) step(rig);
      for (const what of await check(rig, books)) met.add(what);
    }
    const book = rig.model.byName.get("main")!;
    for (const booked of book.entries.values()) {
      const { entry, target, day } = booked;
      if (!target || postedBy(booked).length === 0) continue;
      if (entry.tags.length === 0 && target.entry.tags.length > 0)
        met.add(entry.settles ? "a settlement inherits" : "a reversal inherits");
      if (day < target.day) met.add("a follower has an earlier date");
      if (target.target) met.add("a follower has followers");
    }
    expect([...met].sort()).toEqual([
      "a follower has an earlier date",
      "a follower has followers",
      "a reversal inherits",
      "a settlement inherits",
      "accountTags",
      "by accountTag",
      "by tag",
      "excluded",
      "match",
      "tags",
    ]);
  },
);
