/** Reports, statements and the general ledger by example. model.test.ts compares them with a model. */
import { expect, onTestFinished, test } from "vitest";
import { HistoryChanged, openBooks, type ReportOptions } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { addMembers, fillCompany, hotel, rail, secondYear, shrinkWindows } from "./company.ts";
import { times } from "./items.ts";
import { all, codeOf, line, withoutSums } from "./shop.ts";

const usd = (...amounts: number[]) => amounts.map((amount) => `${amount.toFixed(2)} USD`);

async function openCompany() {
  const world = { ms: Date.parse("2024-09-15T10:00:00Z"), requests: 0, onRequest: () => {} };
  const onRequest = (): void => {
    world.requests += 1;
    world.onRequest();
  };
  const ledger = await openLedger(":memory:", { now: () => world.ms, onRequest });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger, { by: "clerk" });
  await fillCompany(books);
  return { ledger, books, world };
}

test("an income statement has the period's amounts, titles and other currencies", async () => {
  const { books } = await openCompany();
  const income = (options: ReportOptions) => books.report("income", "USD", options);
  expect(await income({ ...secondYear, hideZeros: true })).toMatchObject({
    ...secondYear,
    rows: [
      { account: hotel, amount: "20.00 USD" },
      { account: rail, title: "Trains", amount: "60.00 USD" },
      { account: "sales", title: "=Sales, net", amount: "670.00 USD", closing: "5670.00 USD" },
    ],
    netIncome: "590.00 USD",
    otherCurrencies: ["JPY"],
  });
  expect((await income(secondYear)).rows[0]).toMatchObject({ account: "costs:rent" });
  for (const options of [{ from: "2024-07-03" }, { through: "2024-07-01" }, { under: "costs" }])
    expect((await income(options)).otherCurrencies).toEqual([]);
});

test("another currency is found behind many accounts, without totals of groups", async () => {
  withoutSums();
  const { books } = await openCompany();
  const lines = Array.from({ length: 300 }, (_, at) => line("bank", `members:${at}`, "1 EUR"));
  await books.post("euros", { lines });
  expect((await books.report("income", "USD")).otherCurrencies).toEqual(["JPY"]);
  await books.post("euro", { lines: [line("bank", "sales", "1 EUR")] });
  expect((await books.report("income", "USD")).otherCurrencies).toEqual(["EUR", "JPY"]);
});

test("columns cover the fiscal year so far, and are the same a year later", async () => {
  const { books, world } = await openCompany();
  const options = { columns: "quarter", previousYear: true, depth: 1 } as const;
  const report = await books.report("income", "USD", options);
  expect(report.columns).toMatchObject([
    { label: "2024-Q2", netIncome: "620.00 USD" },
    { label: "2023-Q2", netIncome: "5000.00 USD", previousYear: true },
    { from: "2024-07-01", through: "2024-09-15", netIncome: "-30.00 USD" },
    { from: "2023-07-01", through: "2023-09-15", previousYear: true },
  ]);
  expect(report.rows.map(({ amounts }) => amounts)).toEqual([
    usd(80, 0, 0, 0),
    usd(700, 5000, -30, 0),
  ]);
  world.ms += 365 * 86_400_000;
  await books.post("late", { date: "2024-04-02", lines: [line("bank", "sales", 1)] });
  expect(await books.report("income", "USD", { ...options, knownAt: report.knownAt })).toEqual(
    report,
  );
});

test("a balance sheet divides the net income at the fiscal year, whoever has changed that", async () => {
  const { books, ledger } = await openCompany();
  const earnings = async (options?: ReportOptions) => {
    const sheet = await books.report("balance-sheet", "USD", options);
    return [sheet.yearFrom, sheet.retainedEarnings, sheet.currentEarnings, sheet.netIncome];
  };
  for (const options of [{}, { from: "2024-06-01" }, { through: "9999-12-31" }])
    expect(await earnings(options)).toEqual(["2024-04-01", ...usd(4900, 590, 5490)]);
  expect(await earnings({ through: "2024-03-31" })).toEqual(["2023-04-01", ...usd(0, 4900, 4900)]);
  const other = await openBooks(ledger);
  expect((await other.define({ fiscalYearStart: "01-01" })).changes).toEqual([
    { field: "fiscalYearStart", from: "04-01", to: "01-01" },
  ]);
  await other.define({ accounts: { grants: { type: "income" } } });
  await other.post("grant", { lines: [line("bank", "grants", 7)] });
  expect(await earnings()).toEqual(["2024-01-01", ...usd(5000, 497, 5497)]);
  expect(await books.chart()).toMatchObject({ fiscalYearStart: "01-01" });
  for (const fiscalYearStart of ["02-29", "13-01", "4-1", "2024-04-01", 4] as string[])
    expect(await codeOf(books.define({ fiscalYearStart })), fiscalYearStart).toBe("malformed");
});

