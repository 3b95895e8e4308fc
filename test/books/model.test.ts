/** Random requests to books on the storage engine, with restarts. The ledger and the library must equal the model. */
import { expect, test } from "vitest";
import type { Books, List, Report, ReportKind } from "../../src/books/index.ts";
import type { BalanceOptions } from "../../src/books/types.ts";
import { Rules } from "../../src/protocol/books/rules.ts";
import type { Side } from "../../src/protocol/books/values.ts";
import {
  branchSituations,
  idAt,
  refundSituations,
  sharedSituations,
  situations,
} from "../reference/books/books.ts";
import { lawSituations } from "../reference/books/laws.ts";
import { dayText, momentText, Reports } from "../reference/books/reports.ts";
import { deadlineOf } from "../reference/books/rules.ts";
import {
  BookOperation,
  encodeBookRequest,
  lastDay,
  second,
  spanOf,
  statuses,
} from "../reference/books/wire.ts";
import { accountCodec, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TransferFlag } from "../reference/records.ts";
import { firstInCi, nightlyTest, releaseTest, sweep } from "../support/sweeps.ts";
import { libraryOn } from "./library.ts";
import { Rig } from "./rig.ts";

function createAccounts(rig: Rig, ...ids: bigint[]): void {
  const events = ids.map((id) => accountCodec.encode(makeAccount(id)));
  rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, events));
}

/** A plain hold, which expires with those of books, or a failure that uses the id up. */
function takeTransferId(rig: Rig, id: bigint): void {
  const event = makeTransfer(id, 1n, rig.workload.pick([2n, 3n]), 1n, {
    flags: TransferFlag.pending,
    timeout: 1,
  });
  rig.submit(
    Operation.createTransfers,
    encodeRequest(Operation.createTransfers, [transferCodec.encode(event)]),
  );
}

/** Plain events take an id that the next request or the next pulse may need. */
function takeIds(rig: Rig): void {
  const { random, harness, workload } = rig;
  const request = workload.request(BookOperation.post);
  const begin = harness.clock + 3n * second;
  if (random.chance(0.3)) {
    takeTransferId(rig, idAt(begin + 1n));
    rig.sleep(3n * second);
    return;
  }
  const time = begin + BigInt(spanOf(request.items.slice(0, random.range(1, 3))) - random.below(3));
  if (random.chance(0.5)) takeTransferId(rig, idAt(time));
  else createAccounts(rig, idAt(time), idAt(time - 1n), idAt(time - 2n));
  harness.clock = begin;
  rig.submit(BookOperation.post, encodeBookRequest(request));
}

function step(rig: Rig): void {
  const { random, workload, harness, model } = rig;
  if (random.chance(0.08)) takeIds(rig);
  const { operation, body } = workload.next();
  rig.submit(operation, body);
  const newest = model.booked.at(-1);
  if (newest?.entry.seconds === 1 && deadlineOf(newest) > harness.clock)
    rig.sleep(deadlineOf(newest) - harness.clock - BigInt(random.below(2)));
  else rig.sleep(BigInt(random.below(random.chance(0.03) ? 90_000 : 2)) * second);
}

/** Reads a few pages of the list, with other requests between them. Returns whether it has any items. */
async function comparePages<T extends object>(
  rig: Rig,
  list: List<T>,
  expected: readonly object[],
): Promise<boolean> {
  const items: T[] = [];
  const limit = Math.min(300, 1 + rig.random.below(expected.length + 1));
  let after: string | undefined;
  for (let pages = 0; pages === 0 || (after !== undefined && pages < 4); pages += 1) {
    if (pages > 0) step(rig);
    const page = await list.page({ after, limit });
    items.push(...page.items);
    after = page.next;
  }
  expect(items).toMatchObject(
    JSON.parse(JSON.stringify(after === undefined ? expected : expected.slice(0, 4 * limit))),
  );
  const isOpenHold = (item: object) => "remaining" in item && item.remaining !== undefined;
  expect(items.map(isOpenHold)).toEqual(expected.slice(0, items.length).map(isOpenHold));
  return items.length > 0;
}

const dayNumber = (day: string): number => (Date.parse(day) - Date.UTC(1500, 0, 0)) / 86_400_000;

/** Each column must be the model's report of its own period. */
function compareColumns(
  report: Report,
  model: (kind: ReportKind, from: string, through: string) => ReturnType<Reports["report"]>,
): void {
  const linesOf = (rows: { account?: string; type: string; amount: string }[]) =>
    rows.flatMap(({ account, type, amount }) =>
      /^[0.]+ /.test(amount) ? [] : `${account} ${type} ${amount}`,
    );
  for (const [at, { from, through, yearFrom, ...column }] of report.columns!.entries()) {
    const { rows, totals, netIncome } = model(report.kind, from, through);
    const own = [...report.rows, ...report.totals].map((row) => ({
      ...row,
      amount: row.amounts![at]!,
    }));
    expect(linesOf(own)).toEqual(linesOf([...rows, ...totals]));
    expect(column.netIncome).toBe(netIncome);
    if (yearFrom) expect(column.currentEarnings).toBe(model("income", yearFrom, through).netIncome);
  }
}

