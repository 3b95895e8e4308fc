/** One Chromium drives the built console against real servers. Any error of a script or of the CSP fails its test. */
import { readFileSync } from "node:fs";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { fillDemo } from "../../src/demo/marketplace.ts";
import { digestOf, reload, SecurityFolder } from "../access/secured.ts";
import { serveHttp } from "../gateway/command.ts";
import { bearer, startGateway } from "../gateway/http.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../process/server.ts";
import { launchChromium, settled } from "./chromium.ts";

const html = `<img src=x onerror="document.title='run'"><script>alert(1)</script>`;
const oddName = "wallets:<i>a/b?c#d&e=%41";
const oddKey = "<i>../?#&+%";
const chart = {
  zone: "Europe/Berlin",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    costs: { type: "expense" },
    "wallets:*": { type: "liability" },
  },
} as const;
const lines = (debit: string, credit: string, amount: string) => [{ debit, credit, amount }];
const connect = ({ port }: ServerProcess) =>
  createClient({ cluster_id: 0n, replica_addresses: [String(port)] });

let browser: Browser;
let page: Page;
let url: string;
let client: ReturnType<typeof connect>;
let odd: Books;
const faults: string[] = [];

async function fill(): Promise<void> {
  const server = await ServerProcess.start(freshDataFile());
  client = connect(server);
  await fillDemo(await openBooks(client));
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
  page = await browser.newPage({ timezoneId: "America/Los_Angeles" });
  page.setDefaultTimeout(120_000);
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
      faults.push(message.text());
  });
  page.on("request", (request) => {
    if (request.method() !== "GET" || !request.url().startsWith("http://127.0.0.1:"))
      faults.push(request.url());
  });
});
afterEach(() => expect(faults.splice(0)).toEqual([]));
afterAll(async () => {
  client?.destroy();
  await browser?.close();
  await cleanUp();
});

/** The text of the finished page. */
async function shown(): Promise<string> {
  await settled(page);
  // biome-ignore lint/performance/useDomNodeTextContent: hidden text must not count.
  return (await page.innerText("main")).replace(/\s+/g, " ");
}

async function open(place: string, origin = url): Promise<string> {
  await page.goto(`${origin}/#/${place}`);
  return shown();
}

async function follow(name: string): Promise<string> {
  await page.getByRole("link", { name, exact: true }).first().press("Enter");
  return shown();
}

const press = (name: string) => page.getByRole("button", { name }).first().press("Enter");

async function search(text: string): Promise<string> {
  await page.keyboard.press("/");
  await page.keyboard.insertText(text);
  await page.keyboard.press("Enter");
  return shown();
}

async function download(): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent("download"), press("Download CSV")]);
  return readFileSync(await file.path(), "utf8");
}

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

async function look(width: number, colorScheme: "light" | "dark"): Promise<void> {
  await page.setViewportSize({ width, height: 800 });
  await page.emulateMedia({ colorScheme });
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
  "balance-sheet": /Assets ([\d,.]+) .*Liabilities, equity and net income \1/,
  income: /payroll [\d,]+\.00/,
  "trial-balance": /Total ([\d,.]+) \1/,
  "postings?types=equity&account=equity": /Total 60,000.00/,
  "search?q=coffee": /liabilities:shops:coffee.*Entries with shop=coffee/,
  "plain-accounts": /Debits posted/,
  transfers: /Pending/,
  cluster: /Healthy/,
  api: /Post an entry/,
  constructor: /No such page/,
});

test.each([
  [390, "dark"],
  [1280, "light"],
] as const)("every page at %i pixels, %s", async (width, scheme) => {
  await look(width, scheme);
  for (const [place, content] of pages) {
    expect.soft(await open(place), place).toMatch(content);
    if (place === "api") {
      await page.getByText("Post an entry").click();
      await page.getByText("Only checks the entry.").waitFor();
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
  expect(await search("*=")).toContain("Nothing found");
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

test("each figure of the reports leads to entries that add up to it", async () => {
  const figures = new Map<string, string>();
  for (const report of ["trial-balance", "balance-sheet", "income"]) {
    await open(`${report}?book=odd&from=2024-02-01&through=2024-02-29`);
    const found = await page.evaluate<[string, string][]>(
      `[...document.querySelectorAll("td.number a")].map((a) => [a.hash.slice(2), a.text])`,
    );
    for (const [place, figure] of found) if (figure !== "0.00") figures.set(place, figure);
  }
  expect([...figures.values()]).toContain("−11.05");
  await odd.post("meanwhile", { date: "2024-02-05", lines: lines("costs", "fees", "7.00 USD") });
  for (const [place, figure] of figures)
    expect((await open(place)).split("Total ")[1], place).toBe(figure);
});

test("period, moment and currency stay across pages and a reload", async () => {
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

test("a wrong address says so, and the next one works", async () => {
  expect(await open("account?name=nobody")).toContain("Try again");
  expect(await open("entries?book=none")).toContain("Not found");
  expect(await open("entry?key=none")).toContain("No such entry");
  expect(await open("income?from=soon")).toContain("must be a day");
  expect(await open("income?knownAt=never")).toContain("This address cannot be shown");
  await page.goto(`${url}/#/income`);
  await page.getByText("Net income").waitFor();
});

test("a large branch shows names before sums, and only a page of its children", async () => {
  const books = await openBooks(client, { book: "large" });
  await books.define(chart);
  await Promise.all(
    Array.from({ length: 3100 }, (_, at) =>
      books.post(`k${at}`, { lines: lines("bank", `wallets:w${at}`, "1.00 USD") }),
    ),
  );
  await page.route(
    "**/reports/**",
    async (route) => {
      await page.getByRole("link", { name: "wallets" }).waitFor();
      await route.continue();
    },
    { times: 1 },
  );
  expect(await open("accounts?book=large")).toContain("wallets 3,100.00");
  await press("Accounts below wallets");
  expect(await shown()).toContain("3,000 more rows");
  expect(await page.locator("tr").count()).toBeLessThan(120);
  expect(await follow("Browse all")).toContain("wallets:w49 ");
  expect(await follow("Next page")).toMatch(/Type wallets:w50 /);
  expect(await search("w3099")).toContain("wallets:w3099");
  for (const name of ["bank", "wallets"])
    expect(await open(`account?book=large&name=${name}`)).toMatch(
      /Daily balance .* Posted 3,100.00/,
    );
});

test("a ledger without books, whose server and then gateway die", async () => {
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
  expect(await follow("Accounts")).toContain("does not accept");
});