test("a closing entry is left out once, as if it had never been posted", async () => {
  const { books } = await openCompany();
  const reports = (more?: ReportOptions) =>
    Promise.all(
      (["income", "balance-sheet", "trial-balance"] as const).map(async (kind) => ({
        ...(await books.report(kind, "USD", { from: "2023-04-01", columns: "year", ...more })),
        knownAt: "",
      })),
    );
  const before = await reports();
  await books.post("close", {
    date: "2024-03-31",
    tags: { closing: "2023", kind: "year-end" },
    lines: [line("sales", "capital", 5000), line("capital", "costs:rent", 100)],
  });
  expect((await reports({ excludeTags: { closing: "2022" } }))[0]).toMatchObject({
    netIncome: "590.00 USD",
    excludedEntries: 0,
  });
  const excludeTags = { closing: ["2022", "2023", "2023"], kind: "year-end" };
  expect(await reports({ excludeTags })).toEqual(
    before.map((each) => ({ ...each, excludedEntries: 1 })),
  );
});

test("the reversals of a closing entry are left out with it", async () => {
  const { books } = await openCompany();
  const tags = { closing: "2023" };
  const date = "2024-03-31";
  const income = (more?: ReportOptions) =>
    books.report("income", "USD", { through: date, excludeTags: tags, ...more });
  const takeBack = (key: string, amount: number, more: object) =>
    books.post(key, { reverses: "close", lines: [line("capital", "sales", amount)], ...more });
  await books.post("close", { date, tags, lines: [line("sales", "capital", 5000)] });
  const closed = await income();
  await takeBack("plain", 4000, { date });
  await takeBack("tagged", 600, { date, tags });
  await takeBack("earlier", 300, { date: "2024-03-01" });
  await takeBack("later", 100, { date: "2024-04-01" });
  expect(await income()).toMatchObject({ netIncome: "4900.00 USD", excludedEntries: 4 });
  expect((await income({ through: "2024-03-30" })).netIncome).toBe("5000.00 USD");
  expect(await income({ knownAt: closed.knownAt })).toEqual(closed);
});

test("more closing entries than a page has are left out, and so are as many reversals", async () => {
  const { books } = await openCompany();
  const [date, tags] = ["2024-03-31", { closing: "2023" }];
  const closing = { date, tags, lines: [line("sales", "capital", 2000)] };
  const back = (at: number) => ({
    date,
    reverses: `close${at % 100}`,
    lines: [line("capital", "sales", 1)],
  });
  await books.postMany(times(1001, (at) => ({ key: `close${at}`, entry: closing })));
  await books.postMany(times(1025, (at) => ({ key: `back${at}`, entry: back(at) })));
  expect(await books.report("income", "USD", { through: date, excludeTags: tags })).toMatchObject({
    netIncome: "4900.00 USD",
    excludedEntries: 1001 + 1025,
  });
});

test("twelve months with titles and other currencies take one request", async () => {
  const { books, world } = await openCompany();
  world.requests = 0;
  const report = await books.report("income", "USD", { ...secondYear, columns: "month", depth: 1 });
  expect([world.requests, report.columns!.length, report.rows[1]!.title]).toEqual([
    1,
    12,
    "=Sales, net",
  ]);
});