async function compareLibrary(rig: Rig, books: Books, round: number): Promise<boolean> {
  const { random, workload, model } = rig;
  const book = workload.use("main");
  // A hold may have fallen due within the last request. A primary would end it before it answers a read.
  while (rig.harness.clock < model.moment) rig.sleep(model.moment - rig.harness.clock);
  const maybe = <T>(value: T) => (random.chance(0.6) ? value : undefined);
  const [from, through] = [workload.day(), workload.day()].sort((a, b) => a - b).map(maybe);
  const moment = maybe(workload.moment());
  const currency = random.below(workload.pick([2, book.ledgers.length]));
  const code = Object.keys(book.chart.currencies)[currency]!;
  const present = new Reports(book, {
    currency,
    moment: model.moment,
    from: 0,
    through: lastDay,
    incoming: true,
  });
  // Drawing it would change the seed's workload.
  const side = round % 4 < 2 ? "debit" : "credit";
  const rules = new Rules(book.chart as ConstructorParameters<typeof Rules>[0]);
  const sharedSide = (name: string) =>
    (rules.hasBothSides(name) && rules.shared.sideOf(name)) || undefined;
  const compareBalance = async (name: string, expected: Reports, at?: BalanceOptions) => {
    const balance = books.balance(name, code, at);
    if (rules.isMixed(name)) await expect(balance, name).rejects.toThrow("add side");
    else {
      const usual = expected.balance(name);
      const { incoming, ...sum } = expected.balance(
        name,
        false,
        sharedSide(name) ?? (usual.side as Side),
      );
      expect(await balance, name).toEqual("incoming" in usual ? { ...sum, incoming } : sum);
    }
  };
  for (const name of model.level < 5 ? [] : ["bank", workload.branch()]) {
    await compareBalance(name, present);
    const sided = await books.balance(name, code, { side });
    expect(sided, name).toEqual(present.balance(name, false, side));
  }
  const view = {
    currency,
    moment: moment ?? model.moment,
    from: from ?? 0,
    through: through ?? lastDay,
  };
  const reports = new Reports(book, view);
  const at = {
    through: through ? dayText(through) : undefined,
    knownAt: moment || !through ? momentText(moment ?? model.moment) : undefined,
  };
  const period = { ...at, from: from ? dayText(from) : undefined };
  for (const kind of ["trial-balance", "balance-sheet", "income"] as const) {
    const [under, depth] = [maybe(maybe(workload.branch())), maybe(random.range(1, 2))];
    expect(
      await books.report(kind, code, { ...period, ...(under && { under }), depth }),
    ).toMatchObject(reports.report(kind, under, depth));
    if (random.chance(0.3)) {
      const without = workload.tags();
      const options = {
        ...at,
        ...(under && { under }),
        depth,
        excludeTags: without,
        previousYear: true,
      };
      const report = await books.report(kind, code, { ...options, columns: "quarter" });
      compareColumns(report, (ofKind, first, last) => {
        const days = { from: dayNumber(first), through: dayNumber(last) };
        return new Reports(book, { ...view, ...days, without }).report(ofKind, under, depth);
      });
    }
    const name = workload.branch();
    await compareBalance(name, reports, at);
    const sided = await books.balance(name, code, { ...at, side });
    expect(sided, name).toEqual(reports.balance(name, false, side));
    if (book.rule(name)) {
      const own = await books.balance(name, code, { ...at, exact: true });
      expect(own, name).toEqual(reports.balance(name, true));
    }
  }
  const [account, tags, state] = [
    maybe(workload.branch()),
    workload.tags(),
    maybe(maybe("held" as const)),
  ];
  const tagged = Object.keys(tags).length > 0 && { tags };
  if (round % 5 === 0)
    return comparePages(
      rig,
      books.accounts({ ...(account && { under: account }), ...tagged }),
      reports.names(account, tags),
    );
  const order = round % 2 === 0 ? "newest" : "oldest";
  const ordered = (list: object[]) => (order === "newest" ? list.reverse() : list);
  if (round % 5 < 3)
    return comparePages(
      rig,
      books.entries({ ...period, ...(account && { account }), ...tagged, state, order }),
      ordered(reports.entries(account, tags, state !== undefined)),
    );
  if (round % 15 === 3)
    return comparePages(
      rig,
      books.generalLedger({ ...period, ...(account && { account }), currency: code }),
      reports.generalLedger(account),
    );
  const name = account ?? "bank";
  const exact = maybe(Boolean(book.rule(name)) && random.chance(0.5));
  const stated = round % 3 === 2 || rules.isMixed(name) ? side : undefined;
  return comparePages(
    rig,
    books.statement(name, code, { ...period, order, exact, side: stated, counterAccounts: true }),
    ordered(reports.statement(name, exact, stated ?? (exact ? undefined : sharedSide(name)))),
  );
}

