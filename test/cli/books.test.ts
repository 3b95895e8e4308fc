/** `pacioli books` against a server. example.test.ts runs it over a file. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { run } from "../../src/cli/run.ts";
import { createClient } from "../../src/client/index.ts";
import { ada, bob, chart, fees, line } from "../books/shop.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { recordingTerminal } from "../support/terminal.ts";

const folder = temporaryFolder();
const memo = '=1+1;@x,"y"\n -2\u001b[2J\u009b\u202e';
let port = 0;
let dataFile = "";
let beforeOrder = "";

function saved(name: string, text: string | Buffer): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

async function command(...args: string[]) {
  const { terminal, printed } = recordingTerminal();
  const place = args.some((arg) => arg.startsWith("--file")) ? [] : [`--addresses=${port}`];
  const code = await run(["books", ...args, ...place], terminal);
  return { code, ...printed };
}

async function printed(...args: string[]): Promise<string> {
  const { out, ...rest } = await command(...args);
  expect(rest).toEqual({ code: 0, error: "" });
  return out;
}

const rowsOf = async (...args: string[]) =>
  (await printed(...args, "--format=csv")).split("\n").slice(1, -1);

beforeAll(async () => {
  const { server, path } = await startFresh({ development: true });
  [port, dataFile] = [server.port, path];
  await printed("define", saved("chart.json", `\ufeff${JSON.stringify(chart)}`));
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  const books = await openBooks(client);
  const lines = [line("bank", ada, 100), line("bank", bob, "5 JPY")];
  beforeOrder = (await books.post("top-up", { date: "2024-01-10", lines })).recorded;
  await books.post("+order", {
    date: "2024-02-29",
    memo,
    tags: { order: "a=7" },
    lines: [line(ada, fees, 4)],
  });
  await books.post("cart", { date: "2024-03-01", hold: {}, lines: [line(ada, bob, 30)] });
  client.destroy();
});
afterAll(cleanUp);

test("prints balances, entries and reports", async () => {
  expect(await rowsOf("balance", "wallets")).toEqual([
    "wallets,5,0,5,JPY,0,credit",
    "wallets,96.00,30.00,66.00,USD,30.00,credit",
  ]);
  for (const time of ["--through=28.2.2024", `--known-at=${beforeOrder}`]) {
    expect(await rowsOf("balances", "wallets", "--depth=1", "--currency=USD", time)).toEqual([
      "wallets,liability,100.00,USD",
    ]);
  }
  expect(await rowsOf("entries", "--held")).toEqual([
    `2024-03-01,cart,held,${ada},${bob},,30.00,USD,,30.00,,,`,
  ]);
  expect(await rowsOf("trial-balance")).toContainEqual(
    expect.stringMatching(/^,total,,104.00,104.00,,USD,/),
  );
  expect(await rowsOf("balance-sheet", "--from=2024-02-01")).toContainEqual(
    expect.stringContaining(`${ada},liability,100.00,4.00,0.00,96.00,USD,96.00,,2024-02-01,,`),
  );
  expect(await printed("income")).toMatch(/ net income +4\.00 {2}USD\n\nknown at \S+Z\n$/);
  expect(JSON.parse(await printed("entries", "--tag=order=8", "--json"))).toEqual([]);
});

test("only posted money is in the column of amounts, whatever happens to a hold", async () => {
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  const books = await openBooks(client, { book: "cards" });
  await books.define(chart);
  const lines = (sum: number) => [line("bank", ada, sum)];
  await books.post("card", { hold: {}, lines: [{ ...line("bank", ada, 50), memo: "=room" }] });
  await books.post("less", { settles: "card", action: "release-part", lines: lines(10) });
  await books.post("more", { settles: "card", action: "increase", lines: lines(7) });
  const force = [{ account: ada, past: ["frozen" as const] }];
  await books.post("some", { settles: "card", action: "capture-part", lines: lines(20), force });
  client.destroy();
  expect((await rowsOf("entries", "--book=cards")).map((row) => row.slice(11))).toEqual([
    `card,held,bank,${ada},,50.00,USD,,27.00,,,'=room`,
    `less,adjusted,bank,${ada},,-10.00,USD,,,release-part,,`,
    `more,adjusted,bank,${ada},,7.00,USD,,,increase,,`,
    `some,posted,bank,${ada},20.00,,USD,,,capture-part,${ada} past frozen,`,
  ]);
});

test("text stays text, and figures stay numbers", async () => {
  const statement = (format: string) =>
    printed("statement", ada, "--from=2024-02-01", `--format=${format}`);
  expect(parse(await statement("csv"))[1]).toEqual([
    "2024-02-29",
    "'+order",
    "-4.00",
    "96.00",
    "USD",
    `'=1+1;'@x,"y"\n' -2\ufffd[2J\ufffd\ufffd`,
    "100.00",
    "",
    fees,
  ]);
  expect((await statement("table")).split(/[\p{Cc}\p{Cf}]/u)).toHaveLength(5);
  const json = await printed("entries", "--tag=order=a=7", "--json");
  expect(json).toMatch(/^[ -~\n]+$/);
  expect(JSON.parse(json)).toMatchObject([{ key: "+order", memo }]);
});

test("imports once after a dry run, and exports without overwriting", async () => {
  const book = "--book=other";
  await printed("define", join(folder, "chart.json"), book);
  const file = saved("rows.csv", "date;debit;credit;amount\n5.1.2024;rent;bank;9,50 USD\n");
  expect(await command("import", file, book, "--dry-run")).toEqual({
    code: 1,
    out: expect.stringMatching(/\nrent +\(not in the chart\)\n/),
    error: expect.stringMatching(
      /line 2: the chart has no account rent; .* 'pacioli books define'\.\n.*booked nothing/,
    ),
  });
  await printed(
    "define",
    saved("part.json", '{ "accounts": { "rent": { "type": "expense" } } }'),
    book,
  );
  expect(await printed("import", file, book, "--dry-run")).toMatch(/\nwould book 1 of 1 row\n$/);
  expect(await printed("import", file, book)).toBe("booked 1 of 1 row\n");
  expect(await printed("import", file, book)).toBe("booked 0 of 1 row; 1 booked earlier\n");
  const journal = join(folder, "other.journal");
  await printed("export", journal, book);
  expect((await command("export", journal)).code).toBe(1);
  expect(readFileSync(journal, "utf8")).toContain("rent  9.50 USD\n    bank  -9.50 USD\n");
  expect(readFileSync(journal, "utf8")).toBe(await printed("export", book));
});

test("next month's rent is booked with a notice, unless --refuse-similar stops it", async () => {
  const book = "--book=rents";
  await printed("define", join(folder, "chart.json"), book);
  const rent = (month: number) =>
    saved("rent.csv", `date,debit,credit,amount,memo\n2024-0${month}-05,bank,${fees},9 USD,Rent\n`);
  await printed("import", rent(1), book);
  expect(await command("import", rent(2), book, "--refuse-similar")).toMatchObject({
    code: 1,
    error: expect.stringMatching(/line 2: .*--book-similar/),
  });
  expect(await command("import", rent(2), book)).toEqual({
    code: 0,
    out: "booked 1 of 1 row\n",
    error: expect.stringMatching(/line 2: it resembles csv-/),
  });
});

test("define refuses a limit that binds nothing, and a dry run names the guards that need a side", async () => {
  const book = "--book=traps";
  const define = (accounts: object, ...more: string[]) =>
    command("define", saved("traps.json", JSON.stringify({ ...chart, accounts })), book, ...more);
  await define({ "cards:*": { type: "asset" }, "sellers:*:earnings": { type: "liability" } });
  await printed("update", "cards:acme:ada", "--max=5", book);
  const bindsNothing = {
    code: 1,
    error: expect.stringContaining("max of cards:acme would not cover cards:acme:*"),
  };
  const limited = { "cards:acme": { type: "asset", max: "9" }, "cards:acme:*": { type: "asset" } };
  expect(await define(limited, "--dry-run")).toMatchObject(bindsNothing);
  await printed("update", "cards:acme", "--max=9", "--exact", book);
  expect(await define({}, "--dry-run")).toMatchObject({
    code: 0,
    error: expect.stringContaining("cards:acme has accounts below it that are outside its max"),
  });
  await printed("update", "cards:acme", "--max=9", book);
  expect(await define({ "sellers:*:owes": { type: "asset" } }, "--dry-run")).toMatchObject({
    code: 0,
    error: expect.stringMatching(/^pacioli: sellers and sellers:\* would allow .* add side/),
  });
});

test("define shows a dry run, ignores an older revision, and reads a file in its encoding", async () => {
  const book = "--book=charts";
  const accounts = { "Bürokasse €": { type: "asset" }, "wallets:*": chart.accounts["wallets:*"] };
  const text = JSON.stringify({ ...chart, accounts, revision: 2 });
  const ansi = saved("ansi.json", Buffer.from(text.replace("€", "\x80"), "latin1"));
  await printed("define", ansi, book, "--encoding=windows-1252");
  for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`, "utf16le")]) {
    expect(await printed("define", saved("same.json", bytes), book, "--dry-run")).toBe(
      "would not change the book charts\n",
    );
  }
  const narrower = '{"zone": "UTC", "accounts": {"wallets:x": {"type": "liability"}}}';
  expect(await command("define", saved("narrower.json", narrower), book, "--dry-run")).toEqual({
    code: 0,
    out: 'zone: "Europe/Berlin" -> "UTC"\ntype of wallets:x: none -> "liability"\nmin of wallets:x: none -> "0"\nwould define the book charts\n',
    error: "",
  });
  expect(await printed("define", saved("old.json", '{"revision": 1, "zone": "UTC"}'), book)).toBe(
    "ignored revision 1, because the book charts has 2\n",
  );
  expect(await rowsOf("balance", "wallets:ada:x", "--exact", "--currency=USD")).toEqual([
    "wallets:ada:x,0.00,0.00,0.00,USD,0.00,credit",
  ]);
});

test("a balance and a statement take a side", async () => {
  expect(await rowsOf("balance", ada, "--side=debit")).toEqual([
    `${ada},0,0,0,JPY,0,debit`,
    `${ada},-96.00,0.00,-96.00,USD,30.00,debit`,
  ]);
  expect(await rowsOf("balance", "*:ada", "--side=credit")).toContain(
    "*:ada,96.00,30.00,66.00,USD,0.00,credit",
  );
  expect(await printed("statement", ada, "--side=debit")).toMatch(
    /debits count as positive.*closing balance +-96\.00/s,
  );
  expect((await command("balance", "*")).error).toContain("add --side=credit if");
});

test("a mistake gets one sentence and no output", async () => {
  const missing = join(folder, "missing.pacioli");
  const mistakes: [string[], string][] = [
    [["report"], "the actions are"],
    [["statement"], "needs an argument"],
    [["find", " "], "must not be empty"],
    [["accounts", " "], "must not be empty"],
    [["statement", "bank"], "choose one with --currency"],
    [["entries", "walets", "--format=csv"], "no account walets"],
    [["entries", "--tag=order"], "NAME=VALUE"],
    [["export", "--from=2024-01-01"], "does not take --from"],
    [["income", "--from=1/2/2024"], "must be a date"],
    [["balances", "--book=none"], "no book 'none'; give --book one of its books ('main'"],
    [["balances", `--file=${missing}`], "does not exist"],
    [["balances", `--file=${dataFile}`], "in use"],
    [["balances", `--file=${missing}`, "--cluster=1"], "not both"],
    [["define", saved("bad.json", "zone: UTC\n"), `--file=${missing}`], "is not JSON"],
    [["define", saved("twice.json", '{"accounts": {"1200": {}, "1200": {}}}')], "1200"],
    [["define", saved("latin.json", Buffer.from('{"zone": "\xfc"}', "latin1"))], "--encoding"],
    [["define", saved("empty.json", "{}"), "--book=none"], "zone must be"],
  ];
  for (const [args, text] of mistakes) {
    const result = await command(...args);
    expect(result).toEqual({ code: 1, out: "", error: expect.stringContaining(text) });
    expect(result.error).toMatch(/^pacioli: .*\n$/);
  }
  expect(existsSync(missing)).toBe(false);
});

test("the error for a missing book names the first few books that exist", async () => {
  const path = join(folder, "several.pacioli");
  const said = async () => (await command("balances", `--file=${path}`)).error;
  const define = async (...names: string[]) => {
    for (const name of names)
      await printed("define", join(folder, "chart.json"), `--file=${path}`, `--book=${name}`);
  };
  await (await openBooks(path)).close();
  expect(await said()).toContain("no book 'main'; check --book, or create it with");
  await define("a", "b");
  expect(await said()).toContain("; give --book one of its books ('a', 'b'), or create it with");
  await define("c", "d", "e", "f", "g");
  expect(await said()).toContain("('a', 'b', 'c', 'd', 'e' and 2 more)");
});
