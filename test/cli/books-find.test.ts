/** The command and the gateway find the same as the library, whose rules test/books/find.test.ts checks. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { CommandError } from "../../src/cli/command-error.ts";
import { run } from "../../src/cli/run.ts";
import { createClient } from "../../src/client/index.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { startGateway } from "../gateway/http.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";

let port = 0;
beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  const books = await openBooks(client);
  await books.define(chart);
  const entry = { date: "2024-01-01", lines: [line("bank", bob, 1)] };
  await books.postMany(Array.from({ length: 5100 }, (_, at) => ({ key: `k${at}`, entry })));
  await books.post("a", { date: "2024-02-01", memo: "Rent", lines: [line("bank", ada, 1250)] });
  await books.post("b", { date: "2024-03-01", memo: "Rent", lines: [line("bank", bob, 900)] });
  await books.update(ada, { title: "=Corner café" });
  client.destroy();
});
afterAll(cleanUp);

async function command(words: string, interactive = false, more: Partial<Terminal> = {}) {
  const out: string[] = [];
  const error: string[] = [];
  const code = await run(["books", ...words.split(" "), "--format=csv", `--addresses=${port}`], {
    out: (text) => out.push(text),
    error: (text) => error.push(text),
    interactive,
    ...more,
  });
  return { code, rows: out.join("").split("\n").slice(1, -1), error: error.join("") };
}

test.each([
  ["rent", ["a", "b"]],
  ["rent --from=2024-02-02", ["b"]],
  [`rent --account=${ada}`, ["a"]],
  ["--amount=1250", ["a"]],
  ["--amount=1,250.00", ["a"]],
  ["--amount=1.250,00", ["a"]],
  ["--amount=900,00", ["b"]],
  ["rent --amount=1", []],
])("books find %s", async (words, keys) => {
  const { rows, ...rest } = await command(`find ${words}`);
  expect(rest).toEqual({ code: 0, error: "" });
  expect(rows.map((row) => row.split(",")[1])).toEqual(keys);
});

test("the command shows its progress, refuses an unclear amount, and finds titles", async () => {
  expect((await command("find rent", true)).error).toMatch(
    /found 0 in [\d,]+ entries, up to 2024-01-01/,
  );
  expect(await command("find --amount=1,250")).toEqual({
    code: 1,
    rows: [],
    error: expect.stringContaining('such as "1250.50"'),
  });
  expect((await command("accounts cafe")).rows).toEqual([`${ada},liability,'=Corner café`]);
});

const incomplete = expect.stringMatching(/^"INCOMPLETE/);

test("Ctrl-C prints the matches so far, and says that more may follow", async () => {
  const others = process.listeners("SIGINT");
  let told = "";
  const error = (text: string): void => {
    told += text;
    process.listeners("SIGINT").find((listener) => !others.includes(listener))?.("SIGINT");
  };
  expect(await command("find k7", true, { error })).toMatchObject({
    code: 1,
    rows: [expect.stringContaining(",k7,"), incomplete],
  });
  expect(told).toMatch(/cancelled after [\d,]+ entries, up to 2024-01-01/);
  expect(process.listeners("SIGINT")).toEqual(others);
});

test("a long output ends with its reader, and one that fails halfway says so", async () => {
  const { code, rows } = await command("general-ledger", false, { wantsMore: async () => false });
  expect(code).toBe(0);
  expect(rows.length).toBeLessThan(1000);
  const wantsMore = () => Promise.reject(new CommandError("it broke."));
  expect(await command("general-ledger", false, { wantsMore })).toMatchObject({
    code: 1,
    rows: [...rows, incomplete],
  });
});

test("over HTTP, each request scans one stretch", async () => {
  const { api } = await startGateway(port, { timeoutMs: 60_000 });
  const search = (query: string) => api.get(`/v1/books/main/search/${query}`);
  const query = "entries?text=rent&amount=900+USD";
  let { body } = await search(query);
  expect(body).toMatchObject({ items: [], reached: "2024-01-01" });
  while (body.next) ({ body } = await search(`${query}&after=${body.next}`));
  expect(body.items).toMatchObject([{ key: "b" }]);
  expect((await search("accounts?text=corner")).body).toMatchObject({ items: [{ name: ada }] });
  expect((await search("entries?amount=much")).status).toBe(400);
});
