/** The actions of `pacioli books` that write: a dry run tells the truth, and a repeated command changes nothing. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { actionOf, actions, booksOptions } from "../../src/cli/books/syntax.ts";
import { parseOptions } from "../../src/cli/options.ts";
import { createClient } from "../../src/client/index.ts";
import { ada, all, bob, chart, fees, line } from "../books/shop.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, pacioli, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { wordsOf } from "../support/shell-words.ts";

const folder = temporaryFolder();
let client: ReturnType<typeof createClient>;
let books: Books;
let port = 0;
let book = 0;

async function fill(target: Books): Promise<void> {
  await target.define(chart);
  await target.post("top-up", { date: "2024-01-10", lines: [line("bank", ada, 100)] });
  await target.post("order", { date: "2024-02-10", lines: [line(ada, fees, 10)] });
  await target.post("cart", { hold: {}, lines: [line(ada, bob, 30)] });
  await target.lock({ through: "2024-01-31" });
}

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  client = createClient({ cluster_id: 0n, replica_addresses: [port] });
});
beforeEach(async () => {
  book += 1;
  books = await openBooks(client, { book: `b${book}` });
  await fill(books);
});
afterAll(() => {
  client.destroy();
  return cleanUp();
});

const command = (text: string) =>
  pacioliHere(["books", ...wordsOf(text), `--addresses=${port}`, `--book=b${book}`]);

/** Runs it as a dry run, for real, and again. */
async function change(text: string): Promise<string> {
  const before = await all(books.records());
  const dry = await command(`${text} --dry-run`);
  expect(await all(books.records())).toEqual(before);
  const real = await command(text);
  expect(real.status, real.stderr).toBe(0);
  expect(dry.stdout).toMatch(/^would /m);
  expect({ ...dry, stdout: dry.stdout.replace(/^would (\w+?)e? /m, "$1ed ") }).toEqual(real);
  const after = await all(books.records());
  expect(after.length).toBeGreaterThan(before.length);
  expect((await command(text)).status).toBe(0);
  expect(await all(books.records())).toEqual(after);
  return real.stdout + real.stderr;
}

const move = (debit: string, credit: string, amount: number) =>
  `--debit=${debit} --credit=${credit} --amount='${amount} USD'`;

test("post books the lines of its options", async () => {
  const text = `post sale ${move("bank", bob, 5)} --credit=${fees} --amount=7 --currency=JPY --date=29.2.2024 --memo=Sale --tag=a=b --by=clerk`;
  await change(text);
  expect(await books.entry("sale")).toMatchObject({
    lines: [line("bank", bob, 5), line("bank", fees, "7 JPY")],
    date: "2024-02-29",
    memo: "Sale",
    tags: { a: "b" },
    by: "clerk",
  });
  await change("reverse sale --date=2024-02-29");
  expect((await command(`${text} --dry-run`)).stdout).toContain(
    "changed nothing; booked earlier: sale, dated 2024-02-29 (reversed)",
  );
  expect(JSON.parse((await command(`${text} --json`)).stdout)).toMatchObject({
    replayed: true,
    dryRun: false,
  });
});

test("post takes any entry from a file, and no option overrides it unseen", async () => {
  const path = join(folder, "entry.json");
  writeFileSync(path, JSON.stringify({ hold: {}, memo: "Deposit", lines: [line(ada, bob, 1)] }));
  expect((await command(`post deposit '${path}' --memo=x`)).stderr).toContain("give the memo");
  expect(await change(`post deposit '${path}' --date=2024-03-01`)).toContain("2024-03-01 (held)");
});

test("a missing value in a file or a key books nothing", async () => {
  const path = join(folder, "missing.json");
  const lines = [line(ada, bob, 1)];
  for (const [key, entry, message] of [
    ["k", { reverses: "order", lines: null }, "lines in an entry must not be null"],
    ["k", { hold: null, lines }, "hold in an entry must not be null"],
    ["invoice-null", { lines }, "as if a value were missing"],
  ] as const) {
    writeFileSync(path, JSON.stringify(entry));
    expect((await command(`post ${key} '${path}'`)).stderr).toContain(message);
    expect(await books.entry(key)).toBeUndefined();
  }
});

