/** One Chromium drives the built console against real servers. Any error of a script or of the CSP fails its test. */

import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { fillDemo } from "../../src/tools/demo/marketplace.ts";
import { digestOf, reload, SecurityFolder } from "../access/secured.ts";
import { serveHttp } from "../gateway/command.ts";
import { bearer, startGateway } from "../gateway/http.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { launchChromium } from "./chromium.ts";
import { fillOldBooks, numbers } from "./old-books.ts";
import { barsOf, captionAt, lineAt } from "./plots.ts";
import { chart, lines } from "./small-books.ts";
import { openTab, userOf, visitorOf } from "./user.ts";

const html = `<img src=x onerror="document.title='run'"><script>alert(1)</script>`;
const oddName = "wallets:<i>a/b?c#d&e=%41";
const oddKey = "<i>../?#&+%";
const connect = ({ port }: ServerProcess) =>
  createClient({ cluster_id: 0n, replica_addresses: [String(port)] });

let browser: Browser;
let page: Page;
let url: string;
let client: ReturnType<typeof connect>;
let odd: Books;
let old: Books;
const faults: string[] = [];

async function fill(): Promise<void> {
  const server = await ServerProcess.start(freshDataFile());
  client = connect(server);
  await fillDemo(await openBooks(client));
  old = await openBooks(client, { book: "old" });
  await fillOldBooks(old);
  odd = await openBooks(client, { book: "odd", by: "<i>till" });
  await odd.define(chart);
  await odd.update(oddName, { title: html, frozen: false });
  await odd.post(oddKey, {
    date: "2024-01-10",
    memo: html,
    tags: { note: "<i>" },
    data: html,
    lines: lines("bank", oddName, "90071992547409931.01 USD"),
  });
  await odd.post("cart", {
    date: "2024-02-01",
    hold: {},
    lines: lines(oddName, "fees", "9.00 USD"),
  });
  await odd.post("..", { date: "2024-02-02", memo: "=1+1", settles: "cart" });
  await odd.post("refund", {
    date: "2024-02-03",
    reverses: "..",
    lines: lines("fees", oddName, "0.05 USD"),
  });
  await odd.post("rent", {
    date: "2024-02-04",
    lines: [...lines("costs", "bank", "20.00 USD"), ...lines("costs", "bank", "1500 JPY")],
  });
  const card = { date: "2024-02-06", lines: lines("costs", "bank", "3.00 USD") };
  await odd.post("card", { ...card, hold: {} });
  await odd.post("tip", { ...card, settles: "card", action: "increase" });
  await odd.post("later", { date: "2024-03-01", lines: lines("bank", "fees", "1.00 USD") });
  ({ url } = await serveHttp([
    "gateway",
    `--addresses=${server.port}`,
    "--listen=0",
    "--timeout=30",
  ]));
}

beforeAll(async () => {
  [browser] = await Promise.all([launchChromium(), fill()]);
  page = await openTab(browser, faults);
});
afterEach(() => expect(faults.splice(0)).toEqual([]));
afterAll(async () => {
  client?.destroy();
  await browser?.close();
  await cleanUp();
});

const { shown, press, follow, search, download } = userOf(() => page);
const { open, look, figureLinks, expectBehind } = visitorOf(
  () => page,
  () => url,
);

const printed = (money: string) =>
  Number.parseFloat(money).toLocaleString("en-US", { minimumFractionDigits: 2 }).replace("-", "−");

async function expectAccessible(): Promise<void> {
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  // Further rows are like the first, and would only take time.
  const findings = await page.evaluate(`
    axe.run({ exclude: "tbody tr:nth-child(n+5)" }, { resultTypes: ["violations"], preload: false })
      .then(({ violations }) => violations
        .filter(({ impact }) => impact === "serious" || impact === "critical")
        .map(({ id, nodes }) => id + ": " + nodes[0].html))`);
  expect.soft(findings, page.url()).toEqual([]);
  expect
    .soft(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), page.url())
    .toBeLessThanOrEqual(0);
}

