/** The command and HTTP give the library's reports by dimension, whose rules test/books/ checks. */
import { parse } from "csv-parse/sync";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Books, openBooks, type ReportOptions } from "../../src/books/index.ts";
import { run } from "../../src/cli/run.ts";
import { createClient } from "../../src/client/index.ts";
import { times } from "../books/items.ts";
import { fillLender } from "../books/lender.ts";
import { line } from "../books/shop.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { startGateway } from "./http.ts";

const root = "/v1/books/main";
let port = 0;
let client: ReturnType<typeof createClient>;
let books: Books;

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  books = await openBooks(client);
  await fillLender(books);
  const entry = { date: "2024-05-01", lines: [line("bank", "fees", 1)] };
  await books.postMany(times(9000, (at) => ({ key: `k${at}`, entry })));
});
afterAll(() => {
  client.destroy();
  return cleanUp();
});

/** With `onError`, it runs in a terminal. */
async function command(words: string, onError?: () => void) {
  const result = { code: 0, out: "", error: "" };
  result.code = await run(["books", ...words.split(" "), "--currency=USD", `--addresses=${port}`], {
    out(text) {
      result.out += text;
    },
    error(text) {
      result.error += text;
      onError?.();
    },
    interactive: onError !== undefined,
  });
  return result;
}

test.each<[ReportOptions, string, string, string[]]>([
  [
    { by: { tag: "branch" }, accountTags: { product: "car" } },
    "byTag=branch&accountTag=product=car",
    "--by-tag=branch --account-tag=product=car",
    ["loans:1:interest '=north 8.00", "loans:1:principal  900.00"],
  ],
  [
    { by: { accountTag: "product" }, match: "loans:*:principal", depth: 1 },
    "byAccountTag=product&match=loans:*:principal&depth=1",
    "--by-account-tag=product --match=loans:*:principal --depth=1",
    ["loans car 900.00", "loans home 5000.00"],
  ],
  [
    { tags: { branch: "=north" }, accountTags: { product: "car" } },
    'tags={"branch":"=north"}&accountTags={"product":"car"}',
    "--tag=branch==north --account-tag=product=car",
    ["loans:1:interest undefined 8.00"],
  ],
])("%j is the same everywhere", async (options, query, words, lines) => {
  const { api } = await startGateway(port);
  const report = await books.report("trial-balance", "USD", options);
  const url = `${root}/reports/trial-balance?currency=USD&${encodeURI(query)}`;
  expect((await api.get(url)).body).toEqual(report);
  expect(JSON.parse((await command(`trial-balance ${words} --json`)).out)).toEqual([report]);
  const { out: csv } = await command(`trial-balance ${words} --format=csv`);
  expect((await api.get(`${url}&format=csv`)).body).toBe(csv);
  const rows = parse<Record<string, string>>(csv, { columns: true });
  expect(
    rows.flatMap(({ account, dimension, amount }) =>
      account ? `${account} ${dimension} ${amount}` : [],
    ),
  ).toEqual(lines);
});

test("CSV tells an empty tag from none", async () => {
  await books.update("loans:1", { tags: { product: "car", agent: "" } });
  const { out } = await command("income --by-account-tag=agent --depth=1 --format=csv loans");
  const rows = parse<Record<string, string>>(out, { columns: true });
  expect(rows.slice(0, 3)).toMatchObject([
    { account: "loans", dimension: "", tagged: "true", amount: "8.00" },
    { account: "loans", dimension: "", tagged: "false", amount: "20.00" },
    { account: "", dimension: "", tagged: "", amount: "28.00" },
  ]);
});

test("balances take the tags of names above", async () => {
  const { api } = await startGateway(port);
  const { body } = await api.get(`${root}/balances?currency=USD&accountTag=product=home`);
  expect(body.items).toMatchObject([
    { account: "loans:2:principal" },
    { account: "loans:2:interest" },
  ]);
  const { out } = await command("balances --account-tag=product=home --match=*:*:interest --json");
  expect(JSON.parse(out)).toMatchObject([{ account: "loans:2:interest", posted: "20.00 USD" }]);
});

test("a table says which part of the book it shows", async () => {
  const { out } = await command("income --by-tag=branch --match=loans:* --depth=1");
  expect(out).toContain(
    "Only accounts that match loans:*.\nDivided by the tag branch of entries.\n",
  );
  expect(out).toMatch(
    /\nloans +=north +income .* 8\.00 {2}USD\nloans +\(none\) +income .* 20\.00 /,
  );
  const filtered = await command("income --tag=a=1 --tag=b=2 --account-tag=c=3");
  expect(filtered.out).toContain("Only accounts with c=3.\nOnly entries with a=1 and b=2.\n");
});

test.each(["table", "csv", "json"])(
  "an empty %s report names the other tag filter",
  async (format) => {
    const noteOf = async (words: string) => {
      const { code, out, error } = await command(`${words} --format=${format}`);
      expect(code).toBe(0);
      expect(out).not.toContain("spelling");
      return error;
    };
    expect(await noteOf("income --tag=product=car")).toMatch(
      /no entry .* product=car; .* --account-tag /,
    );
    expect(await noteOf("income --account-tag=product=cars")).toMatch(
      /no account .* product=cars; .* --tag /,
    );
    expect(await noteOf("income --account-tag=product=car --tag=a=1")).toMatch(
      /nothing .* product=car .* a=1 /,
    );
    expect(await noteOf("income --account-tag=product=car")).toBe("");
    expect(await noteOf("income --through=2020-01-01")).toBe("");
    // The tag is on income, for which a balance sheet has no row.
    expect(await noteOf("balance-sheet --account-tag=product=car --match=loans:*:interest")).toBe(
      "",
    );
  },
);

test("two divisions and malformed tags are refused by their names", async () => {
  const { api } = await startGateway(port);
  for (const [query, message] of [
    ["byTag=a&byAccountTag=b", "give byTag or byAccountTag, not both"],
    ["accountTag=car", "accountTag must be NAME=VALUE"],
    ["accountTags=%7B%7D", "accountTags in a query must not be empty"],
  ]) {
    const { status, body } = await api.get(`${root}/reports/income?currency=USD&${query}`);
    expect([status, JSON.stringify(body)]).toEqual([400, expect.stringContaining(message!)]);
  }
  expect((await command("income --by-tag=a --by-account-tag=b")).error).toContain("not both");
  expect((await command("income --account-tag=car")).error).toContain("--account-tag must be");
});

test("a terminal shows the progress, and Ctrl-C cancels the report", async () => {
  const shown = await command("income --by-tag=branch", () => {});
  expect(shown.error).toMatch(/read [\d,]+ records, up to 2024-05-01; Ctrl-C cancels/);
  expect(shown.error.endsWith("\r\x1b[K")).toBe(true);
  expect(await command("income --by-tag=branch")).toEqual({ ...shown, error: "" });
  const others = process.listeners("SIGINT");
  const interrupt = () =>
    process.listeners("SIGINT").find((listener) => !others.includes(listener))?.("SIGINT");
  expect(await command("income --by-tag=branch", interrupt)).toEqual({
    code: 1,
    out: "",
    error: expect.stringContaining("the report was cancelled."),
  });
  expect(process.listeners("SIGINT")).toEqual(others);
});