test("post names the accounts that it opens", async () => {
  const text = `post typo ${move("bank", "wallets:Ada", 1)} --amount='2 USD'`;
  expect(JSON.parse((await command(`${text} --dry-run --json`)).stdout).newAccounts).toEqual([
    { name: "wallets:Ada", currency: "USD" },
  ]);
  expect((await change(text)).match(/^new .*/gm)).toEqual(["new account in USD: wallets:Ada"]);
  expect((await command(text)).stdout).not.toContain("new account");
});

test("reverse takes back a part, and then the rest", async () => {
  await change(`reverse order --key=refund ${move(fees, ada, 4)} --date=2024-02-11`);
  await books.lock({ through: "2024-02-29" });
  expect(await change("reverse order")).toContain("its month keeps its figures");
  await books.lock({ through: "2024-01-31", reopen: true });
  expect((await command("reverse order")).stdout).toContain("changed nothing");
  expect((await books.entry("reversal:order"))!.lines).toEqual([line(fees, ada, 6)]);
});

test.each([
  ["capture", "62.00 USD"],
  [`capture ${move(ada, bob, 1)}`, "84.00 USD"],
  ["release", "85.00 USD"],
])("settle changes a hold in parts, and ends it with %s", async (end, posted) => {
  await change(`settle cart --action=capture-part --key=a ${move(ada, bob, 5)}`);
  await change(`settle cart --action=release-part --key=b ${move(ada, bob, 3)}`);
  await change(`settle cart --action=increase --key=c ${move(ada, bob, 1)}`);
  await change(`settle cart --action=${end}`);
  expect(await books.balance(ada, "USD")).toMatchObject({ posted, held: "0.00 USD" });
  const other = end === "release" ? "capture" : "release";
  expect((await command(`settle cart --action=${other}`)).status).toBe(1);
});

test("a lock moves back only with --reopen", async () => {
  await change("lock --through=2024-02-29");
  expect((await command("lock --through=2024-01-15")).stdout).toMatch(
    /^changed nothing.*2024-02-29/,
  );
  await change("lock --through=2024-01-15 --reopen");
  expect((await books.chart())!.lockedThrough).toBe("2024-01-15");
});

test("update keeps the tags and limits that it does not name", async () => {
  await change(`update ${ada} --title=Ada --tag=a=1 --tag=b=2 --max=500.00 --min='-20.00 USD'`);
  await change(`update ${ada} --tag=c=3 --unset=tag:a --unset=title --max='900 USD' --frozen=on`);
  await books.define({ revision: 1, accounts: { "wallets:*": { min: "-1" } } });
  expect(await books.account(ada)).toEqual({
    name: ada,
    version: expect.any(String),
    type: "liability",
    tags: { b: "2", c: "3" },
    min: { USD: "-20.00", JPY: "-1" },
    max: { USD: "900", JPY: "500" },
    frozen: true,
  });
  await change(`update ${ada} --unset=min --frozen=off`);
  expect(await books.account(ada)).toMatchObject({ min: "-1", frozen: false });
  await change("update wallets --frozen-below=on");
  expect((await command(`post x ${move("bank", bob, 1)}`)).stderr).toContain("is frozen");
});

test("update --if-version is refused once the settings have changed", async () => {
  const version = /^version: (.*)$/m.exec((await command(`account ${ada}`)).stdout)![1];
  await change(`update ${ada} --frozen=on --if-version=${version}`);
  const { stderr } = await command(`update ${ada} --frozen=off --if-version=${version}`);
  expect(stderr).toContain("have changed since");
  expect(await books.account(ada)).toMatchObject({ frozen: true });
});