/** The demo's figures depend on today's date. */
const pages = Object.entries({
  overview: /Assets [\d,.]+ USD.*Expenses [\d,.]+.*Card authorized.*primary/,
  accounts: /shops −?[\d,.]+ bicycles/,
  "account?name=assets:bank": /Operating account.*Daily balance.*Payout.*Minimum 0 USD/,
  "account?name=income": /Balance every \d days.*commission/,
  "names?under=expenses": /expenses:rent/,
  entries: /Sale.*Next page/,
  "entry?book=odd&key=..": /fees 9.00 USD.*Reversals/,
  "entry?key=preorder": /Diver.*1,200.00.*Still held.*Diver's watch 900.00.*Changed by.*Adjusted/,
  holds: /Still held.*Card authorized/,
  "balance-sheet": /Assets ([\d,.]+) .*Liabilities, equity and earnings \1/,
  income: /payroll [\d,]+\.00/,
  "income?columns=month&previousYear=true": /Total Year before Income.*Net income/,
  "trial-balance?match=liabilities:shops:*&byAccountTag=shop": /Movement.*Totals by shop.*coffee/,
  "trial-balance": /Total ([\d,.]+) \1/,
  "postings?types=equity&account=equity": /Total 60,000.00/,
  "search?q=coffee": /Entries with shop=coffee.*liabilities:shops:coffee.*mention “coffee”/,
  "plain-accounts": /Debits posted/,
  transfers: /Pending/,
  cluster: /Healthy/,
  api: /Post an entry/,
  constructor: /No such page/,
});

test.each(
  firstInCi(1, [
    [1280, "light"],
    [390, "dark"],
  ]),
)("every page at %i pixels, %s", async (width, scheme) => {
  await look(width, scheme);
  // The other tests follow links that only the wide layout shows.
  onTestFinished(() => look(1280, "light"));
  for (const [place, content] of pages) {
    expect.soft(await open(place), place).toMatch(content);
    if (place === "api") {
      await page.getByText("Post an entry").click();
      await page.getByText("Only checks the entry.").waitFor();
      await page.locator("summary", { hasText: /^ChartPart/ }).click();
      await page
        .getByRole("row", { name: /^zone .*A new book requires it/ })
        .first()
        .waitFor();
    }
    await expectAccessible();
  }
});

test("users' text stays text, in pages, links and CSV, and amounts stay exact", async () => {
  const expectText = async (text: string) => {
    expect(text).toContain(html);
    expect(await page.locator("main :is(img, script, i)").count()).toBe(0);
  };
  await open("overview");
  await page.getByLabel("Book").selectOption("odd");
  await expectText(await shown());
  await expectText(await follow(html));
  expect(await shown()).toMatch(/90,071,992,547,409,931.01 USD.*10 Jan 2024.*<i>till Not verified/);
  await expectText(await follow(oddName));
  expect(await shown()).toContain("Posted 90,071,992,547,409,922.06 USD");
  expect(await download()).toContain("'=1+1");
  expect(await follow("=1+1")).toMatch(/Partly reversed.*Ends the hold cart.*Reversals.*0.05 USD/);
  expect(await follow("cart")).toMatch(/Held lines Settled.*Never.*Ended by/);
  for (const text of [oddKey, oddName, "note=<i>"]) await expectText(await search(text));
  expect(await search("*=")).toMatch(
    /No match Searched all \d+ accounts.*No match Searched all \d+ entries/,
  );
});

test("parts of holds, force and frozen branches show", async () => {
  expect(await open("entry?key=preorder-less")).toMatch(
    /Released from the hold Adjusted.*Releases part of the hold preorder/,
  );
  expect(await open("entry?key=preorder-chargeback")).toMatch(
    /Posted Forced.*Forced liabilities:shops:watches past limits/,
  );
  expect(await follow("liabilities:shops:watches")).toContain("Incoming 900.00 USD");
  await odd.update("wallets:cold", { frozenBelow: true });
  expect(await open("account?book=odd&name=wallets:cold:new")).toContain(
    "Frozen with wallets:cold",
  );
  expect(await follow("wallets:cold")).toContain("Frozen with all below");
});

test("a group without a type shows its freeze, and a mixed one shows on the debit side", async () => {
  await odd.define({
    accounts: { "shops:*:till": { type: "asset" }, "shops:*:card": { type: "liability" } },
  });
  await odd.update("shops:rome", { frozen: true });
  await odd.update("shops:oslo", { frozenBelow: true });
  expect(await open("account?book=odd&name=shops:rome:till")).toContain("Frozen with shops:rome");
  expect(await follow("shops:rome")).toMatch(/Debits count as positive Frozen/);
  expect(await open("account?book=odd&name=shops:oslo")).toContain("Frozen with all below");
  expect(await open("account?book=odd&name=shops:bern")).not.toContain("Frozen");
});

