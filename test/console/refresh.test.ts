/** The ledger changes or fails while the console is open. No test reloads the tab, and each has a ledger of its own. */
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { serveHttp } from "../gateway/command.ts";
import { Api, startGateway } from "../gateway/http.ts";
import { cleanUp, freshDataFile, ServerProcess, shell } from "../support/processes/server.ts";
import { launchChromium } from "./chromium.ts";
import { openTab, userOf } from "./user.ts";

const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, sales: { type: "income" } },
};
const sale = (amount: string, memo = "Sale") => ({
  memo,
  lines: [{ debit: "bank", credit: "sales", amount: `${amount} USD` }],
});

let browser: Browser;
let page: Page;
let server: ServerProcess;
let gateway: Awaited<ReturnType<typeof serveHttp>>;
const faults: string[] = [];
const { shown, untilShown, press, follow, search, download } = userOf(() => page);

beforeAll(async () => {
  browser = await launchChromium();
});
beforeEach(async () => {
  [page, server] = await Promise.all([
    openTab(browser, faults),
    ServerProcess.start(freshDataFile()),
  ]);
  gateway = await serveHttp([
    "gateway",
    `--addresses=${server.port}`,
    "--listen=0",
    "--timeout=30",
  ]);
});
afterEach(async () => {
  await page.close();
  await cleanUp();
  expect(faults.splice(0)).toEqual([]);
});
afterAll(() => browser?.close());

async function write(method: string, path: string, body: unknown): Promise<void> {
  const { status } = await new Api(gateway.url).send(method, `/v1/books/${path}`, body);
  expect(status).toBeLessThan(300);
}

const post = (key: string, entry: unknown) => write("PUT", `shop/entries/${key}`, entry);

async function openShop(): Promise<void> {
  await write("PUT", "shop/chart", chart);
  await post("first", sale("12.50"));
}

async function open(place: string): Promise<string> {
  await page.goto(`${gateway.url}/#/${place}`);
  return shown();
}

/** As when the tab comes back into view. It saves the wait for the next check. */
const comeBack = () => page.evaluate(`document.dispatchEvent(new Event("visibilitychange"))`);

test("an empty ledger offers commands, and shows their entry by itself", async () => {
  expect(await open("overview")).toContain("no books yet");
  const commands = await page.innerText("main pre");
  expect(shell(`export no_proxy='*'\n${commands}`).stdout).toContain('"key":"sale-1"');
  await untilShown(/Income 12.50 USD.*First sale/);
  expect(await follow("Entries")).toContain("First sale");
});

test("a first entry and a later book appear, and a copied link keeps its book", async () => {
  await write("PUT", "shop/chart", chart);
  expect(await open("entries")).toContain("No entries");
  await post("first", sale("12.50"));
  await comeBack();
  await untilShown("12.50 USD");
  await follow("Sale");
  const copied = page.url();
  await write("PUT", "main/chart", chart);
  await follow("Overview");
  await untilShown(/shop main/, "nav select");
  expect(await shown()).toContain("Income 12.50 USD");
  expect(await open("entries")).toContain("No entries");
  await page.goto(copied);
  expect(await shown()).toContain("bank sales 12.50 USD");
});

test("asking again reads again, and Refresh tells of changes", async () => {
  await openShop();
  await open("overview");
  expect(await search("teapot")).toMatch(/mention “teapot” No match/);
  await post("second", sale("1.00", "Teapot"));
  await press("Find");
  expect(await shown()).toContain("Teapot second");
  await post("third", sale("2.00", "Teapot"));
  expect(await search("teapot")).toContain("Teapot third");

  expect(await follow("Income statement")).toContain("Net income 15.50");
  await post("fourth", sale("4.00"));
  expect(await follow("Income statement")).toContain("Net income 19.50");
  expect(await page.innerText(".toolbar")).not.toContain("New changes");
  await post("fifth", { ...sale("8.00"), date: "2020-01-01" });
  await comeBack();
  await untilShown("New changes", ".toolbar");
  expect(await shown()).toContain("Net income 19.50");
  await press("Refresh");
  expect(await shown()).toContain("Net income 27.50");
  expect(await page.innerText(".toolbar")).not.toContain("New changes");
});

test("every download has the figures on the screen", async () => {
  await openShop();
  for (const [index, [place, button]] of [
    ["income", "Download CSV"],
    ["balance-sheet?columns=month", "Download CSV"],
    ["trial-balance", "Download general ledger"],
    ["account?name=bank", "Download CSV"],
    ["entries", "Download CSV"],
  ].entries()) {
    await open(place!);
    const before = await download(button);
    await post(`later-${index}`, sale("1.00"));
    expect(await download(button), place).toBe(before);
    await press("Refresh");
    await shown();
    expect(await download(button), place).not.toBe(before);
  }
});

test("a statement pages both ways, at one moment and with its summary", async () => {
  await write("PUT", "shop/chart", chart);
  const entries = Array.from({ length: 120 }, (_, at) => ({ key: `k${at}`, ...sale("1.00") }));
  await write("POST", "shop/entries", { entries });
  await open("account?name=bank");
  await post("later", sale("5.00"));
  await page.getByRole("button", { name: "Download CSV" }).focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  const second = /Closing balance 120.00 .*Balance \d+ \w+ \d+ Sale k69 /;
  expect(await shown()).toMatch(second);
  expect(await follow("Next page")).toMatch(/Closing balance 120.00 .* k19 .*End of the list/);
  expect(await follow("Previous page")).toMatch(second);
  expect(await follow("First page")).toMatch(/Closing balance 125.00 .* later /);
});

test("a gateway that hangs is not healthy, and its pages come when it goes on", async () => {
  await openShop();
  await open("cluster");
  await untilShown(/Healthy.*Last checked at \d+ \w+ \d+, [\d:]+ UTC/);
  gateway.child.kill("SIGSTOP");
  try {
    await untilShown(/Does not answer.*Last checked at/);
    await page.getByRole("link", { name: "Entries" }).click();
    await page.waitForURL(/entries/);
    await untilShown("The gateway does not answer");
  } finally {
    gateway.child.kill("SIGCONT");
  }
  await untilShown(/^Entries.*12.50 USD/);
  await untilShown("Cluster Healthy", "nav");
});

test("a page that was opened during an outage comes by itself, with its menu", async () => {
  await openShop();
  const impatient = (await startGateway(server.port, { timeoutMs: 2000 })).gateway;
  server.signal("SIGSTOP");
  try {
    await page.goto(`${impatient.url}/#/income`);
    await untilShown("The ledger is unavailable");
  } finally {
    server.signal("SIGCONT");
  }
  await untilShown("Net income 12.50");
  await untilShown(/shop.*Trial balance/, "nav");
});

test("a part of a page and a search go on after a lost connection", async () => {
  await openShop();
  for (const [place, requests, text] of [
    ["income", "**/reports/**", "Net income 12.50"],
    ["search?amount=12", "**/search/**", "Sale first"],
  ] as const) {
    await page.route(requests, (route) => route.abort());
    await page.goto(`${gateway.url}/#/${place}`);
    await untilShown("The gateway does not answer");
    await page.unroute(requests);
    await comeBack();
    await untilShown(text);
  }
});