test("update --exact spares the accounts below, and a dry run of define says so", async () => {
  await change(`post first ${move("bank", `${ada}:cash`, 1)}`);
  await change(`update ${ada} --frozen=on --exact`);
  await change(`post second ${move("bank", `${ada}:cash`, 1)}`);
  const { missBelow } = await books.define({}, { dryRun: true });
  expect(missBelow).toEqual([{ account: ada, fields: ["frozen"] }]);
  await change(`update ${ada} --frozen=on`);
  expect((await command(`post x ${move("bank", `${ada}:cash`, 1)}`)).stderr).toContain("is frozen");
});

test("updates at the same time keep each other's tags and limits", async () => {
  const changes = ["--tag=a=1 --max='9 USD'", "--tag=b=2 --max='8 JPY'", "--tag=c=3", "--tag=d=4"];
  const results = await Promise.all(changes.map((text) => command(`update ${ada} ${text}`)));
  expect(results.map(({ status }) => status)).toEqual([0, 0, 0, 0]);
  expect(await books.account(ada)).toMatchObject({
    tags: { a: "1", b: "2", c: "3", d: "4" },
    max: { USD: "9", JPY: "8" },
  });
});

test("a limit that equals the chart's stays when the chart changes", async () => {
  await change(`update ${ada} --min='0 USD'`);
  await books.define({ revision: 1, accounts: { "wallets:*": { min: "-1" } } });
  expect((await books.account(ada))!.min).toEqual({ USD: "0", JPY: "-1" });
});

test("a dry run is refused in the same words as the command, and neither changes anything", async () => {
  const before = await all(books.records());
  for (const [text, words] of [
    ["post x", "needs --debit"],
    [`post x ${move(ada, bob, 61)}`, "its minimum"],
    [`post x ${move(ada, "bnak", 1)}`, "pacioli books define"],
    [`post x ${move(ada, bob, 1)} --date=2024-01-31`, "--reopen"],
    [`post x ${move(ada, bob, 1)} --date=01/02/2024`, "--date must be"],
    [`post x ${move(ada, bob, 1)} --credit=bank`, "each line needs"],
    [`post x ${move(ada, bob, 1)} --amount=1,200`, "thousands"],
    [`post x ${move(ada, bob, 1)} --amount=5`, "--currency"],
    [`post x ${move(ada, bob, 1.001)}`, "more decimals"],
    [`post order ${move(ada, bob, 1)}`, `with lines[0].credit "${fees}", which is now "${bob}"`],
    ["reverse order --amount=5", "each line needs"],
    ["reverse order --currency=JPY", "leave it out"],
    ["reverse order top-up", "extra argument"],
    [`reverse order ${move(fees, ada, 1)}`, "--key"],
    [`reverse ${"k".repeat(256)}`, "--key"],
    ["reverse order", "give --date=2024-02-10"],
    ["reverse none", "no entry"],
    ["settle cart", "needs --action"],
    ["settle cart --action=increase", "needs --debit"],
    [`settle cart --action=release ${move(ada, bob, 1)}`, "release-part"],
    ["settle order --action=capture", "no hold"],
    ["lock", "--through="],
    ["lock --through=2200-01-01", "has not begun"],
    ["lock --through=2024-02-29 --reopen", "would lock more"],
    ["update bank", "needs a setting"],
    ["update bnak --title=x", "no account"],
    ["update bank --min='1 EUR'", "no currency"],
    ["update bank --min=1 --min=2", "once for each"],
    ["update bank --title=x --unset=title", "--unset must"],
  ] as const) {
    const real = await command(text);
    expect(real, text).toMatchObject({
      status: 1,
      stdout: "",
      stderr: expect.stringContaining(words),
    });
    expect(await command(`${text} --dry-run`), text).toEqual(real);
  }
  expect(await all(books.records())).toEqual(before);
});

test("update gives a group a title, tags and a freeze, which account and reports show", async () => {
  await change("update wallets --title=Wallets --tag=kind=float --frozen-below=on");
  expect((await command("account wallets")).stdout).toMatch(
    /^name: wallets\ntype: group\nfrozenBelow: true\ntags: {"kind":"float"}\ntitle: Wallets\n/,
  );
  expect((await command("trial-balance --currency=USD --depth=1")).stdout).toMatch(
    /^wallets +Wallets /m,
  );
  await change("update wallets --unset=title --unset=tag:kind --frozen-below=off");
  expect(await books.account("wallets")).toBeUndefined();
});