test("a branch shows its shared limit beside its balance, also if its name is no account", async () => {
  await odd.define({
    accounts: { "credit:*:card": { type: "asset" } },
    shared: { "credit:*": { side: "debit", max: "1000" } },
  });
  expect(await open("account?book=odd&name=credit:acme&currency=USD")).toContain(
    "Posted and incoming 0.00 Shared maximum 1,000.00",
  );
});

test("a shared branch has one sign, and its accounts show what is left of its limits", async () => {
  const books = await openBooks(client, { book: "limits" });
  await books.define({
    ...chart,
    accounts: {
      ...chart.accounts,
      "cards:*:*": { type: "asset" },
      "sellers:*:owes": { type: "asset" },
      "sellers:*:earned": { type: "liability" },
    },
    shared: {
      "cards:*": { side: "debit", max: "800" },
      "sellers:*": { side: "credit", min: "-50" },
    },
  });
  await books.post("fee", { lines: lines("sellers:bob:owes", "fees", "30.00 USD") });
  await books.post("sale", { lines: lines("bank", "sellers:bob:earned", "100.00 USD") });
  await books.post("trip", { lines: lines("cards:acme:ada", "bank", "600.00 USD") });
  await books.post("hotel", { hold: {}, lines: lines("cards:acme:bob", "bank", "50.00 USD") });
  const seller = await open("account?book=limits&name=sellers:bob");
  expect(seller).toMatch(
    /Posted 70.00 USD.*minimum of sellers:bob 120.00 USD.*Closing balance 70.00/,
  );
  expect(seller).not.toContain("−70.00");
  for (const name of ["cards:acme", "cards:acme:ada"]) {
    const text = await open(`account?book=limits&name=${name}`);
    expect(text).toContain("Left now below the maximum of cards:acme 150.00 USD");
    expect(text).not.toContain("Available");
  }
});

test("an account opens in a currency that it has, and names its others", async () => {
  const books = await openBooks(client, { book: "abroad" });
  await books.define(chart);
  await books.post("first", { lines: lines("bank", "fees", "5.00 USD") });
  await books.post("yen", { lines: lines("costs", "wallets:kei:cash", "700 JPY") });
  await books.post("ink", { lines: lines("costs", "bank", "2.00 USD") });
  expect(await open("account?book=abroad&name=wallets:kei:cash")).toContain("Posted 700 JPY");
  expect(await follow("Overview")).toContain("Income 5.00 USD");
  expect(await open("account?book=abroad&name=costs")).toMatch(/Posted 2.00 USD.*postings in JPY/);
  expect(await open("account?book=abroad&name=wallets:kei:cash&currency=USD")).toMatch(
    /Posted 0.00 USD.*postings in JPY/,
  );
  await open("account?book=abroad&name=wallets:kei");
  expect(await follow("700")).toContain("Balance 700 JPY");
});

test("columns cover all time, and a figure's month does not become the period", async () => {
  expect(await open("income?book=old&columns=month")).toMatch(/Account Apr 2015 .* Mar 2017 Total/);
  const [place, figure] = (await figureLinks("tfoot"))[1]!;
  await expectBehind(place, figure);
  expect(await shown()).toContain("1 May 2015 – 31 May 2015");
  expect(await follow("Trial balance")).toContain("All time");
  const { posted } = await old.balance("1000", "USD", { through: "2015-06-30" });
  expect(await follow("By quarter")).toMatch(
    new RegExp(`Account 30 Jun 2015 .* 1000 Title of asset 0 ${printed(posted)} `),
  );
});

test("the keyboard reaches no figure that a wide report covers", async () => {
  await open("income?book=old&columns=month");
  await page.locator("tbody tr.section td a").nth(24).focus();
  expect(await page.evaluate(`document.querySelector(".scroller").scrollLeft`)).toBeGreaterThan(0);
  for (let presses = 0; presses < 24; presses += 1) {
    await page.keyboard.press("Shift+Tab");
    const covered = await page.evaluate(`
      document.querySelector(".tree th").getBoundingClientRect().right -
        document.activeElement.getBoundingClientRect().left`);
    expect(covered).toBeLessThanOrEqual(0);
  }
});