/** The rig begins at level 4. */
async function run(rig: Rig, entries: number): Promise<void> {
  const { byName, seen } = rig.model;
  const rounds = 30;
  createAccounts(rig, 1n, 2n);
  rig.submit(BookOperation.post, encodeBookRequest(rig.workload.request(BookOperation.post)));
  const books = await libraryOn(rig);
  let lists = 0;
  for (let round = 1; round <= rounds; round += 1) {
    while ((byName.get("main")?.entries.size ?? 0) < (entries * round) / rounds) step(rig);
    if (round === 8) rig.raise(5);
    if (round === 13) rig.raise(6);
    if (round === 19) rig.raise(7);
    if (round === 25) rig.raise(8);
    if (round % 3 === 0) rig.restart();
    // The library meets a ledger only from level 8 on. It then reads what the older levels have stored, too.
    for (let turn = 0; round >= 25 && turn < 5; turn += 1)
      if (await compareLibrary(rig, books, 5 * (round - 25) + turn + 1)) lists += 1;
  }
  // fuzz.test.ts reaches the limits of size.
  const usual = statuses.filter((status) => !/^too_|overflow/.test(status));
  const wanted = [
    ...usual,
    "settled",
    "released",
    "expired",
    "partly_reversed",
    "reversed",
    ...situations,
  ];
  const missing = () => wanted.filter((what) => !seen.has(what));
  // Some seeds need more requests to reach every situation.
  for (let steps = 0; steps < 3000 && missing().length > 0; steps += 1) step(rig);
  rig.compareAll();
  expect(missing()).toEqual([]);
  expect(new Set(byName.get("main")!.charts.map(({ chart }) => chart.zone)).size).toBeGreaterThan(
    1,
  );
  expect(lists).toBeGreaterThan(rounds / 3);
  expect(rig.harness.cuts).toBeGreaterThan(0);
}

nightlyTest("1,000 entries", () =>
  run(new Rig(1, { twin: true, names: 20, itemsMax: 24, level: 4 }), 1000),
);

test("1,000 entries, read with shrunken budgets", () =>
  run(new Rig(3, { twin: true, names: 20, itemsMax: 24, shrunken: true, level: 4 }), 1000));

// Each seed must reach every situation by itself, and some seeds never do.
test.each(firstInCi(1, [1, 3, 4, 5, 6, 7]))(
  "shared limits come to live books, with restarts during their counts, from seed %i",
  sweep,
  (seed) => {
    const rig = new Rig(seed, { twin: true, level: 7 });
    const { byName, seen } = rig.model;
    createAccounts(rig, 1n, 2n);
    for (let steps = 0; steps < 60; steps += 1) step(rig);
    rig.raise(8);
    const missing = () => sharedSituations.filter((what) => !seen.has(what));
    let restarts = 0;
    // Some seeds need more requests to reach every situation.
    for (let steps = 0; steps < (missing().length > 0 ? 3000 : 400); steps += 1) {
      step(rig);
      const isCounting = byName.get("main")?.count?.isComplete === false;
      if (!isCounting || steps < 50 * restarts) continue;
      rig.restart();
      restarts += 1;
    }
    rig.compareAll();
    expect(missing()).toEqual([]);
    expect(restarts).toBeGreaterThan(2);
  },
);

test.each(firstInCi(1, [1, 2, 3, 4, 5, 6]))(
  "freezes, limits and upTo come to cover their branches in live books, from seed %i",
  sweep,
  (seed) => {
    const rig = new Rig(seed, { twin: true, level: 8 });
    const { seen } = rig.model;
    // Both must write the same checkpoints, so the kernel's rows are compared with those of its twin.
    rig.dropKernelOfTwin();
    createAccounts(rig, 1n, 2n);
    for (let steps = 0; steps < 150; steps += 1) step(rig);
    rig.raise(9);
    const missing = () => [...branchSituations, ...lawSituations].filter((what) => !seen.has(what));
    // Some seeds need more requests to reach every situation.
    for (let steps = 1; steps < (missing().length > 0 ? 4000 : 600); steps += 1) {
      step(rig);
      if (steps % 200 === 0) rig.restart();
    }
    rig.compareAll();
    expect(missing()).toEqual([]);
  },
);

test.each(firstInCi(1, [1, 4, 5, 6, 7, 8]))(
  "refunds add up from the raise to level 9 on, from seed %i",
  sweep,
  async (seed) => {
    const rig = new Rig(seed, { twin: true, level: 8, shrunken: true });
    const { seen } = rig.model;
    createAccounts(rig, 1n, 2n);
    for (let steps = 0; steps < 200; steps += 1) step(rig);
    rig.raise(9);
    const books = await libraryOn(rig);
    const missing = () => refundSituations.filter((what) => !seen.has(what));
    for (let steps = 1; steps <= (missing().length > 0 ? 3000 : 400); steps += 1) {
      step(rig);
      if (steps % 100 === 0) rig.restart();
      if (steps % 40 === 0) await compareLibrary(rig, books, 1 + (5 * steps) / 40);
    }
    rig.compareAll();
    expect(missing()).toEqual([]);
  },
);

// Beside other stages on a slow machine, this can outlast the usual limit.
releaseTest("100,000 entries", () =>
  run(new Rig(2, { twin: true, cutRows: 2000, names: 300, itemsMax: 400, level: 4 }), 100_000),
);