test("a reused key shows the stored entry beside the error", async () => {
  const text = `post order ${move(ada, fees, 11)}`;
  const { stderr } = await command(text);
  expect(stderr).toMatch(/income:fees +10.00 USD\nbooked earlier: order, dated 2024-02-10\n/);
  const json = await command(`${text} --json`);
  expect(json).toMatchObject({ status: 1, stdout: "" });
  expect(JSON.parse(json.stderr.split("\n")[0]!)).toMatchObject({
    code: "key_reused",
    field: "lines[0].amount",
    stored: await books.entry("order"),
  });
});

test("a hold that the last release's command has ended at level 4 can be ended again", async () => {
  const old = await openAt(4);
  await fill(old.books).finally(old.ledger.close);
  const args = ["books", "settle", "cart", "--action=release", `--file=${old.path}`];
  expect(pacioli(args, undefined, releasedMain(lastRelease))).toMatchObject({ status: 0 });
  expect(await pacioliHere(args)).toMatchObject({ status: 0 });
  const { books: raised } = await old.reopen();
  await expect(
    raised.post("settlement:cart", { settles: "cart", action: "release" }),
  ).rejects.toMatchObject({ code: "key_reused" });
});

test("each action has a help page, with its own options and examples that it accepts", async () => {
  const syntax = { name: "books", options: booksOptions, positionals: ["WORD..."], examples: [] };
  for (const [name, { options }] of Object.entries(actions)) {
    const { stdout } = await pacioliHere(["books", "--book", "income", name, "--help"]);
    expect((await pacioliHere(["help", "books", name])).stdout).toBe(stdout);
    expect(stdout.match(/(?<=^ {2}--)[a-z-]+/gm)).toEqual([
      ...options,
      "book",
      "file",
      "addresses",
    ]);
    const examples = stdout.match(/(?<=^ {2}pacioli books ).*/gm);
    expect(examples, name).not.toBeNull();
    for (const example of examples!) {
      const { positionals, given } = parseOptions(syntax, wordsOf(example));
      expect(actionOf(positionals, given)).toBe(name);
    }
  }
});

test("a shared limit is defined, changed, and shown beside its balance", async () => {
  const pockets = Array.from({ length: 300 }, (_, at) => line("bank", `${ada}:${at}`, 1));
  await books.post("pockets", { lines: pockets });
  const file = join(folder, "shared.json");
  const define = (text: string, options = "") => {
    writeFileSync(file, text);
    return command(`define '${file}' ${options}`);
  };
  const declared = await define('{"shared": {"wallets:*": {"side": "credit", "max": "1000"}}}');
  expect(declared).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/repeat the command/),
  });
  expect(await change(`update ${ada} --shared-min=0 --shared-max=500`)).toContain(
    'shared.max: "1000" -> "500"',
  );
  await change(`update ${ada} --shared-max='600 USD' --unset=shared-min`);
  expect((await command(`account ${ada}`)).stdout).toMatch(
    /shared side: credit\n\n.*shared max\nJPY +500\nUSD +390.00 +30.00 +360.00 +0.00 +600\n$/,
  );
  const shown = JSON.parse((await command(`account ${ada} --json`)).stdout);
  expect(shown).toEqual(await books.account(ada));
  expect((await command("account wallets")).stderr).toContain("nor a group with settings");
  const { stdout } = await command("chart");
  expect(JSON.parse(stdout)).toEqual(await books.chart());
  expect((await define(stdout, "--dry-run")).stdout).toContain("would not change");
  expect(
    (await define('{"revision": 1, "shared": {"wallets:*": {"max": null}}}', "--dry-run")).stdout,
  ).toMatch(/shared.max of wallets:\*: .* -> none/);
});