test("a memo keeps its direction, and leaves room for the keys", async () => {
  const books = await openBooks(client, { book: "memos" });
  await books.define(chart);
  const sale = lines("bank", "fees", "1.00 USD");
  await books.post("order-2024-000017", { memo: "long words ".repeat(45), lines: sale });
  await books.post("hebrew", { memo: "שלום world!", lines: sale });
  await open("entries?book=memos");
  const rowsOfKey = `[...document.querySelectorAll("td code")].map((key) => key.getClientRects().length)`;
  expect(await page.evaluate(rowsOfKey)).toEqual([1, 1]);
  expect(await page.locator("a.memo:dir(rtl)").allTextContents()).toEqual(["שלום world!"]);
  await follow("שלום world!");
  expect(await page.locator(".heading :dir(rtl)").allTextContents()).toEqual(["שלום world!"]);
});

nightlyTest("each figure of the reports leads to entries that add up to it", async () => {
  const figures = new Map<string, string>();
  for (const report of ["trial-balance", "balance-sheet", "income"]) {
    await open(`${report}?book=odd&from=2024-02-01&through=2024-02-29`);
    for (const [place, figure] of await figureLinks("table"))
      if (figure !== "0.00") figures.set(place, figure);
  }
  expect([...figures.values()]).toContain("−11.05");
  await odd.post("meanwhile", { date: "2024-02-05", lines: lines("costs", "fees", "7.00 USD") });
  for (const [place, figure] of figures) await expectBehind(place, figure);
});

test("a flat chart of 240 accounts has whole reports, with titles", async () => {
  const { rows } = await old.report("trial-balance", "USD");
  expect(rows.map(({ account }) => account)).toEqual(numbers);
  const texts = (await open("balance-sheet?book=old")) + (await open("income?book=old"));
  for (const { account, title, closing } of rows)
    expect(texts).toContain(`${account} ${title} ${printed(closing)} `);
  expect(await follow("EUR")).toContain("Net income 5.00");
  // The figure covers all pages of its entries.
  expect(await open("postings?book=old&account=1000&types=asset&part=closing")).toMatch(
    new RegExp(`Balance ${printed(rows[0]!.closing)} USD.*Total of this page`),
  );
});

nightlyTest(
  "columns, the year before and excluded tags agree with the library, and with their entries",
  async () => {
    await open("income?book=old&from=2016-04-01");
    await follow("By quarter");
    await follow("Beside the year before");
    await page.getByLabel("Leave out").fill("batch=132, batch=120");
    await page.keyboard.press("Enter");
    const text = await shown();
    const { columns, netIncome } = await old.report("income", "USD", {
      through: "2017-03-31",
      columns: "quarter",
      previousYear: true,
      excludeTags: { batch: ["132", "120"] },
    });
    const figures = [...columns!.map((column) => column.netIncome), netIncome].map(printed);
    expect(text).toContain("Account Apr – Jun 2016 Apr – Jun 2015 Jul – Sep 2016");
    expect(text).toContain(`Net income ${figures.join(" ")}`);
    expect(text).toContain("left out by tag: 2");
    expect(await download()).toContain(columns![1]!.netIncome.split(" ")[0]);
    const links = await figureLinks("tfoot");
    for (const [place, figure] of links.slice(0, 2)) await expectBehind(place, figure);
    const [yearBefore, total] = links.at(-1)!;
    expect(await open(yearBefore)).toContain(`Amount ${total} USD`);
    await press("Period");
    await page.getByLabel("From").fill("2015-04-01");
    await page.getByLabel("Through").fill("2016-03-31");
    await press("Apply");
    await shown();
    expect(await follow("Overview")).toContain(`Net income ${total} USD`);

    const sheet = await old.report("balance-sheet", "USD", { through: "2016-05-31" });
    await open("balance-sheet?book=old&through=2016-05-31&previousYear=true");
    const [retained, , current, before] = await figureLinks("tfoot");
    await expectBehind(current![0], printed(sheet.currentEarnings!));
    await expectBehind(...before!);
    expect(retained![1]).toBe(printed(sheet.retainedEarnings!));
    expect(await open(retained![0])).toContain(`${retained![1]} USD`);
  },
);

