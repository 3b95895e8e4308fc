/** The console filters and divides reports by tags. Any error of a script or of the CSP fails its test. */
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { serveHttp } from "../gateway/command.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { launchChromium } from "./chromium.ts";
import { chart, lines } from "./small-books.ts";
import { openTab, userOf, visitorOf } from "./user.ts";

let browser: Browser;
let page: Page;
let url: string;
let client: ReturnType<typeof createClient>;
const faults: string[] = [];

async function serve(): Promise<void> {
  const { port } = await ServerProcess.start(freshDataFile());
  client = createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  ({ url } = await serveHttp(["gateway", `--addresses=${port}`, "--listen=0", "--timeout=30"]));
}

beforeAll(async () => {
  [browser] = await Promise.all([launchChromium(), serve()]);
  page = await openTab(browser, faults);
});
afterEach(() => expect(faults.splice(0)).toEqual([]));
afterAll(async () => {
  client?.destroy();
  await browser?.close();
  await cleanUp();
});

const { shown, press, follow, download } = userOf(() => page);
const { open, look, figureLinks, expectBehind } = visitorOf(
  () => page,
  () => url,
);

/** Loan 3 has an empty product, and loan 4 has none. The refund takes its project from the entry that it reverses. */
async function fillLender(book: string): Promise<Books> {
  const books = await openBooks(client, { book });
  await books.define({
    ...chart,
    accounts: {
      ...chart.accounts,
      "loans:*:principal": { type: "asset" },
      "loans:*:interest": { type: "income" },
    },
  });
  for (const [at, product] of ["car", "home", "", undefined].entries()) {
    const [loan, size] = [`loans:${at + 1}`, at + 1];
    if (product !== undefined) await books.update(loan, { tags: { product } });
    const lent = lines(`${loan}:principal`, "bank", `${size}000 USD`);
    await books.post(`lent-${size}`, { date: "2024-02-01", lines: lent });
    await books.post(`paid-${size}`, {
      date: "2024-03-01",
      tags: size < 3 ? { project: "web" } : {},
      lines: [
        ...lines("bank", `${loan}:principal`, `${size}00 USD`),
        ...lines("bank", `${loan}:interest`, `${size}0 USD`),
      ],
    });
  }
  const refund = lines("loans:1:interest", "bank", "3 USD");
  await books.post("refund", { date: "2024-03-02", reverses: "paid-1", lines: refund });
  return books;
}

const march = "from=2024-03-01&through=2024-03-31";

test("the form finds what a product earned in a month, and how its principal moved", async () => {
  await fillLender("lender");
  const show = async () => {
    await press("Show");
    return shown();
  };
  await open(`income?book=lender&${march}`);
  await page.getByLabel("Divide by").selectOption({ label: "product (account tag)" });
  expect(await show()).toMatch(
    /Net income 97.00 Empty product 30.00 car 7.00 home 20.00 No product 40.00 .* loans:1:interest car 7.00/,
  );
  await page.getByLabel("Levels").fill("1");
  await page.getByLabel("Divide by").selectOption({ label: "Another entry tag…" });
  await page.getByLabel("Name of the tag").fill("project");
  await show();
  expect(await follow("By month")).toContain("loans web 27.00 27.00 loans No project 70.00 70.00");
  expect(await download()).toMatch(
    /^.*\nloans,.*,web,true,27.00\s+loans,.*,,false,70.00\s+,total income/,
  );

  await follow("Trial balance");
  await look(390, "light");
  onTestFinished(() => look(1280, "light"));
  await press("Filter or divide");
  await page.getByLabel("Only accounts", { exact: true }).fill("loans:*:principal");
  await page.getByLabel("Only accounts tagged").fill("product=car");
  const moved = "Opening balance 1,000.00 Debits 0.00 Credits 100.00 Closing balance 900.00";
  expect(await show()).toContain(moved);
  expect(await shown()).not.toContain("general ledger");
  await look(1280, "light");
  expect(await download()).toMatch(/\nloans:1:principal,asset,1000.00,0.00,100.00,900.00,.*\s+,/);
  expect(await open(page.url().replace(/.*#\/trial-balance/, "balance-sheet"))).toContain(moved);
  await page.getByLabel("Only entries tagged").fill("project");
  expect(await show()).toContain("must be NAME=VALUE");
  expect(await follow("Clear")).toContain("bank");
});

test("a filter that finds nothing says what to try", async () => {
  const books = await fillLender("misled");
  await books.post("cash", { lines: lines("bank", "wallets:ada:cash", "1 USD") });
  expect(await open("income?book=misled&tag=product=car")).toContain(
    "No entry in this report has product=car; check the spelling, or use “Only accounts tagged”.",
  );
  expect(await open("income?book=misled&accountTag=product=cars")).toContain(
    "No account in this report has product=cars; check the spelling, or use “Only entries tagged”.",
  );
  expect(await open("income?book=misled&match=principal")).toContain(
    "No account of the chart matches principal; try loans:*:principal",
  );
  for (const offer of ["loans:*:principal", "wallets:*", "wallets:*:cash"])
    await page.locator(`#offers-match [value="${offer}"]`).waitFor({ state: "attached" });
  expect(await open("account?book=misled&name=principal")).toContain(
    "The chart has no account principal; check the spelling",
  );
});

test("the entries behind a filtered figure obey its filters, with the tags of its moment", async () => {
  const books = await fillLender("retagged");
  const figures = new Map<string, string>();
  for (const [report, within] of [
    ["income?byAccountTag=product", "tbody:last-of-type"],
    ["income?byTag=project&depth=1", "tbody:last-of-type"],
    ["balance-sheet?match=loans:*:principal&tag=project=web&accountTag=product=car", "tbody"],
    ["balance-sheet?match=loans:*:principal&depth=1", ".section"],
  ] as const) {
    await open(`${report}&book=retagged&${march}`);
    for (const [place, figure] of await figureLinks(within)) figures.set(place, figure);
  }
  expect([...figures.values()]).toEqual(
    expect.arrayContaining(["7.00", "30.00", "40.00", "27.00", "70.00", "−100.00", "9,000.00"]),
  );
  await books.update("loans:4", { tags: { product: "car" } });
  for (const [place, figure] of figures) await expectBehind(place, figure);
});

test("the totals of values cover the rows that a long report has not shown yet", async () => {
  const books = await openBooks(client, { book: "many" });
  await books.define(chart);
  await books.update("wallets:w99", { tags: { tier: "gold" } });
  const paid = (at: number) => ({ lines: lines("bank", `wallets:w${at}`, "1.00 USD") });
  await Promise.all(Array.from({ length: 510 }, (_, at) => books.post(`k${at}`, paid(at))));
  const text = await open("balance-sheet?book=many&byAccountTag=tier");
  expect(text).toMatch(/Liabilities 510.00 gold 1.00 No tier 509.00 .* 11 more rows/);
  expect(text).not.toContain("wallets:w99 ");
  await press("Show more");
  expect(await shown()).toContain("wallets:w99 gold 1.00");
});
