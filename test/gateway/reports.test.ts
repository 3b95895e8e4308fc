/** Library, command and HTTP give the same reports, and a large one fits a small heap. */
import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { run } from "../../src/cli/run.ts";
import { createClient } from "../../src/client/index.ts";
import { limits } from "../../src/edges/gateway/limits.ts";
import { openList } from "../../src/tools/restore/undo/list-forms.ts";
import { addMembers, fillCompany, rail, secondYear } from "../books/company.ts";
import { all, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { startGateway } from "./http.ts";
import { readTrialBalances } from "./large-reports.ts";

const members = 120_000;
const root = "/v1/books/main";
const year = `from=${secondYear.from}&through=${secondYear.through}`;
const yearFlags = year.split("&").map((pair) => `--${pair}`);
let port = 0;
let client: ReturnType<typeof createClient>;
let books: Books;
let large: Books;
let onRequest = (): void => {};

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  client = createClient({
    cluster_id: 0n,
    replica_addresses: [port],
    onRequest: () => onRequest(),
  });
  books = await openBooks(client, { by: "clerk" });
  large = await openBooks(client, { book: "large" });
  await Promise.all([books, large].map(fillCompany));
  await addMembers(large, members);
}, 120_000);
afterAll(() => {
  client.destroy();
  return cleanUp();
});

/** Both streams. */
async function printed(...args: string[]): Promise<string> {
  let text = "";
  const out = (more: string): void => {
    text += more;
  };
  await run(["books", ...args, `--addresses=${port}`], { out, error: out, interactive: false });
  return text;
}

/** Compares the three, and returns the rows of the CSV. */
async function sameEverywhere(items: unknown[], path: string, words: string) {
  const { api } = await startGateway(port);
  const args = [...words.split(" "), "--currency=USD", ...yearFlags];
  const url = `${root}/${path}&currency=USD&${year}`;
  const { body } = await api.get(url);
  expect(body.items ?? [body]).toEqual(items);
  expect(JSON.parse(await printed(...args, "--json"))).toEqual(items);
  const csv = await printed(...args, "--format=csv");
  expect((await api.get(`${url}&format=csv`)).body).toBe(csv);
  return parse<Record<string, string>>(csv, { columns: true });
}

test("a report is the same everywhere, and its CSV keeps the columns of 0.2.0 first", async () => {
  const options = {
    columns: "quarter",
    previousYear: true,
    excludeTags: { a: ["1", "2"] },
  } as const;
  const csvOf = async (kind: "income" | "balance-sheet") =>
    sameEverywhere(
      [await books.report(kind, "USD", { ...secondYear, ...options })],
      `reports/${kind}?columns=quarter&previousYear=true&excludeTag=a=1&excludeTag=a=2`,
      `${kind} --per=quarter --previous-year --exclude-tag=a=1 --exclude-tag=a=2`,
    );
  const income = await csvOf("income");
  expect(Object.keys(income[0]!).join()).toMatch(
    /^account,type,opening,debits,credits,closing,currency,/,
  );
  expect(income[3]).toMatchObject({
    ...secondYear,
    title: "'=Sales, net",
    amount: "670.00",
    "2024-Q3": "-30.00",
    "previous 2023-Q2": "5000.00",
  });
  expect((await csvOf("balance-sheet")).slice(-3)).toMatchObject([
    { type: "retained earnings", closing: "", amount: "4900.00", "previous 2024-Q1": "0.00" },
    { type: "current earnings", closing: "", amount: "590.00", "previous 2024-Q1": "4900.00" },
    { type: "net income", closing: "5490.00", other_currencies: "JPY" },
  ]);
});

test("statements and the general ledger are the same everywhere", async () => {
  const group = await all(books.statement("costs", "USD", secondYear));
  expect(
    (await sameEverywhere(group, "accounts/costs/statement?", "statement costs"))[0],
  ).toMatchObject({ opening: "100.00", accounts: rail, counter_accounts: "bank" });
  const entries = await all(books.generalLedger({ ...secondYear, currency: "USD" }));
  const rows = await sameEverywhere(entries, "general-ledger?", "general-ledger");
  expect(rows).toHaveLength(8);
  expect(Object.values(rows[1]!).join("|")).toBe(
    `2024-04-01|sale|1|sales|'=Sales, net|income||700.00|USD|bank|'@Ada||${entries[0]!.recorded}|clerk|false|{"order":"7"}|partly_reversed|||["refund"]|`,
  );
});