test("the entries behind a figure leave out a reversal with its original", async () => {
  const books = await openBooks(client, { book: "reopened" });
  await books.define(chart);
  await books.post("sale", { lines: lines("bank", "fees", "5.00 USD") });
  await books.post("close", { tags: { kind: "end" }, lines: lines("fees", "bank", "5.00 USD") });
  await books.post("reopen", { reverses: "close" });
  await expectBehind("postings?book=reopened&currency=USD&types=income&without=kind=end", "5.00");
  // A trial balance leaves nothing out, and its figures keep the choice for the income statement.
  await open("trial-balance?book=reopened&without=kind=end");
  await expectBehind((await figureLinks("tfoot"))[0]![0], "15.00");
  expect(await follow("Income statement")).toContain("Without kind=end");
});

test("a long report says that it is loading, and leaving the page cancels it", async () => {
  await page.route("**/reports/**", () => {}, { times: 1 });
  await page.goto(`${url}/#/income?byTag=shop`);
  await page.getByText("computing the report").waitFor();
  const cancelled = page.waitForEvent("requestfailed", (sent) => sent.url().includes("byTag=shop"));
  await Promise.all([cancelled, follow("Entries")]);
  await page.unrouteAll();
});

test("a group shows its title, tags and freeze, and hands its tags down", async () => {
  await odd.define({ accounts: { "loans:*:principal": { type: "asset" } } });
  await odd.update("loans:7", { title: "Car loan", tags: { product: "car" }, frozen: true });
  expect(await open("names?book=odd&under=loans")).toContain("7 Frozen Car loan product=car Group");
  expect(await follow("loans:7")).toMatch(/Car loan · Group in loans .* Frozen product=car/);
  expect(await open("account?book=odd&name=loans:7:principal")).toContain(
    "Frozen with loans:7 product=car",
  );
  expect(await open("accounts?book=odd")).toContain("7 Car loan");
});

test("a group has a statement, and shows what was posted to its own name", async () => {
  const books = await openBooks(client, { book: "groups" });
  await books.define(chart);
  await books.post("own", { date: "2024-01-01", lines: lines("bank", "wallets:a", "5.00 USD") });
  await books.post("sub", { date: "2024-02-01", lines: lines("bank", "wallets:a:b", "2.00 USD") });
  const move = lines("wallets:c:cash", "wallets:c:savings", "1.00 USD");
  const moves = await openBooks(client, { book: "moves" });
  await moves.define(chart);
  await moves.post("paid-in", { lines: lines("bank", "wallets:c:cash", "60.00 USD") });
  await Promise.all(
    Array.from({ length: 60 }, (_, at) => moves.post(`move-${at}`, { lines: move })),
  );
  const hiding = await open("account?book=moves&name=wallets:c");
  expect(hiding).toMatch(/Credits count as positive.*paid-in.*60 entries change nothing/);
  expect(hiding).not.toContain("move-");
  await press("Show all");
  expect(await shown()).toMatch(/move-59.*move-0.*paid-in/);
  expect(await open("account?book=groups&name=wallets:a&from=2024-02-01")).toMatch(
    /Posted directly 5.00 b 2.00.*Opening balance 5.00 .* Closing balance 7.00.*sub wallets:a:b bank \+2.00 7.00/,
  );
  await expectBehind((await figureLinks("tbody"))[1]![0], "5.00");
  await follow("Trial balance");
  expect(await download("Download general ledger")).toMatch(/^.*recorded.*\n.*sub.*\n.*sub.*\n$/);
});