test("pages and passes show one moment, and a cursor fits only its report", async () => {
  const { books } = await openCompany();
  await addMembers(books, 40);
  const ask = (options?: ReportOptions) => books.report("trial-balance", "USD", options);
  const whole = await ask();
  shrinkWindows();
  const stream = await books.streamReport("trial-balance", "USD", { titles: true });
  const first = await ask({ limit: 30 });
  await books.post("later", { lines: [line("members:z", "sales", 1)] });
  const after = first.next;
  expect(first).toEqual({ ...whole, rows: whole.rows.slice(0, 30), omitted: 15, next: after });
  expect(await ask({ limit: 15, after })).toEqual({ ...whole, rows: whole.rows.slice(30) });
  expect((await all(stream.pages)).flat()).toEqual(whole.rows);
  for (const other of [{ depth: 1 }, secondYear, { knownAt: "2024-01-01T00:00:00Z" }])
    expect(await codeOf(ask({ ...other, after }))).toBe("malformed");
  const elsewhere = await openBooks(":memory:");
  await fillCompany(elsewhere);
  await expect(elsewhere.report("trial-balance", "USD", { after })).rejects.toThrow(HistoryChanged);
  await elsewhere.close();
});

test("a large report looks up titles only on request, and stops when it is aborted", async () => {
  const { books, world } = await openCompany();
  await addMembers(books, 10_000);
  const ask = (options?: ReportOptions) => books.streamReport("trial-balance", "USD", options);
  const titleOfRail = async (options?: ReportOptions) =>
    (await (await ask(options)).pages.next()).value[3].title;
  expect([await titleOfRail(), await titleOfRail({ titles: true })]).toEqual([undefined, "Trains"]);
  const stop = new AbortController();
  const { pages } = await ask({ signal: stop.signal });
  await pages.next();
  world.requests = 0;
  world.onRequest = () => stop.abort(new Error("unwanted"));
  await expect(ask({ signal: stop.signal, otherCurrencies: false, titles: false })).rejects.toThrow(
    "unwanted",
  );
  await expect(pages.next()).rejects.toThrow("unwanted");
  expect(world.requests).toBe(1);
});

test("wrong options and those beyond a limit are refused", async () => {
  const { books } = await openCompany();
  const outcome = (options: object) => codeOf(books.report("balance-sheet", "USD", options));
  for (const options of [
    ...[{ columns: "week" }, { previousYear: 1 }, { limit: 0 }, { after: "1" }, { signal: 1 }],
    ...[{ excludeTags: "closing" }, { excludeTags: { closing: [1] } }, { titles: "yes" }],
    { from: "9999-12-31", columns: "year" },
  ])
    expect(await outcome(options), JSON.stringify(options)).toBe("malformed");
});

test("the statement of a group has its opening balance and counter-accounts, and stays one", async () => {
  const { books } = await openCompany();
  const moved = { change: "0.00 USD", accounts: [hotel, rail], counterAccounts: [] };
  expect(await books.statement("costs", "USD", secondYear).page()).toMatchObject({
    summary: { exact: false, opening: "100.00 USD", closing: "180.00 USD" },
    items: [{ balance: "180.00 USD", accounts: [rail], counterAccounts: ["bank"] }, moved],
  });
  const travel = (exact?: boolean) => books.statement("costs:travel", "USD", { exact });
  expect(await all(travel(true))).toEqual([]);
  const { next: after } = await travel().page({ limit: 1 });
  await books.post("own", { lines: [line("costs:travel", "bank", 1)] });
  expect((await travel().page({ after })).items).toMatchObject([moved]);
  expect(await codeOf(travel(true).page({ after }))).toBe("malformed");
  expect(await all(travel(true))).toMatchObject([{ key: "own", balance: "1.00 USD" }]);
  expect((await all(travel())).at(-1)).toMatchObject({ balance: "81.00 USD" });
  expect(await codeOf(books.statement("cost", "USD").page())).toBe("unknown_account");
});

test("the general ledger has the audit trail of each posting", async () => {
  const { books } = await openCompany();
  const { recorded } = (await books.entry("sale"))!;
  const posting = { title: "=Sales, net", type: "income", side: "credit", counterAccount: "bank" };
  const filter = { ...secondYear, account: "sales", currency: "USD" };
  expect(await all(books.generalLedger(filter))).toMatchObject([
    { recorded, by: "clerk", tags: { order: "7" }, followers: ["refund"], postings: [posting] },
    { reverses: "sale", postings: [{ side: "debit", amount: "30.00 USD" }] },
  ]);
  expect(await codeOf(books.generalLedger({ currency: "usd" }).page())).toBe("unknown_currency");
});