test("a table names its period, hides zeros, and says what it leaves out", async () => {
  const table = await printed("income", "--currency=USD", ...yearFlags);
  expect(table).toMatch(/^Income statement in USD, from 2024-04-01 through 2025-03-31\n.* in JPY;/);
  expect(table).toMatch(/\nsales +=Sales, net .* 670\.00 {2}USD\n/);
  expect(table).not.toContain("costs:rent");
  expect(await printed("income", "--zeros", ...yearFlags)).toMatch(/costs:rent/);
  expect((await printed("income")).match(/(?<=statement in )\w+/g)).toEqual(["JPY", "USD"]);
  expect(await printed("income", "--exclude-tag=closing")).toContain("must be NAME=VALUE");
  expect(await printed("statement", "costs:travel")).toMatch(
    /opening balance +0\.00 .*ticket.*closing balance +80\.00/s,
  );
  await books.post("own", { date: "2023-01-01", lines: [line("costs:travel", "bank", 1)] });
  const travel = await printed("statement", "costs:travel");
  expect(travel).toMatch(/debits count as positive.*closing balance +81\.00/s);
  expect(travel).toContain("change nothing are left out (1); --zeros");
  expect(travel).not.toContain("moved");
  expect(await printed("statement", "costs:travel", "--zeros")).toMatch(/moved +0\.00/);
  expect(await printed("statement", "costs:travel", "--exact")).toMatch(/closing balance +1\.00/);
});

test("undo finds the keys in statements and the general ledger, also without their headers", async () => {
  const path = join(temporaryFolder(), "mistakes");
  const texts = [
    await printed("statement", rail),
    await printed("statement", rail, "--format=csv"),
    await printed("general-ledger", rail),
    // As 0.2.0 printed it.
    "date,key,change,balance,currency,memo\n2024-05-02,ticket,80.00,80.00,USD,\n2024-06-03,moved,-20.00,60.00,USD,\n",
  ];
  for (const text of texts.flatMap((whole) => [whole, whole.replace(/.*\n/, "")])) {
    writeFileSync(path, text);
    const rows = (await all((await openList(path)).pages())).flatMap((page) => page.rows);
    expect(
      rows.map(({ names, cells }) => cells[names.indexOf("key")]),
      text,
    ).toEqual(["ticket", "moved"]);
  }
});

test("HTTP pages reports and long statements, and takes a fiscal year", async () => {
  const { api } = await startGateway(port);
  const path = `${root}/reports/trial-balance?currency=USD`;
  const first = (await api.get(`${path}&limit=2`)).body;
  const rest = (await api.get(`${path}&after=${first.next}`)).body;
  expect([...first.rows, ...rest.rows]).toEqual((await api.get(path)).body.rows);
  expect((await api.put(`${root}/chart`, { fiscalYearStart: "07-01" })).status).toBe(204);
  expect((await api.get(`${root}/chart`)).body.fiscalYearStart).toBe("07-01");
  const entry = { lines: [line("bank", "capital", 1)] };
  await books.postMany(Array.from({ length: 150 }, (_, at) => ({ key: `k${at}`, entry })));
  const { body } = await api.get(`${root}/accounts/capital/statement?currency=USD&limit=200`);
  expect([body.items.length, body.next, body.summary.closing]).toEqual([
    150,
    undefined,
    "150.00 USD",
  ]);
});

test("a connection does not count as idle while its report reads the ledger", async () => {
  const { api } = await startGateway(port);
  const timers = vi.spyOn(Socket.prototype, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  await api.get(`${root}/reports/trial-balance?currency=USD&${year}&columns=month`);
  expect(timers.mock.calls.filter(([ms]) => ms === limits.idleMs).length).toBeGreaterThan(12);
});

test("a caller that hangs up stops its report", async () => {
  const { api, gateway, logged } = await startGateway(port, { ledger: client });
  const { socket, answer } = api.raw(
    "GET /v1/books/large/reports/trial-balance?currency=USD&from=2024-01-01&through=2024-12-31&columns=month HTTP/1.1\r\nhost: localhost\r\n\r\n",
  );
  let requests = 0;
  onRequest = () => {
    requests += 1;
    if (requests === 3) socket.destroy();
  };
  await answer;
  await until(
    () => gateway.admission.workBytes === 0,
    () => "the report goes on",
  );
  // The whole report reads 13 lists of at least 30 pages.
  expect(requests).toBeLessThan(50);
  expect(logged).toEqual([]);
});

nightlyTest(
  "three whole trial balances fit a small heap while entries are posted",
  async () => {
    const last = `members:south-0-${members - 1000}`;
    const { rows, postsMs, gateway } = await readTrialBalances(port, "large", last, 64);
    expect(rows).toEqual([members + 5, members + 5, members + 5]);
    expect(postsMs.length).toBeGreaterThan(1);
    expect(await gateway.stop()).toBe(0);
  },
  180_000,
);