nightlyTest(
  "old books get their charts, whose marks and captions are the ledger's amounts",
  async () => {
    const day = (month: number, date: number) =>
      new Date(Date.UTC(2015, 3 + month, date)).toISOString().slice(0, 10);
    const months = Array.from({ length: 24 }, (_, month) => month);
    const expectToScale = (marks: { height: number }[], amounts: string[]) => {
      const [heights, values] = [marks.map(({ height }) => height), amounts.map(Number.parseFloat)];
      const [base, least] = [Math.min(...heights), Math.min(...values)];
      const span = Math.max(...heights) - base;
      expect(span).toBeGreaterThan(100);
      expect(heights).toHaveLength(values.length);
      for (const [at, value] of values.entries()) {
        const wanted = base + (span * (value - least)) / (Math.max(...values) - least);
        expect(Math.abs(heights[at]! - wanted), amounts[at]).toBeLessThanOrEqual(2);
      }
    };
    await look(1280, "light");
    await open("overview?book=old");
    const reports = await Promise.all(
      months.map((month) =>
        old.report("income", "USD", { from: day(month, 1), through: day(month + 1, 0) }),
      ),
    );
    const amounts = [0, 1].flatMap((type) => reports.map(({ totals }) => totals[type]!.amount));
    const bars = [...(await barsOf(page, 0)), ...(await barsOf(page, 1))];
    expectToScale([{ height: 0 }, ...bars], ["0", ...amounts]);
    for (const [at, name] of [
      [0, "Apr 2015"],
      [10, "Feb 2016"],
      [23, "Mar 2017"],
    ] as const)
      expect(await captionAt(page, bars[at]!.x)).toBe(
        `${name} Income ${printed(amounts[at]!)} Expenses ${printed(amounts[24 + at]!)}`,
      );

    // A single month is drawn in the middle.
    await open("overview?book=old&from=2016-02-01&through=2016-02-29");
    expect((await barsOf(page, 0))[0]!.x).toBeGreaterThan(bars[10]!.x);

    await open("account?book=old&name=1000");
    const days = months.map((month) => day(month, 17));
    const since = (date: string) => Date.parse(date) - Date.parse("2015-04-10");
    const points = await lineAt(
      page,
      days.map((date) => since(date) / since("2017-03-31")),
    );
    const balances = await Promise.all(
      days.map(async (through) => (await old.balance("1000", "USD", { through })).posted),
    );
    expectToScale(points, balances);
    expect(await captionAt(page, points[10]!.x)).toBe(
      `10 Feb 2016 Posted ${printed(balances[10]!)}`,
    );
  },
);

test("a payment is found by amount or words, within a period and an account", async () => {
  await open("overview?book=old");
  expect(await search("$1,148.25")).toMatch(/amount 1148.25 .*Voucher for 1050/);
  expect(await search("j-17")).toContain("abroad · J-17");
  expect(await search("EXPENSE 239")).toContain("6975 Title of expense 239");
  await follow("6975");
  await page.getByRole("cell", { name: "1000 Title of asset 0" }).waitFor();
  await follow("Find a payment");
  await page.getByLabel("Words").fill("vouch");
  await press("Find");
  expect(await shown()).toMatch(
    /Total 10 Mar 2017 Voucher for 6975 v239 Posted \S+ USD Searched all/,
  );
  await press("Period");
  expect(await follow("Feb 2017")).toContain("No match");
  expect(await open("search?book=old&amount=much")).toContain("Amount must be");
});

test("a payment is found by a rough amount, and shows the amount that matched", async () => {
  const books = await openBooks(client, { book: "rough" });
  await books.define(chart);
  await books.post("desk", {
    memo: "Oak desk",
    lines: [...lines("costs", "bank", "533.41 USD"), ...lines("costs", "fees", "10.67 USD")],
  });
  await books.post("lamp", { memo: "Lamp", lines: lines("costs", "bank", "520.00 USD") });
  await books.post("rug", { memo: "Rug", lines: lines("costs", "bank", "600.00 USD") });
  await open("overview?book=rough");
  const keys = () => page.locator("td code").allTextContents();
  for (const text of ["533.41", "533", "530-540", "oak 533", "533,41 oak", "oak ~540"]) {
    expect(await search(text), text).toMatch(/Matching amount Total .* \S+ USD 544.08 USD/);
    expect(await keys(), text).toEqual(["desk"]);
  }
  expect(await search("533")).toContain("533.41 USD 544.08 USD");
  expect(await search("533.14")).toContain("No match. Try ~533.14");
  await follow("~533.14");
  expect(await keys()).toEqual(["lamp", "desk"]);
});

test("a search shows how far it got, and continues after a stop or a failure", async () => {
  expect(await open("search?book=old&q=voucher&account=1000")).toContain(
    "50 entries so far, back to 10 Oct 2016",
  );
  await page.route("**/search/**", () => {}, { times: 1 });
  await Promise.all([page.waitForRequest("**/search/**"), press("Search further")]);
  await Promise.all([page.waitForEvent("requestfailed"), press("Stop")]);
  await page.unrouteAll();
  // After an outage it would continue by itself, and take the button away.
  await page.route("**/search/**", (route) => route.fulfill({ status: 500 }), { times: 1 });
  await press("Search further");
  expect(await shown()).toMatch(/status was 500.*50 entries so far/);
  await press("Try again");
  await shown();
  const keys = await page.locator("td code").allTextContents();
  const { items } = await old.findEntries({ text: "voucher", order: "newest" }).page();
  expect(keys).toEqual(items.map(({ key }) => key));
});

test("under a proxy's sub-path, no request or link leaves it", async () => {
  const proxy = createServer(({ url: path = "", headers }, response) => {
    if (!path.startsWith("/ledger/")) faults.push(path);
    request(url + path.replace(/^\/ledger/, ""), { headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
      .on("error", () => response.destroy())
      .end();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  const root = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ledger`;
  await open("overview?book=odd", root);
  await search(oddName);
  expect(await follow(oddName)).toContain("Closing balance");
  expect(await download()).toContain("refund");
  expect(await follow("API reference")).toContain("Post an entry");
  const links = await page.evaluate<string[]>("[...document.links].map((link) => link.href)");
  expect(links.filter((link) => !link.startsWith(`${root}/`))).toEqual([]);
});

nightlyTest("period, moment and currency stay across pages and a reload", async () => {
  await open("entry?book=odd&key=..");
  await page.getByTitle("as known at this moment").click();
  expect(await shown()).not.toContain("Reversals");
  await press("Period");
  await page.getByLabel("From").fill("2024-02-01");
  await page.getByLabel("Through").fill("2024-02-04");
  await expectAccessible();
  await press("Apply");
  await shown();
  await follow("Income statement");
  await page.reload();
  expect(await shown()).toMatch(/1 Feb 2024 – 4 Feb 2024.*Net income 9.00/);
  expect(await download()).not.toContain("costs");
  expect(await follow("Back to now")).toContain("Net income −11.05");
  await page.getByLabel("Currency").selectOption("JPY");
  expect(await shown()).toContain("Net income −1,500 ");
  await press("As known");
  await page.getByLabel("Time in UTC").fill("2020-01-01T10:00");
  await press("Apply");
  expect(await shown()).toMatch(/1 Jan 2020, 10:00:00 UTC.*Nothing to report/);
  expect(await follow("Open holds")).toContain("No open holds");
});

nightlyTest("among more than 1,000 books, one is chosen by typing its name", async () => {
  const items = Array.from({ length: 1001 }, (_, at) => ({ name: at ? `tenant-${at}` : "main" }));
  await open("overview");
  await page.route("**/v1/books", (route) => route.fulfill({ json: { items, complete: true } }));
  await page.reload();
  await page.getByPlaceholder("Name, then Enter").fill("odd");
  await page.keyboard.press("Enter");
  await page.waitForURL(/book=odd/);
  await shown();
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.reload();
  await shown();
});

test("a wrong address says so, and the next one works", async () => {
  expect(await open("account?name=nobody")).toContain("Try again");
  expect(await open("entries?book=none")).toContain("Not found");
  expect(await open("entry?key=none")).toContain("No such entry");
  for (const [place, fault] of [
    ["overview?from=soon", "“from” must be a day"],
    ["transfers?through=2024-02-30", "“through” must be a day"],
    ["postings?part=opening&days=2024-13-01..", "“days” must be a day"],
    ["income?knownAt=never", "“knownAt” must be a time"],
  ] as const) {
    await page.goto(`${url}/#/${place}`);
    await page.getByText(fault).waitFor();
  }
  await follow("Leave it out");
  await page.getByText("Net income").waitFor();
});

nightlyTest("beside thousands of wallets a report is whole, and they come in pages", async () => {
  const books = await openBooks(client, { book: "large" });
  await books.define(chart);
  await Promise.all(
    Array.from({ length: 3100 }, (_, at) =>
      books.post(`k${at}`, { lines: lines("bank", `wallets:w${at}`, "1.00 USD") }),
    ),
  );
  await books.define({ accounts: { "office:*": { type: "expense" } } });
  await books.post("ink", { lines: lines("office:supplies:ink", "fees", "2.00 USD") });
  expect(await open("accounts?book=large")).toMatch(
    /wallets 3,100.00 Income.*office 2.00 supplies 2.00 ink 2.00/,
  );
  await press("Accounts below wallets");
  expect(await shown()).toContain("3,000 more rows");
  expect(await page.locator("tr").count()).toBeLessThan(120);
  await press("Show more");
  expect(await shown()).toContain("2,000 more rows");
  expect(await page.locator("tr", { hasText: /^w\d/ }).count()).toBe(1100);
  expect(await follow("Browse all")).toContain("wallets:w49 ");
  expect(await follow("Next page")).toMatch(/Type wallets:w50 /);
  expect(await search("3099")).toContain("wallets:w3099");
  for (const name of ["bank", "wallets"])
    expect(await open(`account?book=large&name=${name}`)).toMatch(
      /Daily balance .* Posted 3,100.00/,
    );
});

nightlyTest("a ledger without books, whose server and then gateway die", async () => {
  const file = freshDataFile();
  const server = await ServerProcess.start(file);
  const plain = connect(server);
  onTestFinished(() => plain.destroy());
  const [id, kind] = [2n ** 127n, { ledger: 7, code: 1 }];
  await plain.createAccounts([
    { id: 1n, flags: 8, ...kind },
    { id: 2n, ...kind },
  ]);
  await plain.createTransfers([
    { id, debit_account_id: 1n, credit_account_id: 2n, amount: 2n ** 64n + 1n, ...kind },
  ]);
  const { gateway } = await startGateway(server.port);
  expect(await open("overview", gateway.url)).toMatch(/no books.*18,446,744,073,709,551,617/);
  await search(String(id));
  expect(await follow("1701…84105728")).toContain("Debit account 1 Credit account 2");
  await expectAccessible();
  expect(await follow("1")).toMatch(/Debits posted 18,446,744,073,709,551,617.*History/);
  await expectAccessible();
  expect(await open("transfers?through=2020-01-01", gateway.url)).toContain("No transfers");

  const impatient = (await startGateway(server.port, { timeoutMs: 500 })).gateway;
  await server.kill();
  expect(await open("overview", impatient.url)).toMatch(
    /The ledger is unavailable.*Down.*Unreachable/,
  );
  await expectAccessible();
  expect(await follow("API reference")).toContain("Post an entry");
  expect(await follow("Transfers")).toContain("The ledger is unavailable");
  await impatient.stop(0);
  await press("Try again");
  expect(await shown()).toContain("The gateway does not answer");
});

test("signing in and out, with a token for one book that is then revoked", async () => {
  const files = await SecurityFolder.make();
  const owner = { name: "owner", tokens: [digestOf("owner")], admin: "all" };
  const reader = { name: "reader", tokens: [digestOf("secret")], books: { shop: "read" } };
  const server = await ServerProcess.start(freshDataFile(), {
    args: files.withAccess([owner, reader]),
  });
  const { gateway, api } = await startGateway(server.port, {
    tls: (await files.client("gateway")) as TlsOptions,
  });
  await api.with(bearer("owner")).put("/v1/books/shop/chart", chart);
  await api
    .with(bearer("owner"))
    .put("/v1/books/shop/entries/sale", { lines: lines("bank", "fees", "5.00 USD") });
  const enter = async (label: string, text: string) => {
    await page.getByLabel(label).fill(text);
    await page.keyboard.press("Enter");
    return shown();
  };
  expect(await open("overview", gateway.url)).toContain("Sign in");
  expect(await enter("Token", "wrong")).toContain("does not accept");
  await expectAccessible();
  expect(await enter("Token", "secret")).toContain("Net income 5.00 USD");
  expect(await follow("sale")).toContain("owner Verified");
  expect(await follow("Transfers")).toContain("Your token may not read this");
  await follow("Entries");
  expect(await download()).toContain("sale");
  await press("Sign out");
  expect(await enter("Token", "secret")).toMatch(/^Entries.*sale/);
  expect(page.url()).not.toContain("secret");
  files.withAccess([owner]);
  await reload(server);
  // A check may already have noticed it, and taken the menu away.
  expect(await open("accounts", gateway.url)).toContain("does not accept");
});
